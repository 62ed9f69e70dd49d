// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/holders.h"

#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/kernel/net/unix_peer.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/running_fds.h"
#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/vector.h"

struct holder {
	uint32_t inode;
	pid_t pid;
	int fd;
	unsigned int how; /* of a pipe; 0 for a socket */
};

static VECTOR(struct holder) holders;
static char scanned_for[STREAMS_APP_MAX];

static bool belongs_to(pid_t pid, const char *app)
{
	static const char slice[] = "0::/" APP_SLICE "/";
	_procfs_ struct procfs file = procfs_open(pid, "cgroup");

	while (procfs_next_line(&file))
		if (!strncmp(file.line, slice, strlen(slice)))
			return strstr(file.line, app_scope(app).name) == file.line + strlen(slice);
	return false;
}

static void scan_process(pid_t pid)
{
	running_each_fd(f, pid) {
		struct holder h = {.pid = pid, .fd = f.number};
		char target[32] = "";
		struct stat link;

		readlink(f.path, target, sizeof(target) - 1);
		if (sscanf(target, "pipe:[%u]", &h.inode) == 1 && lstat(f.path, &link) == 0)
			h.how = (link.st_mode & S_IRUSR ? HOLDERS_READ : 0) |
				(link.st_mode & S_IWUSR ? HOLDERS_WRITE : 0);
		if (h.how || sscanf(target, "socket:[%u]", &h.inode) == 1)
			vector_push(holders, h);
	}
}

static int by_inode(const void *a, const void *b)
{
	const struct holder *x = a, *y = b;

	return (x->inode > y->inode) - (x->inode < y->inode);
}

/* Return the first holder of an inode, or NULL. */
static const struct holder *find(const char *app, uint32_t inode)
{
	const struct holder *h;

	if (strcmp(scanned_for, app)) {
		holders_forget();
		snprintf(scanned_for, sizeof(scanned_for), "%s", app);
		proc_each_process(e)
			if (!belongs_to(e.number, app) && e.number != getpid())
				scan_process(e.number);
		if (holders.n)
			qsort(holders.at, holders.n, sizeof(*holders.at), by_inode);
	}
	h = holders.n ? bsearch(&(struct holder){inode}, holders.at, holders.n, sizeof(*h), by_inode)
		      : nullptr;
	while (h && h > holders.at && h[-1].inode == inode)
		h--;
	return h;
}

unsigned int holders_of_pipe(const char *app, pid_t worker, uint32_t inode)
{
	unsigned int how = 0;

	for (const struct holder *h = find(app, inode); h && h < vector_end(holders) && h->inode == inode;
	     h++)
		how |= h->pid == worker ? 0 : h->how;
	return how;
}

static int copy_socket(pid_t pid, int number, ino_t inode)
{
	_close_ int process = pidfd_open(pid, 0);
	_close_ int fd = process < 0 ? -1 : pidfd_getfd(process, number, 0);
	struct stat st;

	return fd >= 0 && fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode) && st.st_ino == inode ? take_fd(fd)
											    : -1;
}

static int search_process(pid_t pid, ino_t inode)
{
	running_each_fd(f, pid) {
		char target[32] = "";
		uint32_t number;

		readlink(f.path, target, sizeof(target) - 1);
		if (sscanf(target, "socket:[%u]", &number) == 1 && number == inode)
			return copy_socket(pid, f.number, inode);
	}
	return -1;
}

int holders_copy_socket(ino_t inode, pid_t *holder)
{
	int fd;

	if (*holder && (fd = search_process(*holder, inode)) >= 0)
		return fd;
	proc_each_process(e)
		if ((fd = search_process(*holder = e.number, inode)) >= 0)
			return fd;
	return -1;
}

/* The process that has connected usually still has its socket. */
static int search_node(int sock, ino_t peer)
{
	struct ucred who = {};

	getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &who, &(socklen_t){sizeof(who)});
	return holders_copy_socket(peer, &who.pid);
}

int holders_copy_peer(const char *app, int sock)
{
	const struct holder *h;
	struct stat st;
	ino_t peer;

	if (fstat(sock, &st) < 0 || unix_peer(st.st_ino, &peer) < 0 || !peer)
		return -1;
	if (!app)
		return search_node(sock, peer);
	h = find(app, (uint32_t)peer);
	return h ? copy_socket(h->pid, h->fd, peer) : -1;
}

void holders_forget(void)
{
	vector_free(holders);
	*scanned_for = '\0';
}
