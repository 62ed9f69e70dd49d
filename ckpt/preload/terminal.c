// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU to handle pseudoterminals that a program created.
 *
 * Dump: CRIU does not record which terminal an open /dev/tty refers to. When the parasite code sends the
 * process's fds to CRIU, each /dev/tty is replaced by the same terminal opened under its /dev/pts name. The
 * restored program has it open under that name.
 *
 * Restore: a session leader gets its terminal before it forks, so that its children inherit it; see
 * ckpt/criu/terminals.c. The first leader creates all terminals and puts them into CRIU's fd store, from
 * which opens of PATH.NUMBER are served. If CRIU has no fd store, its behaviour is unchanged.
 */
#include "ckpt/preload/terminal.h"

#include <fcntl.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "ckpt/criu/terminals.h"
#include "ckpt/events/preload.h"
#include "ckpt/preload/files/aio_wait.h"
#include "ckpt/preload/record.h"
#include "ckpt/preload/sockets/hide.h"
#include "ckpt/preload/memory/huge_pages.h"
#include "ckpt/preload/files/links.h"
#include "ckpt/preload/memory/memory.h"
#include "ckpt/preload/files/mqueue.h"
#include "ckpt/preload/sockets/sockets.h"
#include "ckpt/preload/tasks/workers.h"

#define TTY	 makedev(5, 0)
#define WAIT_US	 1000
#define PATH_LEN 64

/* ---- dump ---- */

static void name_terminal(int fd, pid_t whose)
{
	char path[TERMINAL_NAME];
	struct stat st;
	int own;

	if (fstat(fd, &st) < 0 || !S_ISCHR(st.st_mode) || st.st_rdev != TTY ||
	    !terminal_name(fd, whose, path))
		return;
	own = open(path, O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
	if (own < 0)
		return;
	dup3(own, fd, O_CLOEXEC);
	close(own);
}

/*
 * An expired periodic timerfd shows no remaining time until it is queried, and CRIU would lose its phase. The
 * call fails for all other files.
 */
static void advance_timer(int fd)
{
	struct itimerspec unused;

	timerfd_gettime(fd, &unused);
}

EXPORTED ssize_t recvmsg(int sock, struct msghdr *m, int flags)
{
	ssize_t n = syscall(SYS_recvmsg, sock, m, flags);
	struct ucred from;
	socklen_t len = sizeof(from);
	int fd;

	sockets_edit_received(sock, m, flags, n);
	for (struct cmsghdr *c = n < 0 ? nullptr : CMSG_FIRSTHDR(m); c; c = CMSG_NXTHDR(m, c)) {
		if (c->cmsg_type != SCM_RIGHTS || getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &from, &len) < 0)
			continue;
		for (size_t at = 0; CMSG_LEN(at + sizeof(fd)) <= c->cmsg_len; at += sizeof(fd)) {
			memcpy(&fd, CMSG_DATA(c) + at, sizeof(fd));
			name_terminal(fd, from.pid);
			advance_timer(fd);
		}
	}
	return n;
}

/* ---- restore ---- */

/* CRIU's fd store, which it exports to plugins. IDs start at 0 and are valid until CRIU exits. */
int fdstore_add(int fd) __attribute__((weak));
int fdstore_get(int id) __attribute__((weak));

enum making { NOT_MADE, MAKING, MADE };

static struct shared {
	atomic_int state; /* enum making */
	int n;
	struct made {
		unsigned int number;
		pid_t session;
		int id; /* ID in the fd store, or -1 */
		char path[PATH_LEN];
	} list[];
} *all;

