// SPDX-License-Identifier: GPL-2.0
/*
 * Checks whether a pinned link already runs an identical program. Some drivers take the link down when the
 * XDP program is replaced, so needless replacements are avoided.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <bpf/bpf.h>

#include "dip_bpf_int.h"
#include "userland/lib/util/cleanup.h"

#define MAPS_MAX      64
#define CONSTANTS_MAX 4096

struct of_prog {
	struct bpf_prog_info info;
	__u32 map[MAPS_MAX];
};

static int read_prog(int fd, struct of_prog *p)
{
	__u32 len = sizeof(p->info);

	memset(p, 0, sizeof(*p));
	p->info.nr_map_ids = MAPS_MAX;
	p->info.map_ids = (__u64)(uintptr_t)p->map;
	return bpf_prog_get_info_by_fd(fd, &p->info, &len) || p->info.nr_map_ids > MAPS_MAX ? -EIO : 0;
}

/* Reads a program's .rodata map. Each load creates a new one, so these are compared by content. */
static int read_constants(__u32 id, char value[CONSTANTS_MAX], __u32 *size)
{
	_close_ int fd = bpf_map_get_fd_by_id(id);
	struct bpf_map_info info = {0};
	__u32 len = sizeof(info), key = 0;

	if (fd < 0 || bpf_map_get_info_by_fd(fd, &info, &len) || !(info.map_flags & BPF_F_RDONLY_PROG) ||
	    info.type != BPF_MAP_TYPE_ARRAY || info.max_entries != 1 || info.value_size > CONSTANTS_MAX)
		return -EINVAL;
	*size = info.value_size;
	return bpf_map_lookup_elem(fd, &key, value);
}

static bool same_map(__u32 a, __u32 b)
{
	char x[CONSTANTS_MAX], y[CONSTANTS_MAX];
	__u32 nx, ny;

	return a == b ||
	       (!read_constants(a, x, &nx) && !read_constants(b, y, &ny) && nx == ny && !memcmp(x, y, nx));
}

bool dip_bpf_link_runs_program(int link, int prog)
{
	struct bpf_link_info info = {0};
	__u32 len = sizeof(info);
	struct of_prog is, ours;
	_close_ int fd = -1;

	if (bpf_link_get_info_by_fd(link, &info, &len))
		return false;
	fd = bpf_prog_get_fd_by_id(info.prog_id);
	if (fd < 0 || read_prog(fd, &is) || read_prog(prog, &ours) ||
	    memcmp(is.info.tag, ours.info.tag, sizeof(is.info.tag)) ||
	    is.info.nr_map_ids != ours.info.nr_map_ids)
		return false;
	for (__u32 i = 0; i < is.info.nr_map_ids; i++)
		if (!same_map(is.map[i], ours.map[i]))
			return false;
	return true;
}
