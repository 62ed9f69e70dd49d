// SPDX-License-Identifier: GPL-2.0
/*
 * Selects the connections of frozen processes that the fast path migrates, and writes their image. Every
 * connection begins as hidden, and any step can leave it to CRIU.
 */
#include "ckpt/fastpath/export.h"

#include <fcntl.h>
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "ckpt/fastpath/build.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/fastpath/lender.h"
#include "ckpt/proc/peers.h"
#include "ckpt/sockets/inet/inner.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/open_fds.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/grow.h"

/* The send queue is read in whole buffers, the first of which may begin with acknowledged data. */
#define SEND_QUEUE_READ (FASTPATH_QUEUE_MAX + (64 << 10))
/* Two segments on loopback exceed the initial window, but a sender limits each to half of the largest window. */
#define OPEN_WINDOW (32 << 10)
#define NO_PROFILE  UINT32_MAX
#define HEAP_PER_FD 1024
#define HEAP_MAX    (32 << 20)

void fastpath_prepare_export(const pid_t *pids)
{
	_free_ void *heap = nullptr;
	size_t size = 0;

	fastpath_load_bpf_iterator();
	for (; *pids; pids++)
		size += (size_t)open_fds_count(*pids) * HEAP_PER_FD;
	size = MIN(size, HEAP_MAX);
	mallopt(M_MMAP_MAX, 0);
	mallopt(M_TRIM_THRESHOLD, 2 * HEAP_MAX);
	heap = malloc(size + 1);
	if (heap) /* this only saves time */
		explicit_bzero(heap, size);
}

void *fastpath_export_buffer_append(struct fastpath_export_buffer *l, const void *data, size_t len)
{
	char *at;

	l->data = grow(l->data, &l->size, l->len, len ?: 1);
	at = (char *)l->data + l->len;
	l->len += len;
	return data ? memcpy(at, data, len) : at;
}

/* ---- finding the connections ---- */

static int by_pid(const void *a, const void *b)
{
	return nested_pid_inner(*(const pid_t *)a) - nested_pid_inner(*(const pid_t *)b);
}

static int list_processes(struct fastpath_export_state *x, const pid_t *pids)
{
	struct fastpath_export_buffer sorted = {0}, fds = {0};
	size_t n = 0;
	int err = 0;

	while (pids[n])
		n++;
	fastpath_export_buffer_append(&sorted, pids, n * sizeof(*pids));
	qsort(sorted.data, n, sizeof(*pids), by_pid);
	for (size_t i = 0; !err && i < n; i++)
		err = fastpath_export_list_process_fds(((pid_t *)sorted.data)[i], &fds);
	free(sorted.data);
	x->fd = fds.data;
	x->fds = fds.len / sizeof(*x->fd);
	return err;
}

/* An application with workers has no nested PID namespace, so both lists ascend. */
static void mark_workers(struct fastpath_export_state *x, const pid_t *workers)
{
	for (struct fastpath_export_fd_entry *f = x->fd; f < x->fd + x->fds; f++) {
		while (*workers && *workers < f->pid)
			workers++;
		f->is_of_worker = *workers == f->pid;
	}
}

/* Links the fds of each connection to the first one, using a hash table of inode numbers. */
static int join_shared(struct fastpath_export_state *x)
{
	size_t slots = 2 * x->fds + 1;
	_free_ struct fastpath_export_fd_entry **table =
		must(calloc(slots, sizeof(struct fastpath_export_fd_entry *)));

	for (struct fastpath_export_fd_entry *f = x->fd; f < x->fd + x->fds; f++) {
		size_t at = f->is.inode * 2654435761U % slots;

		if (f->is.kind != TCP_EXPORT_CONNECTION)
			continue;
		while (table[at] && table[at]->is.inode != f->is.inode)
			at = (at + 1) % slots;
		f->first = table[at] = table[at] ?: f;
		f->first->holders++;
	}
	return 0;
}

