// SPDX-License-Identifier: GPL-2.0
/* Lists the connections of running processes, and sends the lists; see precopy.h. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "ckpt/fastpath/export.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/fastpath/lender.h"
#include "ckpt/fastpath/precopy.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/system/write_all.h"
#include "userland/lib/util/vector.h"

#define LIMIT_S	       5  /* for each transfer, and for the start of the last list */
#define CONNECT_US     30 /* the target needs about this long for a socket */
#define OBSERVE_MAX_US 500000

struct holder {
	uint64_t inode;
	pid_t pid;
	int fd;
};

struct listing {
	pid_t pid; /* the process that is being listed */
	VECTOR(struct holder) holders;
	bool listens[UINT16_MAX + 1];
	uint32_t profiles;
	uint64_t hash[FASTPATH_PROFILES];
	struct fastpath_sockopt_set profile[FASTPATH_PROFILES];
	VECTOR(struct fastpath_image_tcp_connection) connections;
	VECTOR(struct fastpath_image_fd) fds;
};

static void add_holder(void *arg, const struct open_socket *s)
{
	struct listing *l = arg;

	if (s->protocol != IPPROTO_TCP)
		return;
	l->listens[s->port] |= s->state == TCP_LISTEN;
	vector_push(l->holders, (struct holder){s->inode, l->pid, s->fd});
}

static bool read_profile(const struct holder *h, struct fastpath_sockopt_set *p)
{
	LENDER(lender);
	_close_ int fd = pidfd_cache_dup_process_fd(&lender, h->pid, h->fd);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0 || st.st_ino != h->inode)
		return false;
	fastpath_export_read_sockopts(fd, p);
	return true;
}

/* Returns l->profiles if the options are unknown. */
static uint32_t find_profile(struct listing *l, const struct holder *h, uint64_t hash)
{
	uint32_t i = 0;

	while (i < l->profiles && l->hash[i] != hash)
		i++;
	if (i == l->profiles && i < FASTPATH_PROFILES && read_profile(h, &l->profile[i]))
		l->hash[l->profiles++] = hash;
	return i;
}

static int option_value(const struct fastpath_sockopt_set *p, int level, int name)
{
	int value = 0;

	for (const struct fastpath_sockopt *o = p->option; o < p->option + FASTPATH_OPTIONS; o++)
		if (o->level == level && o->name == name)
			memcpy(&value, o->value, sizeof(value));
	return value;
}

static bool probes_soon(const struct fastpath_sockopt_set *p)
{
	return option_value(p, SOL_SOCKET, SO_KEEPALIVE) &&
	       option_value(p, SOL_TCP, TCP_KEEPIDLE) < PRECOPY_KEEPIDLE_MIN_S;
}

/* Outgoing connections are omitted. If the target shares their source port, its netd would steer them to itself. */
static void add_connection(struct listing *l, const struct tcp_export *is)
{
	const struct holder *h = bsearch(&is->inode, l->holders.at, l->holders.n, sizeof(*h), compare_inodes);
	struct fastpath_image_tcp_connection c = {is->state, .first = (uint32_t)l->fds.n};

	if (!h || is->kind != TCP_EXPORT_CONNECTION || !l->listens[c.state.local_port] ||
	    !fastpath_export_is_simple(&c.state))
		return;
	c.profile = find_profile(l, h, is->options);
	if (c.profile == l->profiles || probes_soon(&l->profile[c.profile]))
		return;
	/* The queued data will probably have been read and acknowledged. */
	c.state.snd_una += c.state.unacked;
	c.state.copied_seq += c.state.unread;
	c.state.unacked = c.state.unread = 0;
	vector_push(l->connections, c);
	/* A valid image has an fd for each connection, but the target does not use it. */
	vector_push(l->fds,
		    (struct fastpath_image_fd){.pid = 1, .fd = (int32_t)c.first, .connection = c.first});
}

