// SPDX-License-Identifier: GPL-2.0
/* Lists open files through /proc/PID/fd and duplicates them with pidfd_getfd(2). */
#include "ckpt/proc/fds.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "userland/lib/kernel/open_fds.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/vector.h"

static int by_name(const void *a, const void *b)
{
	const struct fds_name *x = a, *y = b;

	if (x->inner != y->inner)
		return x->inner < y->inner ? -1 : 1;
	return (x->fd > y->fd) - (x->fd < y->fd);
}

void fds_pid_fd_set_sort(struct fds_pid_fd_set *set)
{
	if (set->n)
		qsort(set->names, set->n, sizeof(*set->names), by_name);
}

bool fds_pid_fd_set_contains(const struct fds_pid_fd_set *set, pid_t inner, int fd)
{
	const struct fds_name key = {inner, fd};

	return set && set->n && inner && bsearch(&key, set->names, set->n, sizeof(key), by_name);
}

/* ---- listing ---- */

static void *restrictions; /* tree of struct fds_iteration_filter */

/* The entries of both trees begin with their PID. */
static int by_pid(const void *a, const void *b)
{
	return *(const pid_t *)a - *(const pid_t *)b;
}

void fds_iteration_filter_set(pid_t pid, const int *fds, size_t n)
{
	struct fds_iteration_filter *r = must(malloc(sizeof(*r) + n * sizeof(*fds))), **node;

	*r = (struct fds_iteration_filter){pid, n};
	memcpy(r->fd, fds, n * sizeof(*fds));
	node = must(tsearch(r, &restrictions, by_pid));
	if (*node != r)
		free(*node);
	*node = r;
}

const struct fds_iteration_filter *fds_iteration_filter_get(pid_t pid)
{
	struct fds_iteration_filter **node =
		tfind(&(struct fds_iteration_filter){.pid = pid}, &restrictions, by_pid);

	return node ? *node : nullptr;
}

void fds_iteration_filter_clear(void)
{
	tdestroy(restrictions, free);
	restrictions = nullptr;
}

void fds_for_each_proc_fd_dir_entry(pid_t pid, void (*fn)(void *arg, int dir, const char *name), void *arg)
{
	const struct fds_iteration_filter *only = fds_iteration_filter_get(pid);
	struct dirent *e;
	char name[64];
	DIR *d;

	snprintf(name, sizeof(name), "/proc/%d/fd", pid);
	d = opendir(name);
	if (!d)
		return;
	for (size_t i = 0; only && i < only->n; i++) {
		snprintf(name, sizeof(name), "%d", only->fd[i]);
		fn(arg, dirfd(d), name);
	}
	while (!only && (e = readdir(d)))
		if (*e->d_name != '.')
			fn(arg, dirfd(d), e->d_name);
	closedir(d);
}

struct visit {
	pid_t pid;
	int pidfd;
	bool (*leave_out)(void *arg, int fd);
	void (*fn)(void *arg, const struct ckpt_process_fd *f);
	void *arg;
};

static void visit_fd(void *arg, int dir, const char *name)
{
	const struct visit *v = arg;
	char link[PATH_MAX];
	struct ckpt_process_fd f = {.pid = v->pid, .fd = atoi(name), .link = link, .pidfd = &v->pidfd};
	ssize_t n = 0;

	if (v->leave_out && v->leave_out(v->arg, f.fd))
		return;
	if (!v->leave_out)
		n = readlinkat(dir, name, link, sizeof(link) - 1);
	if (n < 0 || fstatat(dir, name, &f.st, 0) < 0)
		return;
	link[n] = '\0';
	v->fn(v->arg, &f);
}

/* If `leave_out` is NULL, visits every fd and also reads its link. */
static void each_fd_of(pid_t pid, bool (*leave_out)(void *arg, int fd),
		       void (*fn)(void *arg, const struct ckpt_process_fd *f), void *arg)
{
	_close_ int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);

	fds_for_each_proc_fd_dir_entry(pid, visit_fd, &(struct visit){pid, pidfd, leave_out, fn, arg});
}

void fds_for_each_of_pid_filtered(pid_t pid, bool (*leave_out)(void *arg, int fd),
				  void (*fn)(void *arg, const struct ckpt_process_fd *f), void *arg)
{
	each_fd_of(pid, leave_out, fn, arg);
}