static struct inet_socket_table_entry ends_of(const struct tcp_export_state *s)
{
	struct inet_socket_table_entry e = {
		.protocol = IPPROTO_TCP, .lport = s->local_port, .rport = s->remote_port};

	memcpy(&e.laddr, s->local, sizeof(e.laddr));
	memcpy(&e.raddr, s->remote, sizeof(e.raddr));
	return e;
}

/* The caller frees `sock`. */
static struct inet_socket_table list_loopback_ends(const struct fastpath_export_state *x)
{
	struct inet_socket_table own = {0};

	for (size_t i = 0; i < x->fds; i++) {
		const struct inet_socket_table_entry e = ends_of(&x->fd[i].is.state);

		if (!e.rport || !inet_address_is_loopback(&e.laddr))
			continue;
		own.sock = grow(own.sock, &own.size, own.n * sizeof(e), sizeof(e));
		own.sock[own.n++] = e;
	}
	socket_table_sort(&own);
	return own;
}

/*
 * Marks the loopback connections whose other end cannot belong to the application. That end may have an fd, wait in
 * the queue of a listener, or be in an unread message.
 */
static void mark_relayed(struct fastpath_export_state *x)
{
	_free_ bool *may_listen = must(calloc(UINT16_MAX + 1, sizeof(*may_listen)));
	struct inet_socket_table own;

	for (const struct fastpath_export_fd_entry *f = x->fd; f < x->fd + x->fds; f++) {
		if (f->is.kind == TCP_EXPORT_MESSAGES)
			return;
		if (!f->is.state.remote_port)
			may_listen[f->is.state.local_port] = true;
	}
	own = list_loopback_ends(x);
	for (struct fastpath_export_fd_entry *f = x->fd; f < x->fd + x->fds; f++) {
		const struct inet_socket_table_entry e = ends_of(&f->is.state);

		f->is_relayed = fastpath_is_loopback(&f->is.state) && !may_listen[e.rport] &&
				!socket_table_find_other_end(&own, &e);
	}
	free(own.sock);
}

/* Both ends of such a connection may belong to the application, and netd does not hold its packets. */
static bool is_local(const struct tcp_export_state *s)
{
	return fastpath_address_is_loopback(s->local) || fastpath_address_is_loopback(s->remote) ||
	       memcmp(s->local, s->remote, sizeof(s->local)) == 0;
}

/* The peer of such a connection needs a window update after the restore; see sockets/inet/windows.c. */
static bool is_window_closed(const struct tcp_export_state *s)
{
	return s->unread &&
	       (int32_t)(s->rcv_wup + s->rcv_wnd - s->copied_seq - s->unread) < MIN(2 * s->mss, OPEN_WINDOW);
}

static bool has_simple_queues(const struct tcp_export_state *s)
{
	return !is_window_closed(s) && s->unread <= FASTPATH_QUEUE_MAX && s->unacked <= FASTPATH_QUEUE_MAX;
}

bool fastpath_export_is_simple(const struct tcp_export_state *s)
{
	return !is_local(s) && has_simple_queues(s);
}

static void select_connections(struct fastpath_export_state *x, bool connected)
{
	/* The restore worker holds all sockets at once. It probably has the same limit as this worker. */
	size_t room = fastpath_raise_open_file_limit(x->fds);

	for (size_t i = 0; i < x->fds; i++) {
		struct fastpath_export_fd_entry *f = &x->fd[i];
		struct tcp_export_state *s = &f->is.state;

		if (!connected)
			s->unread = s->unacked = 0;
		/* A further reference may be an SCM_RIGHTS message, in which CRIU would find the socket. */
		if (f->first == f && room)
			f->hidden = f->holders == f->is.references &&
				    (s->flags & TCP_EXPORT_RESET ||
				     ((f->is_relayed || !is_local(s)) && has_simple_queues(s)));
		room -= f->hidden;
		/* During a restore, CRIU places its own fds above the highest one that it knows. */
		if (f->first && !f->is_of_worker && (i + 1 == x->fds || f[1].pid != f->pid))
			f->first->hidden = false;
	}
}

