// SPDX-License-Identifier: GPL-2.0
/* Uses bpf(2) directly, because netctl does not link libbpf. */
#include "tcx.h"

#include <linux/bpf.h>
#include <stdint.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"

#define PROGS_MAX 64 /* the kernel's limit for one hook */

static int bpf(enum bpf_cmd cmd, union bpf_attr *attr)
{
	return (int)syscall(SYS_bpf, cmd, attr, sizeof(*attr));
}

static bool name_of(uint32_t id, char name[TCX_NAME_SIZE])
{
	struct bpf_prog_info info = {};
	union bpf_attr attr;
	_close_ int fd = -1;

	memset(&attr, 0, sizeof(attr));
	attr.prog_id = id;
	fd = bpf(BPF_PROG_GET_FD_BY_ID, &attr);
	attr.info.bpf_fd = (uint32_t)fd;
	attr.info.info_len = sizeof(info);
	attr.info.info = (uintptr_t)&info;
	if (fd < 0 || bpf(BPF_OBJ_GET_INFO_BY_FD, &attr))
		return false;
	memcpy(name, info.name, TCX_NAME_SIZE);
	return true;
}

unsigned int tcx_ahead(int ifindex, bool egress, char name[TCX_NAME_SIZE])
{
	uint32_t ids[PROGS_MAX];
	union bpf_attr attr;

	memset(&attr, 0, sizeof(attr));
	attr.query.target_ifindex = (uint32_t)ifindex;
	attr.query.attach_type = egress ? BPF_TCX_EGRESS : BPF_TCX_INGRESS;
	attr.query.prog_ids = (uintptr_t)ids;
	attr.query.count = PROGS_MAX;
	if (bpf(BPF_PROG_QUERY, &attr))
		return 0;
	for (uint32_t i = 1; i < attr.query.count; i++)
		if (name_of(ids[i], name) && !strcmp(name, egress ? "dip_tc_out" : "dip_tc_in"))
			return name_of(ids[0], name) ? ids[0] : 0;
	return 0;
}