static void read_all(void)
{
	const char *path = getenv(TERMINALS_ENV);
	FILE *f = path && fdstore_add && fdstore_get ? fopen(path, "re") : nullptr;
	struct made t = {.id = -1};

	if (!f)
		return;
	all = mmap(nullptr, sizeof(*all) + TERMINALS_MAX * sizeof(t), PROT_READ | PROT_WRITE,
		   MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (all == MAP_FAILED)
		all = nullptr;
	while (all && all->n < TERMINALS_MAX && fscanf(f, "%u %d %63s", &t.number, &t.session, t.path) == 3)
		all->list[all->n++] = t;
	fclose(f);
}

/*
 * The kernel allocates the lowest free pty number, so unwanted numbers are held open until all of ours
 * exist.
 */
static void create_pty(struct made *t, int *others, int *n_others)
{
	const int open_it = 0;
	unsigned int is;
	int fd;

	for (;;) {
		fd = open(t->path, O_RDWR | O_NOCTTY | O_CLOEXEC);
		if (fd < 0 || ioctl(fd, TIOCGPTN, &is) < 0 || is > t->number || *n_others == TERMINALS_MAX)
			break;
		if (is == t->number) {
			ioctl(fd, TIOCSPTLCK, &open_it);
			t->id = fdstore_add(fd);
			break;
		}
		others[(*n_others)++] = fd;
	}
	if (fd >= 0)
		close(fd);
}

static void create_all_ptys(void)
{
	int others[TERMINALS_MAX], n = 0, expected = NOT_MADE;

	if (!atomic_compare_exchange_strong(&all->state, &expected, MAKING)) {
		while (all->state != MADE)
			usleep(WAIT_US);
		return;
	}
	for (int i = 0; i < all->n; i++)
		create_pty(&all->list[i], others, &n);
	while (n)
		close(others[--n]);
	all->state = MADE;
}

/*
 * A terminal stops being a controlling terminal when its last slave fd is closed, so the slave is stored
 * too.
 */
static void set_controlling_tty(const struct made *t)
{
	int master = t->id < 0 ? -1 : fdstore_get(t->id);
	int slave = master < 0 ? -1 : ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC);

	if (slave >= 0 && ioctl(slave, TIOCSCTTY, 0) == 0)
		fdstore_add(slave);
	if (slave >= 0)
		close(slave);
	if (master >= 0)
		close(master);
}

void terminal_take(int leads)
{
	static int known;

	if (!known) { /* the root process is not set up yet; its children inherit the list */
		known = 1;
		read_all();
		return;
	}
	for (int i = 0; leads && all && i < all->n; i++)
		if (all->list[i].session == getpid()) {
			create_all_ptys();
			set_controlling_tty(&all->list[i]);
			return;
		}
}

/* If `path` is a terminal's PATH.NUMBER, returns a pointer to the dot. Otherwise returns NULL. */
static const char *number_in(const char *path)
{
	const char *dot = strrchr(path, '.');

	return dot && dot - path >= 4 && strncmp(dot - 4, "ptmx", 4) == 0 ? dot : nullptr;
}

static int open_master(int dir, const char *path, const char *dot, int flags)
{
	unsigned int number = (unsigned int)strtoul(dot + 1, nullptr, 10);
	char plain[PATH_LEN];
	int fd = -1;

	for (int i = 0; all && i < all->n; i++)
		if (all->list[i].number == number && all->list[i].id >= 0)
			fd = fdstore_get(all->list[i].id);
	if (fd >= 0) {
		fcntl(fd, F_SETFL, flags);
		return fd;
	}
	snprintf(plain, sizeof(plain), "%.*s", (int)(dot - path), path);
	return (int)syscall(SYS_openat, dir, plain, flags, 0);
}

EXPORTED int openat64(int dir, const char *path, int flags, ...)
{
	const char *dot = number_in(path);
	int fd = open_filtered_epoll_fdinfo(dir, path);
	mode_t mode = 0;
	va_list more;

	hook_record_call(HOOK_OPENAT);
	if (fd >= 0 || memory_synthesize_smaps_on_criu_open(dir, path, &fd) ||
	    workers_hide_from_proc_children(dir, path, &fd))
		return fd;
	if (!aio_wait_idle_on_criu_open(path))
		return -1;
	if (strncmp(path, MQUEUE_PREFIX, strlen(MQUEUE_PREFIX)) == 0)
		return mqueue_open(path, flags);
	if (dot)
		return open_master(dir, path, dot, flags);
	if (flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE) {
		va_start(more, flags);
		mode = va_arg(more, mode_t);
		va_end(more);
	}
	thp_restore_setting_on_criu_open(dir, path);
	fd = (int)syscall(SYS_openat, dir, path, inotify_watched_symlink_open_flags(dir, path, flags), mode);
	memory_receive_or_restore_on_image_open(path);
	return fd;
}
