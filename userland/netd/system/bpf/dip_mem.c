// SPDX-License-Identifier: GPL-2.0
/* Maps the BPF tables of dip.h into this process's memory. */
#include <errno.h>
#include <linux/membarrier.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <bpf/bpf.h>

#include "dip_bpf_int.h"
#include "userland/lib/util/cleanup.h"

#define GRACE_US 100000 /* fallback delay, longer than any BPF program runs */

/* Updating a map of maps waits for an RCU grace period. */
static int grace_by_map(void)
{
	LIBBPF_OPTS(bpf_map_create_opts, opts);
	_close_ int inner = bpf_map_create(BPF_MAP_TYPE_ARRAY, "dip_grace", 4, 4, 1, nullptr), outer = -1;
	__u32 key = 0;

	if (inner < 0)
		return inner;
	opts.inner_map_fd = (__u32)inner;
	outer = bpf_map_create(BPF_MAP_TYPE_ARRAY_OF_MAPS, "dip_graces", 4, 4, 1, &opts);
	return outer < 0 ? outer : bpf_map_update_elem(outer, &key, &inner, BPF_ANY);
}

/*
 * Waits for an RCU grace period, after which all running BPF programs have finished. With nohz_full,
 * membarrier() refuses to do that.
 */
static void grace(void)
{
	if (syscall(__NR_membarrier, MEMBARRIER_CMD_GLOBAL, 0, 0) && grace_by_map())
		usleep(GRACE_US);
}

static size_t page_round(size_t n)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE);

	return (n + page - 1) & ~(page - 1);
}

int dip_bpf_get_map_value_size(int fd, size_t *size)
{
	struct bpf_map_info info = {0};
	__u32 len = sizeof(info);

	if (bpf_map_get_info_by_fd(fd, &info, &len))
		return -errno;
	*size = info.value_size;
	return 0;
}

int dip_bpf_mmap_map_value(int fd, size_t size, bool ro, void **out)
{
	void *p = mmap(nullptr, page_round(size), PROT_READ | (ro ? 0 : PROT_WRITE), MAP_SHARED, fd, 0);

	if (p == MAP_FAILED)
		return -errno;
	*out = p;
	return 0;
}

void dip_bpf_munmap_map_value(void *p, size_t size)
{
	if (p)
		munmap(p, page_round(size));
}

int dip_bpf_mmap_tables(struct dip_bpf *d, int conf, int ports, int flows, void *mapped, bool ro)
{
	size_t conf_size = 0, ports_size = 0;
	void *p;
	int err;

	err = dip_bpf_get_map_value_size(conf, &conf_size);
	err = err ? err : dip_bpf_get_map_value_size(ports, &ports_size);
	err = err ? err : dip_bpf_get_map_value_size(flows, &d->flows_size);
	if (err)
		return dip_bpf_set_last_error(err, "BPF maps");
	if (conf_size != sizeof(struct dip_conf) || ports_size != sizeof(struct dip_slot) * DIP_SLOTS ||
	    d->flows_size % sizeof(struct dip_bucket) || (d->flows_size & (d->flows_size - 1)))
		return dip_fail(-EPROTO, "%s holds tables of another netssi version; stop netd and remove it",
				d->dir);
	err = dip_bpf_mmap_map_value(conf, conf_size, ro, &p);
	if (err)
		return dip_bpf_set_last_error(err, "mmap of dip_conf");
	d->mem.conf = p;
	p = mapped;
	err = p ? 0 : dip_bpf_mmap_map_value(ports, ports_size, ro, &p);
	if (err)
		return dip_bpf_set_last_error(err, "mmap of dip_ports");
	d->mem.ports = p;
	err = dip_bpf_mmap_map_value(flows, d->flows_size, ro, &p);
	if (err)
		return dip_bpf_set_last_error(err, "mmap of dip_flows");
	d->mem.flows = p;
	d->mem.flow_mask = (uint32_t)(d->flows_size / sizeof(struct dip_bucket)) - 1;
	d->mem.grace = ro ? nullptr : grace;
	return 0;
}
