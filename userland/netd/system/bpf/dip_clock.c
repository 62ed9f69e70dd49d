// SPDX-License-Identifier: GPL-2.0
/*
 * Converts CLOCK_MONOTONIC times to jiffies64, the unit of the lease expiry in the BPF tables. The program
 * that reads the clocks is pinned, so that the next netd can use it before it has loaded anything.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dip_bpf_int.h"

int dip_bpf_pin_clock_prog(struct dip_bpf *d)
{
	char path[PATH_MAX];
	int err = dip_bpf_build_pin_path(d, "dip_clock", path);

	if (err)
		return err;
	unlink(path);
	err = bpf_obj_pin(bpf_program__fd(d->skel->progs.dip_clock), path);
	return err ? dip_bpf_set_last_error(err, path) : 0;
}

static int clock_run(int prog, uint64_t monotonic_ns, uint64_t *jiffies)
{
	struct {
		__u64 jiffies, monotonic;
	} now = {0};
	LIBBPF_OPTS(bpf_test_run_opts, run, .ctx_in = &now, .ctx_size_in = sizeof(now));
	struct timespec tick;
	uint64_t ns;
	int err;

	if (clock_getres(CLOCK_MONOTONIC_COARSE, &tick))
		return -errno;
	ns = (uint64_t)tick.tv_sec * 1000000000 + (uint64_t)tick.tv_nsec;
	err = bpf_prog_test_run_opts(prog, &run);
	if (err)
		return dip_bpf_set_last_error(err, "dip_clock");
	*jiffies = now.jiffies;
	if (monotonic_ns > now.monotonic)
		*jiffies += (monotonic_ns - now.monotonic) / ns;
	return 0;
}

int dip_bpf_time_to_jiffies(const struct dip_bpf *d, uint64_t monotonic_ns, uint64_t *jiffies)
{
	return clock_run(bpf_program__fd(d->skel->progs.dip_clock), monotonic_ns, jiffies);
}

static int lease_write(int conf, int clock, uint64_t monotonic_ns)
{
	struct dip_table_pointers m = {0};
	uint64_t jiffies = 0;
	size_t size = 0;
	void *p;
	int err;

	err = dip_bpf_get_map_value_size(conf, &size);
	if (!err && size != sizeof(struct dip_conf))
		err = -EPROTO;
	if (!err && monotonic_ns)
		err = clock_run(clock, monotonic_ns, &jiffies);
	err = err ? err : dip_bpf_mmap_map_value(conf, size, false, &p);
	if (err)
		return dip_bpf_set_last_error(err, "lease");
	m.conf = p;
	if (m.conf->abi == DIP_ABI)
		dip_set_node_lease_expiry(&m, jiffies);
	dip_bpf_munmap_map_value(p, size);
	return 0;
}

int dip_bpf_set_lease_in_pinned_tables(const char *pin_dir, uint64_t monotonic_ns)
{
	const char *dir = pin_dir ? pin_dir : DIP_PIN_DIR;
	char path[PATH_MAX];
	int conf, clock, err;

	snprintf(path, sizeof(path), "%s/dip_conf", dir);
	conf = bpf_obj_get(path);
	if (conf < 0)
		return conf;
	snprintf(path, sizeof(path), "%s/dip_clock", dir);
	clock = bpf_obj_get(path);
	err = clock < 0 ? clock : lease_write(conf, clock, monotonic_ns);
	close(conf);
	if (clock >= 0)
		close(clock);
	return err;
}
