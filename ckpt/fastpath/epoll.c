// SPDX-License-Identifier: GPL-2.0
/*
 * Divides the entries of each epoll set between the fast path and CRIU. The kernel identifies an entry by
 * the file and by the fd number with which it was added. An entry can therefore be added again only by a
 * process that has the set, and the socket at that number.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ckpt/fastpath/export.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"

#define READ_SIZE   (256 << 10)
#define LARGE_SHARE 64 /* a large set watches at least this part of all fds */
#define MODE_BITS   (EPOLLONESHOT | EPOLLET | EPOLLWAKEUP | EPOLLEXCLUSIVE)

/* A line of an fdinfo file. */
struct line {
	size_t set;				 /* index in the epolls */
	size_t at, len;				 /* range in the text; empty for an entry from the iterator */
	uint64_t inode;				 /* of the socket; 0 if this is not the entry of a socket */
	struct fastpath_export_fd_entry *socket; /* NULL if the fast path cannot add the entry */
	struct fastpath_image_epoll_entry entry;
};

struct reading {
	struct fastpath_export_state *x;
	struct fastpath_export_buffer text, lines;
	unsigned long socket_device; /* as fdinfo shows it */
};

/* ---- finding the sets ---- */

static int by_file(const void *a, const void *b)
{
	const struct fastpath_image_epoll_set *x = a, *y = b;

	return fastpath_kcmp_open_files(x->pid, x->fd, y->pid, y->fd);
}

/* Lists the fds of all sets, with those of the same set next to each other. */
static void list_holders(const struct fastpath_export_state *x, struct fastpath_export_buffer *holders)
{
	for (const struct fastpath_export_fd_entry *f = x->fd; f < x->fd + x->fds; f++)
		if (f->is.kind == TCP_EXPORT_EPOLL && !f->is_of_worker)
			fastpath_export_buffer_append(
				holders, &(struct fastpath_image_epoll_set){.pid = f->pid, .fd = f->is.fd},
				sizeof(struct fastpath_image_epoll_set));
	if (holders->len)
		qsort(holders->data, holders->len / sizeof(struct fastpath_image_epoll_set),
		      sizeof(struct fastpath_image_epoll_set), by_file);
}

/* ---- reading the entries ---- */

static int read_fdinfo(pid_t pid, int set, struct fastpath_export_buffer *text)
{
	_close_ int fd = -1;
	char path[64];
	ssize_t n;

	snprintf(path, sizeof(path), "/proc/%d/fdinfo/%d", pid, set);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	do {
		n = read(fd, fastpath_export_buffer_append(text, nullptr, READ_SIZE), READ_SIZE);
		text->len -= READ_SIZE - (size_t)(n > 0 ? n : 0);
	} while (n > 0);
	return n < 0 ? -errno : 0;
}

/* Parses the number after the next colon. sscanf() would take several times as long. */
static unsigned long long next_number(char **at, int base)
{
	char *colon = strchr(*at, ':');

	return colon ? strtoull(colon + 1, at, base) : 0;
}

/* The format is "tfd: %d events: %x data: %llx pos:%lli ino:%lx sdev:%x". */
static void parse_entry(const struct reading *r, char *text, struct line *l)
{
	uint64_t inode;

	if (strncmp(text, "tfd:", 4) != 0)
		return;
	l->entry.fd = (int32_t)next_number(&text, 10);
	l->entry.events = (uint32_t)next_number(&text, 16);
	l->entry.data = next_number(&text, 16);
	next_number(&text, 10);
	inode = next_number(&text, 16);
	l->inode = next_number(&text, 16) == r->socket_device ? inode : 0;
}

static int by_pid_and_fd(const void *a, const void *b)
{
	const struct fastpath_export_fd_entry *x = a, *y = b;

	return x->pid != y->pid ? nested_pid_inner(x->pid) - nested_pid_inner(y->pid) : x->is.fd - y->is.fd;
}

