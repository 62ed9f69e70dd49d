// SPDX-License-Identifier: GPL-2.0
/*
 * An epoll entry outlives its fd while another process has the file open. CRIU looks for the files of an epoll
 * instance only in the first process that has the instance, and gives up if one is missing.
 */
#include <linux/kcmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/grow.h"

struct entry {
	struct kcmp_epoll_slot slot;
	ino_t inode;
	unsigned int device;
};

/* Sockets are identified by their inodes. Other files may share one, as the two ends of a pipe do. */
struct open_files {
	ino_t *socket;
	unsigned int socket_device;
	int *other;
	size_t sockets, others, socket_size, other_size;
};

static void add_open_file(void *arg, const struct open_socket *s)
{
	struct open_files *open = arg;

	if (s->inode) {
		open->socket =
			grow(open->socket, &open->socket_size, open->sockets * sizeof(ino_t), sizeof(ino_t));
		open->socket[open->sockets++] = s->inode;
		open->socket_device = s->dev;
	} else {
		open->other = grow(open->other, &open->other_size, open->others * sizeof(int), sizeof(int));
		open->other[open->others++] = s->fd;
	}
}

static int by_number_and_inode(const void *a, const void *b)
{
	const struct entry *x = a, *y = b;

	return compare_ints(&x->slot.tfd, &y->slot.tfd) ?: compare_inodes(&x->inode, &y->inode);
}

/* Returns the number of entries. The caller frees the list. */
static size_t read_entries(const struct ckpt_process_fd *f, struct entry **list)
{
	_procfs_ struct procfs info = {0};
	struct entry e = {.slot.efd = (uint32_t)f->fd};
	size_t n = 0, size = 0;
	char name[32];

	snprintf(name, sizeof(name), "fdinfo/%d", f->fd);
	info = procfs_open(f->pid, name);
	while (procfs_next_line(&info)) {
		if (sscanf(info.line, "tfd: %u events: %*x data: %*x pos:%*d ino:%lx sdev:%x", &e.slot.tfd,
			   &e.inode, &e.device) != 3)
			continue;
		*list = grow(*list, &size, n * sizeof(e), sizeof(e));
		(*list)[n++] = e;
	}
	return n;
}

/* An entry that has been removed since does not differ. */
static bool differs(pid_t pid, int fd, const struct entry *e)
{
	return syscall(SYS_kcmp, pid, pid, KCMP_EPOLL_TFD, fd, &e->slot) > 0;
}

/* Returns true for a socket that is open, and for another file that still has the entry's number. */
static bool is_in_place(pid_t pid, const struct open_files *open, const struct entry *e)
{
	const int number = (int)e->slot.tfd;

	if (open->sockets && e->device == open->socket_device &&
	    bsearch(&e->inode, open->socket, open->sockets, sizeof(ino_t), compare_inodes))
		return true;
	return bsearch(&number, open->other, open->others, sizeof(int), compare_ints) &&
	       !differs(pid, number, e);
}

/*
 * The entry's own number may be newer than the list, because all eventfds and timerfds have one inode. The search is
 * slow, because the kernel walks the whole instance for each comparison and blocks it meanwhile.
 */
static bool is_open(pid_t pid, const struct open_files *open, const struct entry *e)
{
	if (syscall(SYS_kcmp, pid, pid, KCMP_EPOLL_TFD, e->slot.tfd, &e->slot) == 0)
		return true;
	for (size_t i = 0; i < open->others; i++)
		if (!differs(pid, open->other[i], e))
			return true;
	return false;
}

/* Lists the process's files in `open`. Keeps the entries that are not in place, sorted, and returns their number. */
static size_t keep_displaced(pid_t pid, struct open_files *open, struct entry *list, size_t n)
{
	size_t kept = 0;

	if (open_sockets_and_files(pid, add_open_file, open) < 0 || !open->others)
		return 0;
	if (open->sockets)
		qsort(open->socket, open->sockets, sizeof(ino_t), compare_inodes);
	for (size_t i = 0; i < n; i++)
		if (!is_in_place(pid, open, &list[i]))
			list[kept++] = list[i];
	qsort(list, kept, sizeof(*list), by_number_and_inode);
	return kept;
}

static bool is_inherited(const struct ckpt_process_fd *f)
{
	return syscall(SYS_kcmp, f->pid, procfs_stat(f->pid).parent, KCMP_FILE, f->fd, f->fd) == 0;
}

static void refuse_entry(struct migration_check *c, const struct ckpt_process_fd *f, const struct entry *e)
{
	char name[64];

	snprintf(name, sizeof(name), "former fd %u, inode %lu", e->slot.tfd, e->inode);
	migration_check_add(
		c, KIND_CLOSING_FILE, f->pid, f->fd, name,
		"an epoll instance still has a file that its process has closed, because another "
		"process has it open",
		"try again after that process has closed it, or make the program use EPOLL_CTL_DEL");
}

/* The program keeps adding and closing files, so an entry counts only if it exists before and after the search. */
void check_epoll_fd_migratable(struct migration_check *c, const struct ckpt_process_fd *f)
{
	_free_ struct entry *before = nullptr, *after = nullptr;
	struct open_files open = {0};
	size_t n = is_inherited(f) ? 0 : read_entries(f, &before);
	size_t displaced = n ? keep_displaced(f->pid, &open, before, n) : 0;

	for (n = displaced ? read_entries(f, &after) : 0; n--;)
		if (bsearch(&after[n], before, displaced, sizeof(*before), by_number_and_inode) &&
		    !is_open(f->pid, &open, &after[n])) {
			refuse_entry(c, f, &after[n]);
			break;
		}
	free(open.socket);
	free(open.other);
}