/* ---- snapshots ---- */

#define KEPT_MAPS_BYTES (32 << 20)

struct kept_maps {
	pid_t pid;
	size_t len;
	char *text;
};

struct fds_snapshot {
	const pid_t *pids;
	struct ckpt_process_fd *list; /* owns the links */
	size_t n, size;		      /* elements used, bytes allocated */
	void *maps;		      /* tree of struct kept_maps */
	size_t maps_bytes;
	VECTOR(pid_t) redundant; /* sorted */
	/* while the snapshot is taken: */
	pid_t pid, previous; /* `previous` is 0 unless it has the same user */
	size_t *latest;	     /* by fd number: 1 + the index of the latest entry, or 0 */
	size_t n_latest, size_latest;
};

static struct fds_snapshot *snapshot;
static pthread_mutex_t maps_lock = PTHREAD_MUTEX_INITIALIZER;

static void add_to_snapshot(struct fds_snapshot *s, const struct ckpt_process_fd *f)
{
	struct ckpt_process_fd copy = *f;

	copy.link = must(strdup(f->link));
	s->list = grow(s->list, &s->size, s->n * sizeof(copy), sizeof(copy));
	s->list[s->n++] = copy;
	while (s->n_latest <= (size_t)f->fd) {
		s->latest = grow(s->latest, &s->size_latest, s->n_latest * sizeof(size_t), sizeof(size_t));
		s->latest[s->n_latest++] = 0;
	}
	s->latest[f->fd] = s->n;
}

static const struct ckpt_process_fd *latest_at(const struct fds_snapshot *s, int fd)
{
	return (size_t)fd < s->n_latest && s->latest[fd] ? &s->list[s->latest[fd] - 1] : nullptr;
}

/* POSIX locks belong to one process, even if the open file is shared. */
static bool is_covered(const struct fds_snapshot *s, const struct ckpt_process_fd *f)
{
	const struct ckpt_process_fd *before = latest_at(s, f->fd);

	return before && (!S_ISREG(before->st.st_mode) || fds_read_fdinfo_number(f, "lock: %u") < 0);
}

static void examine_fd(void *arg, int fd, bool shared)
{
	struct fds_snapshot *s = arg;
	char path[64], link[PATH_MAX];
	struct ckpt_process_fd f = {.pid = s->pid, .fd = fd, .link = link};
	ssize_t n;

	if (shared && is_covered(s, &f))
		return;
	snprintf(path, sizeof(path), "/proc/%d/fd/%d", f.pid, fd);
	n = readlink(path, link, sizeof(link) - 1);
	if ((n < 0 && errno != ENAMETOOLONG) || stat(path, &f.st) < 0)
		return;
	link[n < 0 ? 0 : n] = '\0';
	add_to_snapshot(s, &f);
}

static void examine_listed(void *arg, const struct open_socket *is)
{
	struct fds_snapshot *s = arg;
	const struct ckpt_process_fd *before = s->previous ? latest_at(s, is->fd) : nullptr;
	char link[32];

	if (!open_socket_is_plain(is)) {
		examine_fd(s, is->fd,
			   before && !before->socket.family && open_fds_same(s->previous, s->pid, is->fd));
		return;
	}
	if (before && before->socket.inode == is->inode)
		return;
	snprintf(link, sizeof(link), "socket:[%llu]", (unsigned long long)is->inode);
	add_to_snapshot(s, &(struct ckpt_process_fd){.pid = s->pid,
						     .fd = is->fd,
						     .link = link,
						     .st = fds_stat_from_socket_info(is),
						     .socket = *is});
}

static void examine_if_ip_socket(void *arg, const struct open_socket *is)
{
	if (is->family == AF_INET || is->family == AF_INET6)
		examine_listed(arg, is);
}

static bool is_redundant(const struct fds_snapshot *s, pid_t pid)
{
	return s->redundant.n && bsearch(&pid, s->redundant.at, s->redundant.n, sizeof(pid), by_pid);
}

bool fds_process_is_redundant(pid_t pid)
{
	return snapshot && is_redundant(snapshot, pid);
}

struct fds_snapshot *fds_snapshot_begin(const pid_t *pids)
{
	return fds_snapshot_begin_without(pids, nullptr);
}

