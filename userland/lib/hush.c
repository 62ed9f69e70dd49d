// SPDX-License-Identifier: GPL-2.0
/* Loads and controls the BPF programs that block loopback traffic; see hush.h. */
#include "hush.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "hush.skel.h"
#include "userland/lib/cleanup.h"

static struct hush *loaded;
static struct bpf_link *ingress_link, *egress_link;

static int load(void)
{
	if (loaded)
		return 0;
	libbpf_set_print(NULL);
	loaded = hush__open_and_load();
	return loaded ? 0 : -errno;
}

int hush_begin(const char *mount, const char *cgroup, bool on)
{
	char path[PATH_MAX];
	_close_ int fd = -1;
	int err = load();

	hush_end();
	if (err < 0)
		return err;
	snprintf(path, sizeof(path), "%s/%s", mount, cgroup);
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	loaded->bss->on = on;
	ingress_link = bpf_program__attach_cgroup(loaded->progs.hush_in, fd);
	egress_link = ingress_link ? bpf_program__attach_cgroup(loaded->progs.hush_out, fd) : NULL;
	return egress_link ? 0 : -errno;
}

void hush_end(void)
{
	/*
	 * Disable the filter explicitly, because a forked child may keep the BPF links alive, for example
	 * one that is removing images from a hung disk.
	 */
	hush_set(hush_fd(), HUSH_NOT);
	bpf_link__destroy(ingress_link);
	bpf_link__destroy(egress_link);
	ingress_link = egress_link = NULL;
}

int hush_fd(void)
{
	return ingress_link ? bpf_map__fd(loaded->maps.bss) : -1;
}

int hush_set(int fd, enum hush_way way)
{
	uint32_t key = 0, value = way;

	return fd < 0 ? -EBADF : bpf_map_update_elem(fd, &key, &value, BPF_ANY);
}
