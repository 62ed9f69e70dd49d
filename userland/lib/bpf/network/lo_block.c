// SPDX-License-Identifier: GPL-2.0
/* Loads and controls the BPF programs that block loopback traffic; see lo_block.h. */
#include "lo_block.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "lo_block.skel.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/bpf/bpf_log.h"

static struct lo_block *loaded;
static struct bpf_link *ingress_link, *egress_link;

static int load(void)
{
	if (loaded)
		return 0;
	bpf_log_begin();
	loaded = lo_block__open_and_load();
	return loaded ? 0 : -errno;
}

int lo_block_begin(const char *mount, const char *cgroup, bool on)
{
	char path[PATH_MAX];
	_close_ int fd = -1;
	int err = load();

	lo_block_end();
	if (err < 0)
		return err;
	snprintf(path, sizeof(path), "%s/%s", mount, cgroup);
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	loaded->bss->on = on;
	ingress_link = bpf_program__attach_cgroup(loaded->progs.lo_block_in, fd);
	egress_link = ingress_link ? bpf_program__attach_cgroup(loaded->progs.lo_block_out, fd) : nullptr;
	return egress_link ? 0 : -errno;
}

void lo_block_end(void)
{
	/*
	 * Disable the filter explicitly, because a forked child may keep the BPF links alive, for example
	 * one that is removing images from a hung disk.
	 */
	lo_block_set(lo_block_fd(), LO_BLOCK_OFF);
	bpf_link__destroy(ingress_link);
	bpf_link__destroy(egress_link);
	ingress_link = egress_link = nullptr;
}

int lo_block_fd(void)
{
	return ingress_link ? bpf_map__fd(loaded->maps.bss) : -1;
}

int lo_block_set(int fd, enum lo_block_mode way)
{
	uint32_t key = 0, value = way;

	return fd < 0 ? -EBADF : bpf_map_update_elem(fd, &key, &value, BPF_ANY);
}
