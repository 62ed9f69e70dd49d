// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/holders.h"

#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <unistd.h>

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

/* Return 1 for a process of this application, 2 for one of another, and otherwise 0. */
static int relation(pid_t pid, const char *app)
{
	_procfs_ struct procfs file = procfs_open(pid, "cgroup");
	const char *scope = nullptr;

	while (!scope && procfs_next_line(&file))
		scope = strstr(file.line, "/" APP_SLICE "/");
	return !scope ? 0 : strstr(scope, app_scope(app).name) == scope + strlen("/" APP_SLICE "/") ? 1 : 2;
}

/* Only an application can migrate, so the sockets of other programs are of no interest. */
static void scan_process(pid_t pid, bool with_sockets)
{
	running_each_fd(f, pid) {
		struct holder h = {.pid = pid, .fd = f.number};
		char target[32] = "";
		struct stat link;

		readlink(f.path, target, sizeof(target) - 1);
		if (sscanf(target, "pipe:[%u]", &h.inode) == 1 && lstat(f.path, &link) == 0)
			h.how = (link.st_mode & S_IRUSR ? HOLDERS_READ : 0) |
				(link.st_mode & S_IWUSR ? HOLDERS_WRITE : 0);
		if (h.how || (with_sockets && sscanf(target, "socket:[%u]", &h.inode) == 1))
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
		proc_each_process(e) {
			const int is = relation(e.number, app);

			if (is != 1 && e.number != getpid())
				scan_process(e.number, is);
		}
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

int holders_copy_socket(const char *app, uint32_t inode)
{
	const struct holder *h = find(app, inode);
	_close_ int process = h && !h->how ? pidfd_open(h->pid, 0) : -1;
	_close_ int fd = process < 0 ? -1 : pidfd_getfd(process, h->fd, 0);
	struct stat st;

	return fd >= 0 && fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode) && st.st_ino == inode ? take_fd(fd)
											    : -1;
}

void holders_forget(void)
{
	vector_free(holders);
	*scanned_for = '\0';
}
