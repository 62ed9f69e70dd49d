// SPDX-License-Identifier: GPL-2.0
/* Loads the data path's BPF programs and tables, or opens only the tables. */
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dip_bpf_int.h"
#include "userland/lib/bpf/network/tcp_ecn.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/bpf/network/reuseport.h"
#include "userland/lib/bpf/bpf_log.h"

#define FLOW_BITS     12
#define FLOW_BITS_MAX 22
#define BTF_PATH      "/sys/kernel/btf/vmlinux"

static char error_text[512];

const char *dip_bpf_last_error(void)
{
	return error_text;
}

int dip_fail(int err, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(error_text, sizeof(error_text), fmt, ap);
	va_end(ap);
	return err;
}

int dip_bpf_set_last_error(int err, const char *what)
{
	if (err == -EPERM || err == -EACCES)
		return dip_fail(err, "%s: not permitted; run as root (CAP_BPF, CAP_NET_ADMIN)", what);
	return dip_fail(err, "%s: %s", what, strerror(-err));
}

struct dip_table_pointers *dip_bpf_get_tables(struct dip_bpf *d)
{
	return &d->mem;
}

bool dip_bpf_has_replaced_incompatible_tables(const struct dip_bpf *d)
{
	return d->foreign;
}

int dip_bpf_event_ringbuf_fd(const struct dip_bpf *d)
{
	return bpf_map__fd(d->skel->maps.dip_events);
}

int dip_bpf_set_cgroup_uses_node_ip(const struct dip_bpf *d, uint64_t cgroup, bool node)
{
	int fd = bpf_map__fd(d->skel->maps.dip_node_groups), err;
	__u8 one = 1;

	err = node ? bpf_map_update_elem(fd, &cgroup, &one, BPF_ANY) : bpf_map_delete_elem(fd, &cgroup);
	return err == -ENOENT ? 0 : err;
}

static int dir_make(const struct dip_bpf *d)
{
	if (!mkdir(d->dir, 0700) || errno == EEXIST)
		return 0;
	if (geteuid())
		return dip_fail(-errno, "cannot create %s (%s); run as root", d->dir, strerror(errno));
	return dip_fail(-errno, "cannot create %s (%s); run mount -t bpf bpf /sys/fs/bpf", d->dir,
			strerror(errno));
}

/* ---- load and open ---- */

static int new_handle(struct dip_bpf **out, const char *pin_dir)
{
	struct dip_bpf *d = must(calloc(1, sizeof(*d)));

	d->stats_fd = d->half_open_fd = -1;
	if (snprintf(d->dir, sizeof(d->dir), "%s", pin_dir ? pin_dir : DIP_PIN_DIR) >= (int)sizeof(d->dir)) {
		free(d);
		return dip_fail(-ENAMETOOLONG, "%s: path too long", pin_dir);
	}
	*out = d;
	return 0;
}

static int flows_size(struct dip_bpf *d, unsigned int bits, int reused)
{
	size_t size = sizeof(struct dip_bucket) << (bits ? bits : FLOW_BITS);
	int err = 0;

	if (bits > FLOW_BITS_MAX)
		return dip_fail(-EINVAL, "the flow table can have at most 2^%d buckets", FLOW_BITS_MAX);
	if (reused)
		err = dip_bpf_get_map_value_size(bpf_map__fd(d->skel->maps.bss_flows), &size);
	else
		err = bpf_map__set_value_size(d->skel->maps.bss_flows, (__u32)size);
	d->skel->rodata->dip_flow_mask = (__u32)(size / sizeof(struct dip_bucket)) - 1;
	return err ? dip_bpf_set_last_error(err, "dip_flows") : 0;
}

/* Initializes new tables for node `self`, or checks the ABI of reused ones. */
static int init_tables(struct dip_bpf *d, uint16_t self, bool again)
{
	/*
	 * Another version's tables are replaced before netd has rejoined the cluster and knows its node
	 * number.
	 */
	bool unnamed = d->foreign && !self;
	int err = again ? dip_tables_check_abi(&d->mem) : dip_tables_init(&d->mem, unnamed ? 1 : self);

	if (err && again)
		return dip_fail(err, "%s holds tables of another netssi version; stop netd and remove it",
				d->dir);
	if (err)
		return dip_fail(err, "node number %u is out of range", self);
	if (unnamed || (again && self))
		dip_tables_set_own_node_number(&d->mem, self);
	return 0;
}

/* Loads the programs once the maps have been chosen, then maps and pins the tables. */
static int load_programs(struct dip_bpf *d, const struct dip_bpf_opts *opts, uint16_t self, bool again)
{
	int err = flows_size(d, opts->flow_bits, again);
	void *wants, *groups;

	if (err)
		return err;
	err = dip__load(d->skel);
	if (err && geteuid() == 0)
		return dip_fail(err,
				"the kernel rejects the BPF programs (%s); see netctl check and netd's log",
				strerror(-err));
	if (err)
		return dip_bpf_set_last_error(err, "cannot load the BPF programs");
	d->pending_conns = dip_bpf_probe_reqsk_support();
	dip_bpf_load_half_open_iterator(d);
	d->tcp_ecn = tcp_ecn_load();
	err = dip_bpf_mmap_tables(d, bpf_map__fd(d->skel->maps.bss_conf),
				  bpf_map__fd(d->skel->maps.bss_ports), bpf_map__fd(d->skel->maps.bss_flows),
				  again ? nullptr : d->skel->bss_ports, false);
	if (err)
		return err;
	d->stats_fd = bpf_map__fd(d->skel->maps.dip_stats);
	err = dip_bpf_mmap_map_value(bpf_map__fd(d->skel->maps.bss_wants), sizeof(struct dip_wants), false,
				     &wants);
	if (err)
		return dip_bpf_set_last_error(err, "mmap of dip_wants");
	d->wants = wants;
	err = dip_bpf_mmap_map_value(bpf_map__fd(d->skel->maps.bss_groups), sizeof(struct dip_groups), false,
				     &groups);
	if (err)
		return dip_bpf_set_last_error(err, "mmap of dip_groups");
	d->mem.groups = groups;
	for (unsigned int i = 0; i < DIP_WANTS_MAX; i++) /* clear traces left by a previous netd */
		dip_bpf_set_flow_trace_filter(d, i, nullptr);
	err = init_tables(d, self, again);
	if (err || opts->no_pin)
		return err;
	if (d->foreign)
		dip_bpf_unpin_maps_and_progs(d->dir);
	err = again ? 0 : dip_bpf_pin_new_maps(d);
	return err ? err : dip_bpf_pin_clock_prog(d);
}