/* ---- options and queues ---- */

struct known_options {
	size_t n;
	struct {
		uint64_t hash;
		uint32_t profile;
	} list[FASTPATH_PROFILES];
};

static uint32_t read_profile(struct fastpath_export_state *x, const struct fastpath_export_fd_entry *f,
			     struct pidfd_cache *l)
{
	_close_ int fd = pidfd_cache_dup_process_fd(l, f->pid, f->is.fd);
	struct fastpath_sockopt_set p;

	if (fd < 0 ||
	    !fastpath_export_read_sockopts_if_supported(fd, f->is.state.flags & TCP_EXPORT_IPV6, &p))
		return NO_PROFILE;
	fastpath_export_buffer_append(&x->profiles, &p, sizeof(p));
	return (uint32_t)(x->profiles.len / sizeof(p) - 1);
}

static uint32_t find_profile(struct fastpath_export_state *x, struct known_options *known,
			     const struct fastpath_export_fd_entry *f, struct pidfd_cache *l)
{
	size_t i = 0;

	while (i < known->n && known->list[i].hash != f->is.options)
		i++;
	if (i == FASTPATH_PROFILES)
		return NO_PROFILE;
	if (i == known->n) {
		known->list[known->n++].hash = f->is.options;
		known->list[i].profile = read_profile(x, f, l);
	}
	return known->list[i].profile;
}

static bool peek_unacked(int fd, const struct tcp_export_state *s, char *to)
{
	static char queue[SEND_QUEUE_READ];
	ssize_t n = -1;

	if (tcp_repair_begin(fd) < 0)
		return false;
	if (tcp_repair_select_queue(fd, TCP_SEND_QUEUE) == 0)
		n = recv(fd, queue, sizeof(queue), MSG_PEEK | MSG_DONTWAIT);
	tcp_repair_end(fd, s->flags & TCP_EXPORT_REUSEADDR);
	if (n < (ssize_t)s->unacked || n == sizeof(queue))
		return false;
	memcpy(to, queue + n - s->unacked, s->unacked);
	return true;
}

static bool peek_queues(struct fastpath_export_state *x, struct fastpath_export_fd_entry *f,
			struct pidfd_cache *l)
{
	const struct tcp_export_state *s = &f->is.state;
	_close_ int fd = -1;
	char *to;

	f->queues = x->bytes.len;
	if (!s->unread && !s->unacked)
		return true;
	fd = pidfd_cache_dup_process_fd(l, f->pid, f->is.fd);
	to = fastpath_export_buffer_append(&x->bytes, nullptr, s->unread + s->unacked);
	if (fd >= 0 && (!s->unread || recv(fd, to, s->unread, MSG_PEEK | MSG_DONTWAIT) == s->unread) &&
	    (!s->unacked || peek_unacked(fd, s, to + s->unread)))
		return true;
	x->bytes.len = f->queues;
	return false;
}

static void read_sockets(struct fastpath_export_state *x)
{
	struct known_options known = {0};
	LENDER(l);

	for (struct fastpath_export_fd_entry *f = x->fd; f < x->fd + x->fds; f++) {
		if (!f->hidden)
			continue;
		f->profile = find_profile(x, &known, f, &l);
		f->hidden = f->profile != NO_PROFILE && peek_queues(x, f, &l);
	}
}

