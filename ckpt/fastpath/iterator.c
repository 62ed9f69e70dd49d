// SPDX-License-Identifier: GPL-2.0
/* Loads and reads the iterators of bpf/migrate/tcp_connections.bpf.c. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <bpf/bpf.h>

#include "ckpt/fastpath/export.h"
#include "ckpt/fastpath/fastpath.h"
#include "tcp_connections.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"
#include "userland/lib/util/cleanup.h"

#define BATCH_SIZE 256

static struct tcp_connections *loaded;

int fastpath_load_bpf_iterator(void)
{
	loaded = loaded ?: light_skeleton_share(tcp_connections);
	return loaded ? 0 : -errno;
}

static int read_iterator(int program, const struct bpf_link_create_opts *opts, pid_t pid,
			 struct fastpath_export_buffer *fds)
{
	struct tcp_export some[BATCH_SIZE];
	_close_ int link = bpf_link_create(program, 0, BPF_TRACE_ITER, opts);
	_close_ int list = link < 0 ? link : bpf_iter_create(link);
	size_t had = 0;
	ssize_t n;

	if (list < 0)
		return list;
	while ((n = read(list, (char *)some + had, sizeof(some) - had)) > 0) {
		size_t whole = (had + (size_t)n) / sizeof(*some);

		for (size_t i = 0; i < whole; i++)
			fastpath_export_buffer_append(
				fds, &(struct fastpath_export_fd_entry){.is = some[i], .pid = pid},
				sizeof(struct fastpath_export_fd_entry));
		had = (had + (size_t)n) % sizeof(*some);
		memmove(some, some + whole, had);
	}
	return n < 0 ? -errno : 0;
}

/* Selects only the main thread, whose fds /proc/PID/fd shows. */
int fastpath_export_list_process_fds(pid_t pid, struct fastpath_export_buffer *fds)
{
	union bpf_iter_link_info of = {.task = {.tid = (__u32)pid}};
	LIBBPF_OPTS(bpf_link_create_opts, opts, .iter_info = &of, .iter_info_len = sizeof(of));

	return loaded ? read_iterator(loaded->progs.tcp_export_fds.prog_fd, &opts, pid, fds) : -ENOENT;
}

int fastpath_export_list_node_sockets(struct fastpath_export_buffer *fds)
{
	return loaded ? read_iterator(loaded->progs.tcp_export_node.prog_fd, nullptr, 0, fds) : -ENOENT;
}
