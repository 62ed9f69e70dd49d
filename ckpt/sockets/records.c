// SPDX-License-Identifier: GPL-2.0
/* Writes SOCKET_STATE_FILE, and finds the sockets that its records refer to. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "ckpt/sockets/state.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

/* ---- the application's sockets ---- */

static bool is_ordinary(const struct open_socket *is)
{
	if (socket_is_tcp(is) && is->state == TCP_CLOSE &&
	    is->port) /* it may be a connection that has ended */
		return false;
	return (socket_is_tcp(is) || socket_is_udp(is)) && !is->error && !(is->flags & ~OPEN_SOCKET_UNREAD);
}

/* Ordinary IP sockets are omitted, because there may be thousands and no record refers to them. */
void app_socket_set_add(void *sockets, const struct ckpt_process_fd *f)
{
	const struct open_socket *is = &f->socket;
	struct app_socket_set *s = sockets;

	if (!is->family || is_ordinary(is))
		return;
	s->sock = grow(s->sock, &s->size, s->n * sizeof(*f), sizeof(*f));
	s->sock[s->n++] = (struct ckpt_process_fd){.pid = f->pid, .fd = f->fd, .link = "", .socket = *is};
}

static int by_inode(const void *a, const void *b)
{
	const struct ckpt_process_fd *x = a, *y = b;

	return (x->socket.inode > y->socket.inode) - (x->socket.inode < y->socket.inode);
}

void app_socket_set_sort(struct app_socket_set *s)
{
	size_t n = 0;

	if (s->n)
		qsort(s->sock, s->n, sizeof(*s->sock), by_inode);
	for (size_t i = 0; i < s->n; i++)
		if (!n || by_inode(&s->sock[n - 1], &s->sock[i]))
			s->sock[n++] = s->sock[i];
	s->n = n;
}

const struct ckpt_process_fd *app_socket_set_find_by_inode(const struct app_socket_set *s, ino_t inode)
{
	const struct ckpt_process_fd key = {.socket.inode = inode};

	return s->n ? bsearch(&key, s->sock, s->n, sizeof(key), by_inode) : nullptr;
}

void app_socket_set_free(struct app_socket_set *s)
{
	free(s->sock);
	free(s->names);
	free(s->records);
}

/* ---- writing ---- */

static struct socket_ref ref_of(struct app_socket_set *s, const struct ckpt_process_fd *f)
{
	if (!f)
		return (struct socket_ref){0};
	if (s->pid != f->pid)
		s->inner = process_pid_in_own_namespace(s->pid = f->pid);
	return (struct socket_ref){s->inner, f->fd, (uint32_t)f->socket.inode};
}

static void put(struct app_socket_set *s, const void *data, size_t len)
{
	s->records = grow(s->records, &s->room, s->len, len);
	memcpy(s->records + s->len, data, len);
	s->len += len;
}

size_t socket_record_begin_from_header(struct app_socket_set *s, const struct socket_state_record *r)
{
	struct socket_state_record empty = *r;

	empty.len = 0;
	put(s, &empty, sizeof(empty));
	return s->len - sizeof(empty);
}

size_t socket_record_begin(struct app_socket_set *s, enum record_kind kind, const struct ckpt_process_fd *f,
			   const struct ckpt_process_fd *other)
{
	struct socket_state_record r = {.kind = kind, .error = f->socket.error};

	r.socket = ref_of(s, f);
	r.other = ref_of(s, other);
	return socket_record_begin_from_header(s, &r);
}

void socket_record_append(struct app_socket_set *s, size_t record, const void *data, size_t len)
{
	uint32_t all = (uint32_t)(s->len + len - record - sizeof(struct socket_state_record));

	put(s, data, len);
	memcpy(s->records + record + offsetof(struct socket_state_record, len), &all, sizeof(all));
}

int socket_records_write(const struct app_socket_set *s, const char *dir)
{
	char path[PATH_MAX];
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "%s/" SOCKET_STATE_FILE, dir);
	if (!s->len) {
		unlink(path);
		return 0;
	}
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
	return fd < 0 || write(fd, s->records, s->len) != (ssize_t)s->len ? -ENOSPC : 0;
}

/* ---- reading ---- */

int socket_records_for_each(const char *dir, record_fn *fn, void *arg)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" SOCKET_STATE_FILE, dir);
	return socket_records_read(AT_FDCWD, path, fn, arg);
}

static int by_inner(const void *a, const void *b)
{
	const struct pid_pair *x = a, *y = b;

	return (x->inner > y->inner) - (x->inner < y->inner);
}

struct ns_to_host_pid_map ns_pid_map_build(const pid_t *pids)
{
	struct ns_to_host_pid_map h = {0};
	size_t size = 0;

	for (; pids && *pids; pids++) {
		h.pair = grow(h.pair, &size, h.n * sizeof(*h.pair), sizeof(*h.pair));
		h.pair[h.n++] = (struct pid_pair){process_pid_in_own_namespace(*pids), *pids};
	}
	if (h.n)
		qsort(h.pair, h.n, sizeof(*h.pair), by_inner);
	return h;
}

pid_t ns_pid_map_find_host_pid(const struct ns_to_host_pid_map *h, pid_t inner)
{
	const struct pid_pair key = {inner, 0};
	const struct pid_pair *p = h->n && inner ? bsearch(&key, h->pair, h->n, sizeof(key), by_inner)
						 : nullptr;

	return p ? p->host : 0;
}

int socket_ref_dup_fd(const struct ns_to_host_pid_map *h, struct socket_ref ref)
{
	const struct ckpt_process_fd f = {.pid = ns_pid_map_find_host_pid(h, ref.pid), .fd = ref.fd};

	return f.pid ? fds_dup_from_process(&f) : -ESRCH;
}