bool fastpath_can_hide_fds_from_criu(pid_t pid, const int *fds, size_t n)
{
	static struct known_options known;
	static struct fastpath_export_state profiles;
	struct fastpath_export_buffer all = {0};
	size_t found = 0;
	LENDER(l);

	fastpath_export_list_process_fds(pid, &all);
	for (size_t i = 0; found < n && i < all.len / sizeof(struct fastpath_export_fd_entry); i++) {
		const struct fastpath_export_fd_entry *f = (struct fastpath_export_fd_entry *)all.data + i;

		found += f->is.fd == fds[found] && f->is.kind == TCP_EXPORT_CONNECTION &&
			 fastpath_export_is_simple(&f->is.state) &&
			 find_profile(&profiles, &known, f, &l) != NO_PROFILE;
	}
	free(all.data);
	return found == n;
}

/* ---- the image ---- */

static void put_fd(struct fastpath_export_fd_entry *f, struct fastpath_export_buffer *fds,
		   struct fastpath_export_buffer *connections)
{
	struct fastpath_image_fd out = {nested_pid_inner(f->pid), f->is.fd, FASTPATH_VISIBLE, f->is.cloexec,
					f->is_of_worker};

	if (f->hidden) {
		struct fastpath_image_tcp_connection c = {f->is.state, f->profile,
							  (uint32_t)(fds->len / sizeof(out)), f->queues};

		f->index = (uint32_t)(connections->len / sizeof(c));
		fastpath_export_buffer_append(connections, &c, sizeof(c));
	}
	if (fastpath_is_fd_hidden_from_criu(f))
		out.connection = f->first->index;
	fastpath_export_buffer_append(fds, &out, sizeof(out));
}

/* Omits the processes that have no hidden fd. */
static void put_processes(struct fastpath_export_state *x, struct fastpath_export_buffer *fds,
			  struct fastpath_export_buffer *connections)
{
	for (size_t from = 0, to; from < x->fds; from = to) {
		bool any = false;

		for (to = from; to < x->fds && x->fd[to].pid == x->fd[from].pid; to++)
			any |= fastpath_is_fd_hidden_from_criu(&x->fd[to]);
		for (size_t i = from; any && i < to; i++)
			put_fd(&x->fd[i], fds, connections);
	}
}

/* Returns the number of ports, or 0 if there are too many or a message may hold further sockets. */
static size_t list_visible_ports(const struct fastpath_export_state *x, uint16_t ports[FASTPATH_PORTS_MAX])
{
	size_t n = 0;

	for (const struct fastpath_export_fd_entry *f = x->fd; f < x->fd + x->fds; f++) {
		uint16_t port = ntohs(f->is.state.remote_port); /* 0 for listeners and for other files */
		size_t i = 0;

		if (fastpath_is_fd_hidden_from_criu(f) || f->is_of_worker)
			continue;
		while (i < n && ports[i] != port)
			i++;
		if (f->is.kind == TCP_EXPORT_MESSAGES || i == FASTPATH_PORTS_MAX)
			return 0;
		ports[i] = port;
		n += i == n;
	}
	return n;
}

/* Without the file, the dump only takes longer. */
static void write_ports(const struct fastpath_export_state *x, const char *dir)
{
	uint16_t ports[FASTPATH_PORTS_MAX];
	size_t size = list_visible_ports(x, ports) * sizeof(*ports);
	char path[PATH_MAX];
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "%s/" FASTPATH_PORTS, dir);
	if (size)
		fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd >= 0 && write(fd, ports, size) != (ssize_t)size)
		unlink(path);
}

