// SPDX-License-Identifier: GPL-2.0
#include "userland/run/image/podman_options.h"

#include <stdio.h>
#include <string.h>

static const struct {
	const char *options, *remedy;
} hints[] = {
	{" -v --volumes-from ", "use --data DIR:PLACE for a directory that migrates, or --mount "
				"DIR:PLACE for one that each node has"},
	{" -p -P --publish --publish-all --expose ",
	 "omit it, because the program's ports appear on the VIP"},
	{" -i -t --interactive --tty ",
	 "stdin is always connected; for a terminal, start with --detach and run `netctl enter NAME`"},
	{" -d --detached ", "use --detach"},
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
	{" --restart ", "use --standby, --health, or a systemd unit with Restart="},
	{" -m ", "use --memory-max"},
	{" --memory-swap ", "use --swap-max, which does not include the memory"},
	{" --pids-limit ", "use --tasks-max"},
	{" --cpu-shares ", "use --cpu-weight"},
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
	for (size_t i = 0; i < sizeof(hints) / sizeof(*hints); i++)
		if (word[strlen(word) - 1] == ' ' && strstr(hints[i].options, word))
			return hints[i].remedy;
	return NULL;
}
