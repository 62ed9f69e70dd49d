// SPDX-License-Identifier: GPL-2.0
/* See size.h. */
#include "ckpt/check/size.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/stat.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/loaders/open_sockets.h"

#define FEW_FDS 32 /* so few connections hardly change the freeze */

static struct size {
	json_int_t processes, threads, mappings, descriptors, connections;
} size;

static void count_connection(void *arg, const struct open_socket *s)
{
	if (s->protocol != IPPROTO_TCP || s->state != TCP_ESTABLISHED)
		return;
	size.connections++;
	size.descriptors--;
}

static void count_process(pid_t pid)
{
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	struct stat st;
	char path[32];

	size.processes++;
	size.threads += procfs_stat(pid).threads;
	while (procfs_next_line(&maps))
		size.mappings++;
	snprintf(path, sizeof(path), "/proc/%d/fd", pid);
	if (stat(path, &st) < 0)
		return;
	size.descriptors += st.st_size; /* the size of this directory is the number of fds */
	if (st.st_size >= FEW_FDS && open_sockets_prepare())
		open_sockets_each(pid, count_connection, NULL);
}

json_t *ckpt_size(const pid_t *pids)
{
	size = (struct size){0};
	for (; pids && *pids; pids++)
		count_process(*pids);
	return json_pack("{sI sI sI sI sI}", "processes", size.processes, "threads", size.threads, "mappings",
			 size.mappings, "descriptors", size.descriptors, "connections", size.connections);
}
