// SPDX-License-Identifier: GPL-2.0
/*
 * Decides how the unread datagrams of a socket migrate that ssi-streams keeps on this node, and keeps the senders of those that
 * the application has sent itself. ssi-streams delivers datagrams through a proxy with the sender's name, but the
 * application's own sender already has that name.
 */
#include "ckpt/sockets/state.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

/* ---- source ---- */

static struct queue {
	uint32_t inode;
	int fd;
	bool own, foreign; /* the kinds of named senders */
	bool has_empty;	   /* CRIU takes a datagram of length 0 for the end of the queue */
	bool stays;	   /* ssi-streams relays the datagrams */
	size_t drain;	   /* the number of datagrams that migrate in the images instead */
} *queues;
static size_t n_queues, queues_size;

void unix_relayed_dgram_record_sender_kinds(const struct ckpt_process_fd *f, bool own, bool foreign)
{
	queues = grow(queues, &queues_size, n_queues * sizeof(*queues), sizeof(*queues));
	queues[n_queues++] = (struct queue){.inode = (uint32_t)f->socket.inode,
					    .fd = fds_dup_from_process(f),
					    .own = own,
					    .foreign = foreign,
					    .has_empty = f->socket.flags & OPEN_SOCKET_EMPTY};
}

bool socket_state_mark_datagrams_for_restore(uint32_t inode, size_t n)
{
	for (size_t i = 0; i < n_queues; i++) {
		struct queue *q = &queues[i];

		if (q->inode != inode)
			continue;
		q->stays = q->foreign || q->fd < 0;
		q->drain = q->stays ? 0 : n;
		return !q->stays;
	}
	return false;
}

const char *socket_state_datagram_loss(void)
{
	for (const struct queue *q = queues; q < queues + n_queues; q++) {
		if (q->has_empty && !q->stays)
			return "an unread UNIX datagram of length 0 and those after it would be lost";
		if (q->stays ? q->own : q->foreign)
			return "some unread datagrams of a UNIX socket would lose their sender's address";
	}
	return nullptr;
}

void unix_relayed_dgram_release_sockets(bool drain)
{
	while (n_queues) {
		struct queue *q = &queues[--n_queues];

		while (drain && q->drain--)
			recv(q->fd, nullptr, 0, MSG_DONTWAIT);
		close_fd(&q->fd);
	}
}

/* ---- target ---- */

struct rewriting {
	struct app_socket_set to;
	uint32_t inode;
	struct iovec *next, *end; /* the datagrams, in the order of the socket's records */
	struct ucred *sender;	  /* of `next` */
};

static int rewrite_record(void *rewriting, const struct socket_state_record *r, const uint8_t *data)
{
	struct rewriting *w = rewriting;

	if (r->kind != RECORD_UNIX_SENDER || r->socket.inode != w->inode) {
		socket_record_append(&w->to, socket_record_begin_from_header(&w->to, r), data, r->len);
	} else if (w->next < w->end) {
		if (unix_datagram_add_resend_record(&w->to, r, data, *w->next))
			w->next->iov_base = nullptr;
		unix_datagram_read_credentials(r, data, w->sender++);
		w->next++;
	}
	return 0;
}

int socket_state_defer_self_sent_datagrams(const char *dir, uint32_t inode, struct iovec *datagrams,
					   struct ucred *senders, size_t n)
{
	struct rewriting w = {.inode = inode, .next = datagrams, .end = datagrams + n, .sender = senders};
	int err = socket_records_for_each(dir, rewrite_record, &w) ?: socket_records_write(&w.to, dir);

	app_socket_set_free(&w.to);
	return err;
}