/*
 * Finds the process that can add the entry. A one-shot entry that has fired has no events, which
 * epoll_ctl() cannot express, so it is left to CRIU.
 */
static void find_socket(const struct fastpath_export_state *x, const struct fastpath_image_epoll_set *holder,
			size_t holders, struct line *l)
{
	for (size_t i = 0; l->inode && l->entry.events & ~MODE_BITS && !l->socket && i < holders; i++) {
		const struct fastpath_export_fd_entry key = {.pid = holder[i].pid, .is.fd = l->entry.fd};
		struct fastpath_export_fd_entry *f = bsearch(&key, x->fd, x->fds, sizeof(key), by_pid_and_fd);

		if (!f || f->is.inode != l->inode)
			continue;
		l->socket = f;
		l->entry.pid = nested_pid_inner(holder[i].pid);
		l->entry.epoll = holder[i].fd;
	}
}

static bool is_entry_of(const struct fastpath_export_fd_entry *set, const struct fastpath_export_fd_entry *f)
{
	return f->is.epoll.set == set->is.epoll.set && f->pid == set->pid && f->is.kind != TCP_EXPORT_EPOLL &&
	       f->is.epoll.events & ~MODE_BITS;
}

/* Returns the set's fd if the set is large, and the iterator has listed all its entries. */
static const struct fastpath_export_fd_entry *find_listed_set(const struct fastpath_export_state *x,
							      const struct fastpath_image_epoll_set *holder)
{
	const struct fastpath_export_fd_entry key = {.pid = holder->pid, .is.fd = holder->fd};
	const struct fastpath_export_fd_entry *set = bsearch(&key, x->fd, x->fds, sizeof(key), by_pid_and_fd);
	size_t listed = 0;

	if (!set || !set->is.epoll.set || set->is.epoll.entries * LARGE_SHARE < x->fds)
		return nullptr;
	for (size_t i = 0; i < x->fds; i++)
		listed += is_entry_of(set, &x->fd[i]);
	return listed == set->is.epoll.entries ? set : nullptr;
}

static void add_listed_entries(struct reading *r, const struct fastpath_export_fd_entry *set, size_t index)
{
	struct line l = {.set = index, .entry = {.pid = nested_pid_inner(set->pid), .epoll = set->is.fd}};

	for (l.socket = r->x->fd; l.socket < r->x->fd + r->x->fds; l.socket++) {
		if (!is_entry_of(set, l.socket))
			continue;
		l.entry.fd = l.socket->is.fd;
		l.entry.events = l.socket->is.epoll.events;
		l.entry.data = l.socket->is.epoll.data;
		fastpath_export_buffer_append(&r->lines, &l, sizeof(l));
	}
}

/* For a listed set, the fdinfo of an empty set supplies the lines before the entries. */
static int read_set(struct reading *r, const struct fastpath_image_epoll_set *holder, size_t holders)
{
	const struct fastpath_export_fd_entry *listed = find_listed_set(r->x, holder);
	struct line l = {.set = r->x->epolls.len / sizeof(*holder), .at = r->text.len};
	_close_ int empty = listed ? epoll_create1(EPOLL_CLOEXEC) : -1;
	int err = listed ? read_fdinfo(getpid(), empty, &r->text)
			 : read_fdinfo(holder->pid, holder->fd, &r->text);

	fastpath_export_buffer_append(&r->x->epolls, holder, sizeof(*holder));
	while (!err && l.at < r->text.len) {
		char *text = (char *)r->text.data + l.at, *end = memchr(text, '\n', r->text.len - l.at);

		if (!end)
			return -EBADMSG;
		l.len = (size_t)(end - text) + 1;
		*end = '\0';
		parse_entry(r, text, &l);
		*end = '\n';
		find_socket(r->x, holder, holders, &l);
		fastpath_export_buffer_append(&r->lines, &l, sizeof(l));
		l = (struct line){.set = l.set, .at = l.at + l.len};
	}
	if (listed)
		add_listed_entries(r, listed, l.set);
	return err;
}