/* The lists may be incomplete, so errors do not matter. */
static void list_connections(struct listing *l, const pid_t *pids)
{
	struct fastpath_export_buffer all = {0};

	l->holders.n = l->connections.n = l->fds.n = 0;
	for (; (l->pid = *pids); pids++)
		open_sockets_each(l->pid, add_holder, l);
	if (!l->holders.n)
		return;
	qsort(l->holders.at, l->holders.n, sizeof(*l->holders.at), compare_inodes);
	fastpath_export_list_node_sockets(&all);
	for (size_t i = 0; i < all.len / sizeof(struct fastpath_export_fd_entry); i++)
		add_connection(l, &((struct fastpath_export_fd_entry *)all.data)[i].is);
	free(all.data);
}

/* Compares the addresses and sequence numbers. */
static int compare_positions(const void *a, const void *b)
{
	return memcmp(a, b, offsetof(struct fastpath_image_tcp_connection, state.snd_wl1));
}

/*
 * Lists the connections twice. If most of them change in the time that the target needs to connect them, the freeze
 * would repeat that work, and the pre-copy would only take CPU time from a busy server.
 */
static bool are_mostly_idle(struct listing *l, const pid_t *pids)
{
	_free_ struct fastpath_image_tcp_connection *first = nullptr;
	size_t n, idle = 0;

	list_connections(l, pids);
	n = l->connections.n;
	if (!n)
		return false;
	first = memcpy(must(calloc(n, sizeof(*first))), l->connections.at, n * sizeof(*first));
	qsort(first, n, sizeof(*first), compare_positions);
	usleep((useconds_t)MIN(n * CONNECT_US, OBSERVE_MAX_US));
	list_connections(l, pids);
	vector_each(c, l->connections)
		idle += bsearch(c, first, n, sizeof(*first), compare_positions) != nullptr;
	return idle > l->connections.n / 2;
}

static int send_list(const struct listing *l, int stream, uint64_t *sent)
{
	struct fastpath_image_header header = {.exported_ms = realtime_ms()};
	struct fastpath_export_buffer image = {0};
	uint64_t len;
	int err;

	if (!l->connections.n)
		return -ENOENT;
	memcpy(header.magic, FASTPATH_MAGIC, sizeof(header.magic));
	header.count[FASTPATH_PROFILE] = l->profiles;
	header.count[FASTPATH_CONNECTION] = header.count[FASTPATH_FD] = l->connections.n;
	fastpath_export_buffer_append(&image, &header, sizeof(header));
	fastpath_export_buffer_append(&image, l->profile, l->profiles * sizeof(*l->profile));
	fastpath_export_buffer_append(&image, l->connections.at,
				      l->connections.n * sizeof(*l->connections.at));
	fastpath_export_buffer_append(&image, l->fds.at, l->fds.n * sizeof(*l->fds.at));
	len = image.len;
	err = send_all(stream, &len, sizeof(len), 0) ?: send_all(stream, image.data, len, 0);
	*sent += err ? 0 : len;
	free(image.data);
	return err;
}

uint64_t fastpath_precopy_send(const pid_t *pids, int stream)
{
	const struct timeval limit = {.tv_sec = LIMIT_S};
	_free_ struct listing *l = must(calloc(1, sizeof(*l)));
	uint64_t sent = 0;
	int64_t end_ms;
	char again;

	if (!pids || !open_sockets_prepare() || fastpath_load_bpf_iterator())
		return 0;
	setsockopt(stream, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
	setsockopt(stream, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
	end_ms = monotonic_ms() + LIMIT_S * 1000;
	if (are_mostly_idle(l, pids))
		while (!send_list(l, stream, &sent) && !read_exactly(stream, &again, 1) &&
		       monotonic_ms() < end_ms)
			list_connections(l, pids);
	vector_free(l->holders);
	vector_free(l->connections);
	vector_free(l->fds);
	return sent;
}
