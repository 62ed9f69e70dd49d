// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/bpf/inspect/unix_events.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>

#include "unix_events.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"

static struct ring_buffer *ring;
static const uint64_t *pipe_events;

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
	if (ring) {
		pipe_events = light_skeleton_map_value(loaded->maps.pipe_events.map_fd, sizeof(*pipe_events));
		return loaded->maps.events.map_fd;
	}
	unix_events__destroy(loaded);
	return -1;
}

uint64_t unix_events_count_pipes(void)
{
	return pipe_events ? __atomic_load_n(pipe_events, __ATOMIC_RELAXED) : 0;
}

void unix_events_drain(void)
{
	if (ring)
		ring_buffer__consume(ring);
}
