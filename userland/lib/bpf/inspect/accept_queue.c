// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/bpf/inspect/accept_queue.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "accept_queue.skel.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/bpf/bpf_log.h"

/* The program's output is in its global variables, so the iterator itself returns no data. */
static int run(struct accept_queue *prog, pid_t pid, ino_t listener)
{
	union bpf_iter_link_info of = {.task = {.pid = (__u32)pid}};
	LIBBPF_OPTS(bpf_link_create_opts, opts, .iter_info = &of, .iter_info_len = sizeof(of));
	_close_ int link =
		bpf_link_create(bpf_program__fd(prog->progs.accept_queue_of), 0, BPF_TRACE_ITER, &opts);
	_close_ int iterator = link < 0 ? link : bpf_iter_create(link);
	char nothing;

	if (iterator < 0)
		return iterator;
	prog->bss->listener = listener;
	prog->bss->used = 0;
	prog->bss->found = prog->bss->overflowed = false;
	if (read(iterator, &nothing, sizeof(nothing)) < 0)
		return -errno;
	if (!prog->bss->found)
		return -ENOENT;
	return prog->bss->overflowed ? -E2BIG : 0;
}

int accept_queue_each(pid_t pid, ino_t listener, accept_queue_fn *fn, void *arg)
{
	static struct accept_queue *prog;
	struct queued_connection c;
	int err;

	bpf_log_begin();
	if (!prog)
		prog = accept_queue__open_and_load();
	err = prog ? run(prog, pid, listener) : -errno;
	for (size_t at = 0; !err && at < prog->bss->used;
	     at += sizeof(c) + c.connection.bytes + c.connection.groups * sizeof(__u32)) {
		memcpy(&c, prog->bss->records + at, sizeof(c));
		fn(arg, c.pid, &c.connection, prog->bss->records + at + sizeof(c));
	}
	return err;
}
