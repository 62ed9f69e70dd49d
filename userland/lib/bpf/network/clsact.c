// SPDX-License-Identifier: GPL-2.0
#include "clsact.h"

#include <errno.h>

#include <bpf/libbpf.h>

#include "userland/lib/bpf/bpf_log.h"

int clsact_attach(int ifindex, bool egress, enum clsact_filter filter, int prog_fd)
{
	LIBBPF_OPTS(bpf_tc_hook, hook, .ifindex = ifindex,
		    .attach_point = egress ? BPF_TC_EGRESS : BPF_TC_INGRESS);
	LIBBPF_OPTS(bpf_tc_opts, opts, .handle = 1, .priority = filter, .prog_fd = prog_fd,
		    .flags = BPF_TC_F_REPLACE);
	int err = bpf_tc_hook_create(&hook);

	return err && err != -EEXIST ? err : bpf_tc_attach(&hook, &opts);
}

void clsact_detach(int ifindex, bool egress, enum clsact_filter filter)
{
	LIBBPF_OPTS(bpf_tc_hook, hook, .ifindex = ifindex,
		    .attach_point = egress ? BPF_TC_EGRESS : BPF_TC_INGRESS);
	LIBBPF_OPTS(bpf_tc_opts, opts, .handle = 1, .priority = filter);

	bpf_log_begin(); /* libbpf would print an error if there is no such filter */
	bpf_tc_detach(&hook, &opts);
}
