// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/bpf/inspect/unix_events.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>

#include "unix_events.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"

static struct ring_buffer *ring;

static int ignore(void *unused, void *event, size_t size)
{
	return 0;
}

int unix_events_open(void)
{
	LIBBPF_OPTS(bpf_test_run_opts, once);
	struct unix_events *loaded = light_skeleton_load(unix_events);

	if (loaded && bpf_prog_test_run_opts(loaded->progs.learn_node.prog_fd, &once) == 0 &&
	    unix_events__attach(loaded) == 0)
		ring = ring_buffer__new(loaded->maps.events.map_fd, ignore, nullptr, nullptr);
	if (ring)
		return loaded->maps.events.map_fd;
	unix_events__destroy(loaded);
	return -1;
}

void unix_events_drain(void)
{
	if (ring)
		ring_buffer__consume(ring);
}
