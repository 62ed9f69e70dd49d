// SPDX-License-Identifier: GPL-2.0
/* See size.h. */
#include "ckpt/check/size.h"

#include <ftw.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/stat.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/loaders/open_sockets.h"
#include "userland/lib/util/clock.h"

#define FEW_FDS	  32   /* so few connections hardly change the downtime */
#define RECENT_S  2    /* a file that changed this recently will probably change again before the freeze */
#define WALK_MS	  2000 /* limits the count of a large directory that is not cached */
#define WALK_DIRS 16   /* directories that nftw() may keep open */

static struct size {
	json_int_t processes, threads, mappings, descriptors, connections, data_files, data_bytes;
	int64_t walk_until_ms;
} size; /* static, because nftw() passes no argument */

static void count_connection(void *arg, const struct open_socket *s)
{
	(void)arg;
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

static int count_file(const char *path, const struct stat *st, int type, struct FTW *where)
{
	(void)path;
	(void)where;
	size.data_files++;
	if (type == FTW_F && st->st_ctime + RECENT_S >= time(NULL))
		size.data_bytes += st->st_size;
	return monotonic_ms() > size.walk_until_ms;
}

json_t *ckpt_size(const pid_t *pids, char *const *data)
{
	size = (struct size){0};
	for (; pids && *pids; pids++)
		count_process(*pids);
	size.walk_until_ms = monotonic_ms() + WALK_MS;
	for (; data && *data; data++)
		nftw(*data, count_file, WALK_DIRS, FTW_PHYS | FTW_MOUNT);
	return json_pack("{sI sI sI sI sI sI sI}", "processes", size.processes, "threads", size.threads,
			 "mappings", size.mappings, "descriptors", size.descriptors, "connections",
			 size.connections, "data_files", size.data_files, "data_bytes", size.data_bytes);
}
