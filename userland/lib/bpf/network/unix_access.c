// SPDX-License-Identifier: GPL-2.0
#include "unix_access.h"

#include <errno.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "unix_access.skel.h"
#include "userland/lib/kernel/lsm.h"

static struct unix_access *loaded;

static int load(int guests)
{
	LIBBPF_OPTS(bpf_test_run_opts, once);
	int err = bpf_map__reuse_fd(loaded->maps.guests, guests) ?: unix_access__load(loaded);

	err = err ?: bpf_prog_test_run_opts(bpf_program__fd(loaded->progs.unix_access_know), &once);
	return err ?: unix_access__attach(loaded);
}

int unix_access_guard(int guests)
{
	int err;

	if (!lsm_runs_bpf())
		return -EOPNOTSUPP;
	loaded = unix_access__open();
	if (!loaded)
		return -errno;
	err = load(guests);
	if (err < 0)
		unix_access_end();
	return err;
}

void unix_access_end(void)
{
	unix_access__destroy(loaded);
	loaded = nullptr;
}
