// SPDX-License-Identifier: GPL-2.0
/* Reads the BPF programs' counters and configures flow tracing. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dip_bpf_int.h"
#include "userland/lib/util/cleanup.h"

/* Reads a per-CPU value and adds up the CPUs' copies word by word. */
static int sum_cpus(int map, __u32 key, __u64 *sum, size_t words)
{
	int cpus = libbpf_num_possible_cpus(), err = 0;
	__u64 *all;

	if (cpus < 1)
		return cpus;
	all = must(calloc((size_t)cpus * words, sizeof(*all)));
	if (bpf_map_lookup_elem(map, &key, all))
		err = -errno;
	for (size_t i = 0; !err && i < (size_t)cpus * words; i++)
		sum[i % words] += all[i];
	free(all);
	return err;
}

int dip_bpf_read_vip_stats(const struct dip_bpf *d, unsigned int vip, struct dip_stats *out)
{
	int err;

	memset(out, 0, sizeof(*out));
	err = sum_cpus(d->stats_fd, vip, (__u64 *)out, sizeof(*out) / sizeof(__u64));
	return err ? dip_bpf_set_last_error(err, "dip_stats") : 0;
}

int dip_bpf_read_total_stats(const struct dip_bpf *d, struct dip_stats *out)
{
	int err = 0;

	memset(out, 0, sizeof(*out));
	for (__u32 i = 0; i < DIP_STATS && !err; i++)
		err = sum_cpus(d->stats_fd, i, (__u64 *)out, sizeof(*out) / sizeof(__u64));
	return err ? dip_bpf_set_last_error(err, "dip_stats") : 0;
}

int dip_bpf_set_port_stats_enabled(struct dip_bpf *d, unsigned int vip, bool udp, uint16_t port, bool on)
{
	int map = bpf_map__fd(d->skel->maps.dip_port_stats), cpus = libbpf_num_possible_cpus(), err;
	__u32 slot = DIP_SLOT_INDEX(vip, udp, port);
	struct dip_port_stats *zero;

	if (!on)
		return bpf_map_delete_elem(map, &slot) && errno != ENOENT ? -errno : 0;
	if (cpus < 1)
		return cpus;
	zero = must(calloc((size_t)cpus, sizeof(*zero)));
	err = bpf_map_update_elem(map, &slot, zero, BPF_NOEXIST) && errno != EEXIST ? -errno : 0;
	free(zero);
	return err;
}

int dip_bpf_read_port_stats(const struct dip_bpf *d, unsigned int vip, bool udp, uint16_t port,
			    struct dip_port_stats *out)
{
	memset(out, 0, sizeof(*out));
	return sum_cpus(bpf_map__fd(d->skel->maps.dip_port_stats), DIP_SLOT_INDEX(vip, udp, port),
			(__u64 *)out, sizeof(*out) / sizeof(__u64));
}

/* ---- flow tracing ---- */

static void pick_trace(struct dip_bpf *d)
{
	__u64 pick = d->mem.conf->vip_pick & ~DIP_PICK_TRACE;

	for (int i = 0; i < DIP_WANTS_MAX; i++)
		if (d->wants->want[i].on)
			pick |= DIP_PICK_TRACE;
	__atomic_store_n(&d->mem.conf->vip_pick, pick, __ATOMIC_RELEASE);
}

void dip_bpf_set_flow_trace_filter(struct dip_bpf *d, unsigned int slot, const struct dip_want *want)
{
	struct dip_want *w = &d->wants->want[slot];
	__u32 on = want ? want->on : 0;

	__atomic_store_n(&w->on, 0, __ATOMIC_RELEASE);
	pick_trace(d);
	if (!want)
		return;
	if (d->mem.grace) /* wait until no program is reading the slot */
		d->mem.grace();
	*w = *want;
	w->on = 0;
	__atomic_store_n(&w->on, on, __ATOMIC_RELEASE);
	pick_trace(d);
}

int dip_bpf_trace_ringbuf_fd(const struct dip_bpf *d)
{
	return bpf_map__fd(d->skel->maps.dip_traces);
}