static int read_sets(struct reading *r)
{
	struct fastpath_export_buffer holders = {0};
	const struct fastpath_image_epoll_set *all;
	size_t n;
	int err = 0;

	list_holders(r->x, &holders);
	all = holders.data;
	n = holders.len / sizeof(*all);
	for (size_t from = 0, to; !err && from < n; from = to) {
		for (to = from + 1; to < n && by_file(&all[from], &all[to]) == 0;)
			to++;
		err = read_set(r, all + from, to - from);
	}
	free(holders.data);
	return err;
}

/* ---- dividing the entries ---- */

/* CRIU must see each socket of which it migrates an entry. */
static void reveal_sockets(struct fastpath_export_state *x, const struct line *lines, size_t n)
{
	struct fastpath_export_buffer inodes = {0};
	size_t count;

	for (size_t i = 0; i < n; i++)
		if (lines[i].inode && !lines[i].socket)
			fastpath_export_buffer_append(&inodes, &lines[i].inode, sizeof(uint64_t));
	count = inodes.len / sizeof(uint64_t);
	if (!count)
		return;
	qsort(inodes.data, count, sizeof(uint64_t), compare_inodes);
	for (struct fastpath_export_fd_entry *f = x->fd; f < x->fd + x->fds; f++)
		if (f->hidden && bsearch(&f->is.inode, inodes.data, count, sizeof(uint64_t), compare_inodes))
			f->hidden = false;
	free(inodes.data);
}

static int by_process(const void *a, const void *b)
{
	return ((const struct fastpath_image_epoll_entry *)a)->pid -
	       ((const struct fastpath_image_epoll_entry *)b)->pid;
}

static void print_listed_entry(struct fastpath_export_buffer *text, const struct tcp_export *is)
{
	char line[128];
	const int len = snprintf(line, sizeof(line),
				 "tfd: %8d events: %8x data: %16llx  pos:0 ino:%llx sdev:%x\n", is->fd,
				 is->epoll.events, is->epoll.data, is->inode, is->epoll.device);

	fastpath_export_buffer_append(text, line, (size_t)len);
}

static void divide_lines(struct fastpath_export_state *x, const struct line *lines, size_t n,
			 const char *text)
{
	for (const struct line *l = lines; l < lines + n; l++) {
		struct fastpath_image_epoll_set *set =
			(struct fastpath_image_epoll_set *)x->epolls.data + l->set;

		if (fastpath_is_fd_hidden_from_criu(l->socket)) {
			fastpath_export_buffer_append(&x->entries, &l->entry, sizeof(l->entry));
			continue;
		}
		set->text = set->len ? set->text : x->bytes.len;
		if (l->socket && !l->len)
			print_listed_entry(&x->bytes, &l->socket->is);
		else
			fastpath_export_buffer_append(&x->bytes, text + l->at, l->len);
		set->len = x->bytes.len - set->text;
	}
	if (x->entries.len)
		qsort(x->entries.data, x->entries.len / sizeof(lines->entry), sizeof(lines->entry),
		      by_process);
}

int fastpath_export_epoll_entries(struct fastpath_export_state *x)
{
	_close_ int any = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct reading r = {.x = x};
	struct stat st;
	size_t n;
	int err;

	if (any < 0 || fstat(any, &st) < 0)
		return -errno;
	r.socket_device = (unsigned long)major(st.st_dev) << 20 | minor(st.st_dev);
	err = read_sets(&r);
	n = r.lines.len / sizeof(struct line);
	if (!err && n) {
		reveal_sockets(x, r.lines.data, n);
		divide_lines(x, r.lines.data, n, r.text.data);
	}
	free(r.text.data);
	free(r.lines.data);
	return err;
}
