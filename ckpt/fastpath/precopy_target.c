// SPDX-License-Identifier: GPL-2.0
/* Keeps the restore worker's pre-copied sockets in step with the source's lists; see precopy.h. */
#include <poll.h>
#include <string.h>

#include "ckpt/fastpath/precopy.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/bpf/network/socket_fence.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/fnv.h"

#define LIST_MAX     (256 << 20)
#define FEW_CHANGES  1024 /* so little work leaves the source no time for many further changes */
#define ADDRESS_SIZE offsetof(struct tcp_export_state, snd_una)

/* The last list and its sockets. */
static struct {
	void *data;
	struct fastpath_image list;
	struct precopy_socket *socket;
	size_t n;
	uint32_t *slot;	  /* a hash table with 2 * n slots, which hold an index plus 1 */
	int64_t began_ms; /* when the first list was awaited */
} copied;

/* ---- comparing the sockets with an image ---- */

static uint32_t *find_slot(const struct tcp_export_state *s)
{
	size_t at = fnv1a_bytes(FNV1A_START, s, ADDRESS_SIZE) % (2 * copied.n);

	while (copied.slot[at] && memcmp(&copied.list.connection[copied.slot[at] - 1].state, s, ADDRESS_SIZE))
		at = (at + 1) % (2 * copied.n);
	return &copied.slot[at];
}

/* Compares what connecting the socket again would not change. */
static bool is_reusable(const struct fastpath_image_tcp_connection *old, const struct fastpath_image *im,
			const struct fastpath_image_tcp_connection *c)
{
	return old->state.flags == c->state.flags && old->state.buffer_locks == c->state.buffer_locks &&
	       old->state.uid == c->state.uid && old->state.gid == c->state.gid &&
	       !memcmp(&copied.list.profile[old->profile], &im->profile[c->profile], sizeof(*im->profile));
}

/* The timestamp clock has been running on both nodes. */
static bool is_unchanged(struct tcp_export_state old, const struct tcp_export_state *s)
{
	old.timestamp = s->timestamp;
	return !memcmp(&old, s, sizeof(old));
}

static struct precopy_socket take_socket(const struct fastpath_image *im,
					 const struct fastpath_image_tcp_connection *c, bool is_recent)
{
	const uint32_t found = *find_slot(&c->state);
	const struct fastpath_image_tcp_connection *old = found ? &copied.list.connection[found - 1]
								: nullptr;
	struct precopy_socket s;

	if (!old || copied.socket[found - 1].state == PRECOPY_NONE || !is_reusable(old, im, c))
		return (struct precopy_socket){PRECOPY_NONE};
	s = copied.socket[found - 1];
	copied.socket[found - 1].state = PRECOPY_NONE;
	s.before = &old->state;
	if (!is_recent || !is_unchanged(old->state, &c->state))
		s.state = PRECOPY_CHANGED;
	return s;
}

/* A child process may still have the fd, so closing it is not enough. */
static void discard(struct precopy_socket *s)
{
	if (s->state == PRECOPY_NONE)
		return;
	fastpath_builder_disconnect(s->fd);
	close(s->fd);
	s->state = PRECOPY_NONE;
}

/* An ICMP error or sock_diag can reach a socket in spite of the fence. */
static void discard_broken(void)
{
	_free_ struct pollfd *p = must(calloc(copied.n + 1, sizeof(*p)));
	int broken;

	for (size_t i = 0; i < copied.n; i++)
		p[i].fd = copied.socket[i].state == PRECOPY_NONE ? -1 : copied.socket[i].fd;
	broken = poll(p, copied.n, 0);
	for (size_t i = 0; broken && i < copied.n; i++)
		if (broken < 0 || p[i].revents)
			discard(&copied.socket[i]);
}

struct precopy_socket *fastpath_precopy_take(const struct fastpath_image *im)
{
	const size_t n = fastpath_image_count_section_items(im, FASTPATH_CONNECTION);
	const bool is_recent = monotonic_ms() - copied.began_ms < PRECOPY_AGE_MAX_S * 1000;
	struct precopy_socket *taken = must(calloc(n + 1, sizeof(*taken)));

	if (!copied.n)
		return taken;
	discard_broken();
	for (size_t i = 0; i < n; i++)
		taken[i] = take_socket(im, &im->connection[i], is_recent);
	for (size_t i = 0; i < copied.n; i++)
		discard(&copied.socket[i]);
	return taken;
}