struct fds_snapshot *fds_snapshot_begin_without(const pid_t *pids, const pid_t *redundant)
{
	struct fds_snapshot *s = snapshot || !pids ? nullptr : must(calloc(1, sizeof(*s)));
	uid_t last = (uid_t)-1;

	if (!s)
		return nullptr;
	for (; redundant && *redundant; redundant++)
		vector_push(s->redundant, *redundant);
	if (s->redundant.n)
		qsort(s->redundant.at, s->redundant.n, sizeof(pid_t), by_pid);
	for (s->pids = pids; *pids; pids++) {
		uid_t user = process_effective_uid(*pids);

		s->previous = user == last ? s->pid : 0;
		s->pid = *pids;
		last = user;
		if (!fds_lister ||
		    fds_lister(s->pid, is_redundant(s, s->pid) ? examine_if_ip_socket : examine_listed, s) <
			    0)
			open_fds_each(s->pid, s->previous, examine_fd, s);
	}
	return snapshot = s;
}

static struct kept_maps *keep_maps(pid_t pid)
{
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	struct kept_maps *kept = must(calloc(1, sizeof(*kept)));
	size_t size = 0;
	/* The text has no NUL, so this reads all of it. */
	const ssize_t len = maps.file ? getdelim(&kept->text, &size, '\0', maps.file) : 0;

	kept->pid = pid;
	kept->len = len > 0 ? (size_t)len : 0;
	pthread_mutex_lock(&maps_lock);
	snapshot->maps_bytes += size;
	must(tsearch(kept, &snapshot->maps, by_pid));
	pthread_mutex_unlock(&maps_lock);
	return kept;
}

/* Returns NULL if the snapshot has no room for them. */
static struct kept_maps *get_kept_maps(pid_t pid)
{
	struct kept_maps **found;
	bool has_room;

	pthread_mutex_lock(&maps_lock);
	found = tfind(&pid, &snapshot->maps, by_pid);
	has_room = snapshot->maps_bytes <= KEPT_MAPS_BYTES;
	pthread_mutex_unlock(&maps_lock);
	return found ? *found : has_room ? keep_maps(pid) : nullptr;
}

struct procfs fds_open_maps(pid_t pid)
{
	const struct kept_maps *kept = snapshot ? get_kept_maps(pid) : nullptr;

	if (!kept)
		return procfs_open(pid, "maps");
	return (struct procfs){.file = kept->len ? must(fmemopen(kept->text, kept->len, "r")) : nullptr};
}

static void free_kept_maps(void *kept)
{
	free(((struct kept_maps *)kept)->text);
	free(kept);
}

void fds_snapshot_end(struct fds_snapshot **s)
{
	if (!*s)
		return;
	tdestroy((*s)->maps, free_kept_maps);
	for (size_t i = 0; i < (*s)->n; i++)
		free((char *)(*s)->list[i].link);
	free((*s)->list);
	free((*s)->latest);
	vector_free((*s)->redundant);
	free(*s);
	*s = snapshot = nullptr;
}

static void each_in_snapshot(void (*fn)(void *arg, const struct ckpt_process_fd *f), void *arg)
{
	for (size_t i = 0; i < snapshot->n;) {
		pid_t pid = snapshot->list[i].pid;
		_close_ int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);

		for (; i < snapshot->n && snapshot->list[i].pid == pid; i++) {
			struct ckpt_process_fd f = snapshot->list[i];

			f.pidfd = &pidfd;
			fn(arg, &f);
		}
	}
}

void fds_for_each(const pid_t *pids, void (*fn)(void *arg, const struct ckpt_process_fd *f), void *arg)
{
	if (fds_has_snapshot_of_pids(pids)) {
		each_in_snapshot(fn, arg);
		return;
	}
	for (; pids && *pids; pids++)
		each_fd_of(*pids, nullptr, fn, arg);
}

bool fds_has_snapshot_of_pids(const pid_t *pids)
{
	return snapshot && snapshot->pids == pids;
}

/* ---- one fd or process ---- */

struct stat fds_stat_from_socket_info(const struct open_socket *s)
{
	return (struct stat){.st_dev = makedev(s->dev >> 20, s->dev & ((1U << 20) - 1)),
			     .st_ino = s->inode,
			     .st_mode = s->mode};
}

