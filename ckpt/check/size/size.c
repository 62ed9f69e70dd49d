// SPDX-License-Identifier: GPL-2.0
/* See size.h. */
#include "ckpt/check/size/size.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include "ckpt/proc/fds.h"
#include "userland/lib/kernel/open_fds.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/bpf/inspect/open_sockets.h"

static struct size {
	json_int_t processes, threads, mappings, descriptors, connections, timeout_ms;
} size;

static void count_connection(void *arg, const struct open_socket *s)
{
	if (s->type == SOCK_STREAM && s->timeout_ms && (!size.timeout_ms || s->timeout_ms < size.timeout_ms))
		size.timeout_ms = s->timeout_ms;
	if (s->protocol != IPPROTO_TCP || s->state != TCP_ESTABLISHED)
		return;
	size.connections++;
	size.descriptors--;
}

static void count_process(pid_t pid)
{
	_procfs_ struct procfs maps = fds_open_maps(pid);

	size.processes++;
	size.threads += procfs_stat(pid).threads;
	while (procfs_next_line(&maps))
		size.mappings++;
	size.descriptors += open_fds_count(pid);
	if (open_sockets_prepare())
		open_sockets_each(pid, count_connection, nullptr);
}

json_t *ckpt_count_app_resources(const pid_t *pids)
{
	size = (struct size){0};
	for (; pids && *pids; pids++)
		count_process(*pids);
	return json_pack("{sI sI sI sI sI sI}", "processes", size.processes, "threads", size.threads,
			 "mappings", size.mappings, "descriptors", size.descriptors, "connections",
			 size.connections, "timeout_ms", size.timeout_ms);
}
