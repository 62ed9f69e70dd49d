// SPDX-License-Identifier: GPL-2.0
/*
 * tcx-first DEV: stands in for Cilium. It attaches a program named "other" that ends the tcx chain with
 * TC_ACT_OK to the start of both directions of DEV, prints a line, and keeps it there until it is killed.
 */
#include <err.h>
#include <linux/bpf.h>
#include <net/if.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int main(int argc, char **argv)
{
	static const struct bpf_insn code[] = {{.code = BPF_ALU64 | BPF_MOV | BPF_K},
					       {.code = BPF_JMP | BPF_EXIT}};
	static union bpf_attr load, link;

	if (argc != 2)
		errx(2, "usage: tcx-first DEV");
	load.prog_type = BPF_PROG_TYPE_SCHED_CLS;
	load.insns = (uintptr_t)code;
	load.insn_cnt = 2;
	load.license = (uintptr_t)"GPL";
	strcpy(load.prog_name, "other");
	link.link_create.prog_fd = (uint32_t)syscall(SYS_bpf, BPF_PROG_LOAD, &load, sizeof(load));
	link.link_create.target_ifindex = if_nametoindex(argv[1]);
	link.link_create.flags = BPF_F_BEFORE;
	for (int egress = 0; egress < 2; egress++) {
		link.link_create.attach_type = egress ? BPF_TCX_EGRESS : BPF_TCX_INGRESS;
		if (syscall(SYS_bpf, BPF_LINK_CREATE, &link, sizeof(link)) < 0)
			err(1, "cannot attach to %s", argv[1]);
	}
	puts("attached");
	fflush(stdout);
	return pause();
}
