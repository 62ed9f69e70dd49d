// SPDX-License-Identifier: GPL-2.0
/* Index from socket and pipe inodes to the processes that hold them. */
#include "ckpt/proc/inode_owners.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "ckpt/proc/fds.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"

static void add_holder(void *arg, const struct ckpt_process_fd *f)
{
	struct holders *h = arg;

	if (!S_ISSOCK(f->st.st_mode) && !S_ISFIFO(f->st.st_mode))
		return;
	h->at = grow(h->at, &h->size, h->n * sizeof(*h->at), sizeof(*h->at));
	h->at[h->n++] = (struct holder){
		S_ISSOCK(f->st.st_mode) ? held_socket(f->st.st_ino) : held_pipe(&f->st), f->pid, f->fd};
}

static int by_inode(const void *a, const void *b)
{
	const struct holder *x = a, *y = b;

	if (x->inode.device != y->inode.device)
		return x->inode.device < y->inode.device ? -1 : 1;
	return compare_inodes(&x->inode.number, &y->inode.number);
}

static int in_order(const void *a, const void *b)
{
	const struct holder *x = a, *y = b;

	return by_inode(a, b) ?: x->pid != y->pid ? x->pid - y->pid : x->fd - y->fd;
}

static void finish_index(struct holders *h)
{
	if (h->n)
		qsort(h->at, h->n, sizeof(*h->at), in_order);
	h->known = true;
}

static const struct holder *find(const struct holders *h, struct held_inode inode)
{
	const struct holder key = {.inode = inode},
			    *is = h->n ? bsearch(&key, h->at, h->n, sizeof(key), by_inode) : nullptr;

	while (is && is > h->at && by_inode(is - 1, &key) == 0)
		is--;
	return is;
}

static bool is_among(const pid_t *pids, pid_t pid)
{
	while (pids && *pids && *pids != pid)
		pids++;
	return pids && *pids;
}

const struct holder *holders_among(struct holders *h, const pid_t *pids, struct held_inode inode)
{
	if (!h->known) {
		fds_for_each(pids, add_holder, h);
		finish_index(h);
	}
	return find(h, inode);
}

static void scan_others(struct holders *h, const pid_t *pids)
{
	proc_each_process(e)
		if (!is_among(pids, e.number))
			fds_for_each((pid_t[]){e.number, 0}, add_holder, h);
	finish_index(h);
}

const struct holder *holders_besides(struct holders *h, const pid_t *pids, struct held_inode inode)
{
	if (!h->known)
		scan_others(h, pids);
	return find(h, inode);
}

pid_t holders_other_process(struct holders *h, const pid_t *pids, struct held_inode inode)
{
	const struct holder *first = holders_besides(h, pids, inode);

	for (const struct holder *is = first; is && is < h->at + h->n && by_inode(is, first) == 0; is++)
		if (is->pid != getpid())
			return is->pid;
	return 0;
}

/* The permission bits of a /proc/PID/fd link reflect the mode in which the file was opened. */
void holders_pipe(struct holders *h, const pid_t *pids, struct held_inode inode, bool *read, bool *write)
{
	const struct holder *first = holders_besides(h, pids, inode);
	char path[64];
	struct stat st;

	*read = *write = false;
	for (const struct holder *is = first; is && is < h->at + h->n && by_inode(is, first) == 0; is++) {
		snprintf(path, sizeof(path), "/proc/%d/fd/%d", is->pid, is->fd);
		if (lstat(path, &st) < 0)
			continue;
		*read |= st.st_mode & S_IRUSR;
		*write |= st.st_mode & S_IWUSR;
	}
}

void holders_free(struct holders *h)
{
	free(h->at);
	*h = (struct holders){0};
}
