// SPDX-License-Identifier: GPL-2.0
#include "userland/run/image/podman_options.h"

#include <stdio.h>
#include <string.h>

#include "userland/lib/util/array.h"

static const struct {
	const char *options, *remedy;
} hints[] = {
	{" -v --volumes-from ",
	 "use --data DIR:PLACE for a directory that migrates, or --mount "
	 "DIR:PLACE for one that each node has, or --volume NAME:PLACE for a replicated volume"},
	{" -p -P --publish --publish-all --expose ",
	 "omit it, because the program's ports appear on the VIP; to change a port, configure the program"},
	{" -i -t --interactive --tty ",
	 "stdin is always connected; for a terminal, run `netctl enter NAME` after the start"},
	{" -d --detached ", "use --detach with ssi-run; a service always runs in the background"},
	{" -e --environment ", "use --env"},
	{" -u ", "use --user"},
	{" -w ", "use --workdir"},
	{" -h ", "use --help or --hostname"},
	{" --health-cmd ", "use --health"},
	{" --health-retries ", "use --health-failures"},
	{" --no-healthcheck ", "omit it, because the image's check runs only with --health-from-image"},
	{" --rm ", "omit it, because the writable layer is always deleted"},
	{" --net --network --ip --network-alias ",
	 "omit it, because the program always uses the node's network"},
	{" --add-host --dns --dns-search ",
	 "change /etc/hosts or /etc/resolv.conf on the nodes, or --mount another file there"},
	{" --restart --restart-condition ",
	 "omit it, because a service from `netctl service add` is always restarted"},
	{" --replicas --scale ", "use `netctl service add` with --share --instances N"},
	{" --constraint ", "use --nodes or --apart"},
	{" --link --requires --depends-on ",
	 "use the same --home to share localhost, and --after to order services"},
	{" --log-driver --log-opt ", "omit it, and read the output with `netctl logs`"},
	{" -l --label ", "omit it, because applications have no labels"},
	{" --env-add --env-rm ", "use `netctl service set` with --env or --unset-env"},
	{" -m --limit-memory ", "use --memory-max"},
	{" --memory-swap ", "use --swap-max, which does not include the memory"},
	{" --pids-limit ", "use --tasks-max"},
	{" -c --cpu-shares ", "use --cpu-weight"},
	{" --tmpfs --shm-size ",
	 "omit it, because the whole root is writable and /dev/shm can use half of the memory"},
	{" --platform --arch ", "omit it, because the image for this node's architecture is used"},
	{" --privileged --cap-add --device --gpus ",
	 "an image gets no further privileges or devices; install the program on the nodes and run it "
	 "without --image"},
};

const char *podman_option_remedy(const char *option)
{
	char word[32];

	snprintf(word, sizeof(word), " %.*s ", option[1] == '-' ? (int)strcspn(option, "= ") : 2, option);
	for (size_t i = 0; i < ARRAY_SIZE(hints); i++)
		if (word[strlen(word) - 1] == ' ' && strstr(hints[i].options, word))
			return hints[i].remedy;
	return nullptr;
}
