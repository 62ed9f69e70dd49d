// SPDX-License-Identifier: GPL-2.0
/* What Linux AIO needs of a migration: requests that end, and a target that can create the same rings. */
#include <linux/aio_abi.h>
#include <string.h>
#include <sys/param.h>

#include "ckpt/check/check.h"
#include "ckpt/task/aio.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/bpf/inspect/aio_requests.h"

#define RING_HEADER_BYTES 32

/* The tracker and the data sender are forked after a check, and so inherit the counter. */
void check_refuse_pending_aio_poll_requests(struct migration_check *c)
{
	struct aio_counts counts;

	aio_set_bpf_counter_program(aio_requests_load());
	for (const pid_t *p = c->pids; p && *p; p++)
		if (aio_count_requests(*p, &counts) == 0 && counts.polling)
			migration_check_add(c, KIND_AIO_POLL, *p, -1, "", AIO_POLL_REASON, AIO_POLL_REMEDY);
}

/* CRIU asks io_setup() for this many requests, which gives a ring of the same size. */
static json_int_t requests_of_ring(const struct procfs_map *ring)
{
	return ((json_int_t)((ring->end - ring->start - RING_HEADER_BYTES) / sizeof(struct io_event)) - 2) /
	       2;
}

void target_require_aio_rings(json_t *list, const pid_t *pids)
{
	json_int_t total = 0, smallest = 0;

	for (; pids && *pids; pids++) {
		_procfs_ struct procfs maps = {0};
		struct procfs_map map;

		if (fds_process_is_redundant(*pids))
			continue;
		maps = fds_open_maps(*pids);
		while (procfs_next_map(&maps, &map)) {
			if (strcmp(map.path, "/[aio] (deleted)") != 0)
				continue;
			smallest = total ? MIN(smallest, requests_of_ring(&map)) : requests_of_ring(&map);
			total += requests_of_ring(&map);
		}
	}
	if (total)
		json_object_set_new(list, "!fs.aio-max-nr",
				    json_pack("{sI ss sI}", "least", total, "besides", "fs.aio-nr",
					      "smallest_ring", smallest));
}