static int write_image(struct fastpath_export_state *x, int64_t exported_ms, const char *dir)
{
	struct fastpath_image im = {.header.exported_ms = exported_ms,
				    .profile = x->profiles.data,
				    .entry = x->entries.data,
				    .epoll = x->epolls.data,
				    .byte = x->bytes.data};
	struct fastpath_export_buffer fds = {0}, connections = {0};
	uint64_t *count = im.header.count;
	int err;

	put_processes(x, &fds, &connections);
	memcpy(im.header.magic, FASTPATH_MAGIC, sizeof(im.header.magic));
	im.connection = connections.data;
	im.fd = fds.data;
	count[FASTPATH_PROFILE] = x->profiles.len / sizeof(*im.profile);
	count[FASTPATH_CONNECTION] = connections.len / sizeof(*im.connection);
	count[FASTPATH_FD] = fds.len / sizeof(*im.fd);
	count[FASTPATH_ENTRY] = x->entries.len / sizeof(*im.entry);
	count[FASTPATH_EPOLL] = x->epolls.len / sizeof(*im.epoll);
	count[FASTPATH_BYTE] = x->bytes.len;
	err = connections.len ? fastpath_image_write(&im, dir) : 0;
	if (connections.len)
		write_ports(x, dir);
	free(fds.data);
	free(connections.data);
	return err;
}

static void export_free(struct fastpath_export_state *x)
{
	free(x->fd);
	free(x->profiles.data);
	free(x->entries.data);
	free(x->epolls.data);
	free(x->bytes.data);
}

static int finish_export(int err, const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX])
{
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot write the TCP connections to the image directory: %s",
			 strerror(-err));
	else
		fastpath_skip_exported_fds_in_scans(pids, dir);
	return err;
}

int fastpath_export_sockets(const pid_t *pids, const pid_t *workers, const char *dir,
			    enum fastpath_scope scope, char error[CKPT_ERROR_MAX])
{
	int64_t exported_ms = realtime_ms();
	_cleanup_(export_free) struct fastpath_export_state x = {0};
	int err = 0;

	/* If the processes cannot be examined, CRIU migrates all connections. */
	if (list_processes(&x, pids) == 0 && x.fds && join_shared(&x) == 0) {
		mark_workers(&x, workers);
		if (scope == FASTPATH_REMOTE_AND_RELAYED)
			mark_relayed(&x);
		select_connections(&x, scope != FASTPATH_FOR_MODULE);
		read_sockets(&x);
		if (fastpath_export_epoll_entries(&x) == 0)
			err = write_image(&x, exported_ms, dir);
	}
	return finish_export(err, pids, dir, error);
}

/* ---- a round of a shadow ---- */

/* Only loopback connections can be inner ones, because no other source port follows a takeover. */
static bool divide_connections(struct fastpath_export_state *x, struct inode_set *inner)
{
	const struct inet_socket_table own = list_loopback_ends(x);
	bool has_unsent = false;

	for (size_t i = 0; i < x->fds; i++) {
		struct tcp_export *is = &x->fd[i].is;
		const struct inet_socket_table_entry e = ends_of(&is->state);

		if (inet_address_is_loopback(&e.laddr) && socket_table_find_other_end(&own, &e)) {
			inode_set_add(inner, is->inode);
			has_unsent |= is->has_unsent;
			is->kind = TCP_EXPORT_OTHER_TCP;
		} else if (is->kind == TCP_EXPORT_CONNECTION || is->kind == TCP_EXPORT_UNUSUAL) {
			is->kind = TCP_EXPORT_CONNECTION;
			is->state.flags |= TCP_EXPORT_RESET;
		}
	}
	free(own.sock);
	return has_unsent;
}

int fastpath_export_outer(const pid_t *pids, const pid_t *workers, const char *dir, struct inode_set *inner,
			  char error[CKPT_ERROR_MAX])
{
	static const struct fastpath_sockopt_set no_options;
	_cleanup_(export_free) struct fastpath_export_state x = {0};
	int err = list_processes(&x, pids);
	const bool has_unsent = divide_connections(&x, inner);

	if (!err && x.fds && !(err = join_shared(&x))) {
		mark_workers(&x, workers);
		select_connections(&x, false);
		fastpath_export_buffer_append(&x.profiles, &no_options, sizeof(no_options));
		err = fastpath_export_epoll_entries(&x) ?: write_image(&x, 0, dir);
	}
	return finish_export(err, pids, dir, error) ?: has_unsent;
}