/* ---- applying a list ---- */

/*
 * Without SO_REUSEADDR, the socket would keep CRIU from binding the listener. Connection tracking sees a FIN before the
 * fence drops it, and a client on this node shares the entry.
 */
static bool can_leave_repair(const struct tcp_export_state *s)
{
	static __be32 remote[4]; /* the last peer that was not local */

	if (!(s->flags & TCP_EXPORT_REUSEADDR) ||
	    (memcmp(remote, s->remote, sizeof(remote)) && fastpath_builder_peer_may_be_local(s)))
		return false;
	memcpy(remote, s->remote, sizeof(remote));
	return true;
}

/* After a failure, the freeze tries again with a new socket. */
static void build(const struct precopy_receiver *r, struct fastpath_socket_builder *b,
		  struct precopy_socket *s, const struct fastpath_image_tcp_connection *c)
{
	int err = 0;

	if (s->state == PRECOPY_NONE) {
		s->fd = r->new_socket(c->state.flags & TCP_EXPORT_IPV6);
		if (s->fd < 0)
			return;
		err = socket_fence_add(r->fence, s->fd);
	}
	b->before = s->before;
	fastpath_builder_update_clock(b);
	err = err ?: r->connect(b, s->fd, c);
	s->state = r->may_leave_repair && can_leave_repair(&c->state) ? PRECOPY_COMPLETE : PRECOPY_IN_REPAIR;
	if (err || (s->state == PRECOPY_COMPLETE && tcp_repair_end(s->fd, true)))
		discard(s);
}

static void remember(void *data, const struct fastpath_image *list, struct precopy_socket *sockets, size_t n)
{
	free(copied.data);
	free(copied.socket);
	free(copied.slot);
	copied.data = data;
	copied.list = *list;
	copied.socket = sockets;
	copied.n = n;
	copied.slot = must(calloc(2 * n + 1, sizeof(*copied.slot)));
	for (uint32_t i = 0; i < n; i++)
		*find_slot(&list->connection[i].state) = i + 1;
}

/* Takes over `data`. Returns the number of connections that were new or had changed. */
static size_t apply_list(const struct precopy_receiver *r, void *data, struct fastpath_image *list)
{
	const size_t n = fastpath_raise_open_file_limit(list->header.count[FASTPATH_CONNECTION]);
	struct fastpath_socket_builder b;
	struct precopy_socket *sockets;
	size_t changes = 0;

	list->header.count[FASTPATH_CONNECTION] = n;
	sockets = fastpath_precopy_take(list);
	fastpath_builder_init(&b, list);
	b.is_precopy = true;
	for (size_t i = 0; i < n; i++) {
		if (sockets[i].state > PRECOPY_CHANGED)
			continue;
		build(r, &b, &sockets[i], &list->connection[i]);
		changes++;
	}
	remember(data, list, sockets, n);
	return changes;
}

/* ---- the stream ---- */

static bool receive(const struct precopy_receiver *r, void *to, size_t len)
{
	struct pollfd p[2] = {{.fd = r->stream, .events = POLLIN}, {.fd = r->until, .events = POLLIN}};
	size_t done = 0;
	ssize_t n;

	while (done < len && poll(p, 2, -1) > 0 && !p[1].revents &&
	       (n = read(r->stream, (char *)to + done, len - done)) > 0)
		done += (size_t)n;
	return done == len;
}

/* Returns the number of changes, which is 0 after an error. */
static size_t receive_list(const struct precopy_receiver *r)
{
	struct fastpath_image list = {0};
	uint64_t len;
	_free_ void *data = receive(r, &len, sizeof(len)) && len <= LIST_MAX ? must(malloc(len)) : nullptr;

	if (!data || !receive(r, data, len) || fastpath_image_parse(&list, data, len) ||
	    !fastpath_image_is_valid(&list))
		return 0;
	return apply_list(r, take_ptr(data), &list);
}

void fastpath_precopy_receive(const struct precopy_receiver *r)
{
	size_t previous = SIZE_MAX, changes;

	copied.began_ms = copied.began_ms ?: monotonic_ms();
	while ((changes = receive_list(r)) > FEW_CHANGES && changes < previous / 2 &&
	       send(r->stream, "", 1, MSG_NOSIGNAL) == 1)
		previous = changes;
}