/* Returns the device of the kernel's pipe file system, or 0 if no pipe can be created. */
static dev_t pipe_device(void)
{
	static _Atomic dev_t device;
	struct stat st;
	int ends[2];

	if (device || pipe2(ends, O_CLOEXEC) < 0)
		return device;
	if (fstat(ends[0], &st) == 0)
		device = st.st_dev;
	close(ends[0]);
	close(ends[1]);
	return device;
}

bool fds_is_unnamed_pipe(const struct ckpt_process_fd *f, uint64_t inode)
{
	return S_ISFIFO(f->st.st_mode) && f->st.st_ino == inode &&
	       f->st.st_dev == (pipe_device() ?: f->st.st_dev);
}

bool fds_has_file_lease(const struct ckpt_process_fd *f)
{
	char name[32];
	_procfs_ struct procfs info = {};

	snprintf(name, sizeof(name), "fdinfo/%d", f->fd);
	info = procfs_open(f->pid, name);
	while (procfs_next_line(&info))
		if (strncmp(info.line, "lock:", 5) == 0 && strstr(info.line, "LEASE"))
			return true;
	return false;
}

int fds_reopen_for_reading(const struct ckpt_process_fd *f)
{
	char path[64];
	_close_ int at = -1;
	struct stat st;
	int fd;

	if (fds_has_file_lease(f))
		return -EWOULDBLOCK;
	snprintf(path, sizeof(path), "/proc/%d/fd/%d", f->pid, f->fd);
	at = open(path, O_PATH | O_CLOEXEC);
	/* The fd may refer to another file by now, and opening a FIFO or a device has side effects. */
	if (at < 0 || fstat(at, &st) < 0 || st.st_ino != f->st.st_ino || st.st_dev != f->st.st_dev)
		return -ESTALE;
	snprintf(path, sizeof(path), "/proc/self/fd/%d", at);
	fd = open(path, O_RDONLY | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
	if (fd < 0 && errno == EPERM)
		fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

int fds_dup_from_process(const struct ckpt_process_fd *f)
{
	_close_ int own = f->pidfd ? -1 : (int)syscall(SYS_pidfd_open, f->pid, 0);
	int pidfd = f->pidfd ? *f->pidfd : own, fd;

	if (pidfd < 0)
		return -ESRCH;
	fd = (int)syscall(SYS_pidfd_getfd, pidfd, f->fd, 0);
	return fd < 0 ? -errno : fd;
}

/* Returns the last number in the line, which is the ID in the innermost namespace. */
static pid_t innermost(const char *line)
{
	const char *last = strrchr(line, '\t');

	return last ? (pid_t)strtol(last, nullptr, 10) : 0;
}

pid_t process_ns_pid_pgid_sid(pid_t pid, pid_t *group, pid_t *session)
{
	_procfs_ struct procfs status = procfs_open(pid, "status");
	pid_t inner = 0;

	*group = *session = 0;
	while (!*session && procfs_next_line(&status)) {
		if (strncmp(status.line, "NSpid:", 6) == 0)
			inner = innermost(status.line);
		else if (strncmp(status.line, "NSpgid:", 7) == 0)
			*group = innermost(status.line);
		else if (strncmp(status.line, "NSsid:", 6) == 0)
			*session = innermost(status.line);
	}
	return inner;
}

pid_t process_pid_in_own_namespace(pid_t pid)
{
	pid_t group, session;

	return process_ns_pid_pgid_sid(pid, &group, &session);
}

/* The owner of /proc/PID cannot be used, because it is root for a non-dumpable process. */
uid_t process_effective_uid(pid_t pid)
{
	return (uid_t)procfs_status(pid, "Uid", 1, -1);
}

int fds_read_fdinfo_number(const struct ckpt_process_fd *f, const char *format)
{
	char path[64], line[128];
	unsigned int value;
	bool found = false;
	FILE *file;

	snprintf(path, sizeof(path), "/proc/%d/fdinfo/%d", f->pid, f->fd);
	file = fopen(path, "re");
	while (file && !found && fgets(line, sizeof(line), file))
		found = sscanf(line, format, &value) == 1;
	if (file)
		fclose(file);
	return found ? (int)value : -1;
}

int fds_access_mode(const struct ckpt_process_fd *f)
{
	int flags = fds_read_fdinfo_number(f, "flags: %o");

	return flags < 0 ? O_RDWR : flags & O_ACCMODE;
}