static int load(struct dip_bpf *d, const struct dip_bpf_opts *opts, uint16_t self, bool *reused)
{
	int err, again = 0;

	if (access(BTF_PATH, R_OK))
		return dip_fail(-ENOENT, "this kernel has no BTF (%s); it needs CONFIG_DEBUG_INFO_BTF",
				BTF_PATH);
	d->skel = dip__open();
	if (!d->skel)
		return dip_bpf_set_last_error(-errno, "cannot open the BPF object");
	if (!opts->no_pin) {
		err = dir_make(d);
		again = err ? err : dip_bpf_reuse_pinned_maps(d);
		if (again < 0)
			return again;
	}
	*reused = again;
	err = load_programs(d, opts, self, again);
	if (!err && !opts->no_pin && reuseport_open(&d->reuseport, d->dir))
		d->reuseport = nullptr;
	if (err && !again && !opts->no_pin && !d->foreign) {
		/* Do not leave a partial set of pins behind. */
		dip_bpf_unpin_own_maps(d);
		rmdir(d->dir);
	}
	return err;
}

int dip_bpf_load(struct dip_bpf **out, const struct dip_bpf_opts *opts, uint16_t self, bool *reused)
{
	struct dip_bpf *d;
	static const struct dip_bpf_opts defaults;
	bool again = false;
	int err;

	bpf_log_begin();
	opts = opts ? opts : &defaults;
	err = new_handle(&d, opts->pin_dir);
	if (err)
		return err;
	d->clsact = opts->clsact;
	err = load(d, opts, self, &again);
	if (err) {
		dip_bpf_close(d);
		return err;
	}
	if (reused)
		*reused = again;
	*out = d;
	return 0;
}

static int open_map(struct dip_bpf *d, const char *name)
{
	char path[PATH_MAX];
	int fd = dip_bpf_build_pin_path(d, name, path);

	if (fd)
		return fd;
	/* Do not use BPF_F_RDONLY, because such an fd cannot be mapped with MAP_SHARED. */
	fd = bpf_obj_get(path);
	if (fd == -ENOENT)
		return dip_fail(fd, "%s does not exist: this node has never served a VIP; is netd running?",
				path);
	return fd < 0 ? dip_bpf_set_last_error(fd, path) : fd;
}

int dip_bpf_open_tables_readonly(struct dip_bpf **out, const char *pin_dir)
{
	int conf = -1, ports = -1, flows = -1, err;
	struct dip_bpf *d;

	bpf_log_begin();
	err = new_handle(&d, pin_dir);
	if (err)
		return err;
	conf = open_map(d, "dip_conf");
	ports = conf < 0 ? conf : open_map(d, "dip_ports");
	flows = ports < 0 ? ports : open_map(d, "dip_flows");
	d->stats_fd = flows < 0 ? flows : open_map(d, "dip_stats");
	err = d->stats_fd < 0 ? d->stats_fd : dip_bpf_mmap_tables(d, conf, ports, flows, nullptr, true);
	if (!err && dip_tables_check_abi(&d->mem))
		err = dip_fail(-EPROTO, "%s holds tables of another netssi version", d->dir);
	if (conf >= 0)
		close(conf);
	if (ports >= 0)
		close(ports);
	if (flows >= 0)
		close(flows);
	if (err) {
		dip_bpf_close(d);
		return err;
	}
	*out = d;
	return 0;
}

void dip_bpf_close(struct dip_bpf *d)
{
	if (!d)
		return;
	dip_bpf_munmap_map_value(d->mem.conf, sizeof(struct dip_conf));
	if (!d->skel || (void *)d->mem.ports != (void *)d->skel->bss_ports)
		dip_bpf_munmap_map_value(d->mem.ports, sizeof(struct dip_slot) * DIP_SLOTS);
	dip_bpf_munmap_map_value(d->mem.flows, d->flows_size);
	dip_bpf_munmap_map_value(d->wants, sizeof(struct dip_wants));
	dip_bpf_munmap_map_value(d->mem.groups, sizeof(struct dip_groups));
	close_fd(&d->half_open_fd);
	tcp_ecn_close(d->tcp_ecn);
	reuseport_close(d->reuseport);
	if (d->skel)
		dip__destroy(d->skel);
	else if (d->stats_fd >= 0)
		close(d->stats_fd);
	free(d);
}

const struct reuseport *dip_bpf_get_reuseport_selector(const struct dip_bpf *d)
{
	return d->reuseport;
}

struct tcp_ecn_programs *dip_bpf_get_tcp_ecn(const struct dip_bpf *d)
{
	return d ? d->tcp_ecn : nullptr;
}
