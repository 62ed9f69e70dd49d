// SPDX-License-Identifier: GPL-2.0
/* See route_lease.h. */
#include "route_lease.h"

#include <bpf/bpf.h>
#include <fcntl.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/engine/nodes.h"

static int ends[2] = {-1, -1};
static int generation_map = -1;

void route_lease_set_map(int fd)
{
	if (fd < 0)
		return;
	close_fd(&generation_map);
	generation_map = fd;
}

int route_lease_fd(void)
{
	return ends[0] >= 0 || pipe2(ends, O_CLOEXEC | O_NONBLOCK) == 0 ? ends[0] : -1;
}

/* Closing is not enough, because a new child process may still have the write end. */
void route_lease_revoke(void)
{
	if (ends[0] < 0)
		return;
	[[maybe_unused]] const ssize_t n = write(ends[1], "", 1);
	if (generation_map >= 0)
		bpf_map_update_elem(generation_map, &(uint32_t){0}, &(int64_t){monotonic_ns()}, BPF_ANY);
	close(ends[0]);
	close(ends[1]);
	ends[0] = ends[1] = -1;
}

static void object_changed(void *arg, const struct kddm_object *obj)
{
	route_lease_revoke();
}

static void object_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	route_lease_revoke();
}

static void table_reset(void *arg)
{
	route_lease_revoke();
}

int route_lease_start(struct netd *n)
{
	static const struct kddm_observer_ops observer = {.insert = object_changed,
							  .update = object_updated,
							  .remove = object_changed,
							  .reset = table_reset};
	struct kddm_set *nodes = kddm_find_set_by_id(n->kddm, NODES_TYPE_ID);
	const int err = kddm_add_observer(n->sets.apps, &observer, n);

	return err ?: kddm_add_observer(n->sets.ports, &observer, n) ?: kddm_add_observer(nodes, &observer, n);
}
