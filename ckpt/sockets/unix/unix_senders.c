// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates the sender addresses and credentials of unread UNIX messages. CRIU restores the data and the
 * passed file descriptors, but sends them itself, through any socket. Before the processes resume, each
 * message is therefore received and sent again through its original socket, with its original credentials.
 */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>

#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/kernel/net/unix_peer.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define RIGHTS_MAX  253 /* the kernel's SCM_MAX_FD */
#define CONTROL_MAX 2048
#define MESSAGE_MAX (8 << 20) /* more than the kernel can allocate for a datagram */
#define START_MAX   64
#define EMPTY_MAX   65536 /* bounds the search for the next message that is not empty */

/* The data of a RECORD_UNIX_SENDER. Empty messages have no record, because only CRIU's peek sees them. */
struct sent {
	uint32_t len;
	uint32_t has_creds;
	struct ucred creds;	  /* the PID is 0 unless the sender is one of the application's processes */
	uint8_t start[START_MAX]; /* identifies a datagram */
};

bool unix_socket_has_passcred(int fd)
{
	return sockopt_get(fd, SOL_SOCKET, SO_PASSCRED) > 0 || sockopt_get(fd, SOL_SOCKET, SO_PASSPIDFD) > 0;
}

static bool is_connected(int fd)
{
	struct sockaddr_un peer;
	socklen_t len = sizeof(peer);

	return getpeername(fd, (struct sockaddr *)&peer, &len) == 0;
}

static const struct ckpt_process_fd *own_peer(const struct app_socket_set *s, const struct ckpt_process_fd *f)
{
	ino_t peer;

	return unix_peer(f->socket.inode, &peer) == 0 ? app_socket_set_find_by_inode(s, peer) : nullptr;
}

static bool has_address(int fd)
{
	struct sockaddr_un own;
	socklen_t len = sizeof(own);

	return getsockname(fd, (struct sockaddr *)&own, &len) == 0 && len > sizeof(own.sun_family);
}

bool unix_messages_can_be_resent(const struct app_socket_set *s, const struct ckpt_process_fd *f, int fd)
{
	struct pollfd p = {.fd = fd, .events = POLLRDHUP};

	if (poll(&p, 1, 0) == 1 && p.revents & POLLRDHUP)
		return false;
	return is_connected(fd) ? own_peer(s, f) != nullptr : has_address(fd);
}

bool unix_socket_is_relayed(const struct app_socket_set *s, const struct ckpt_process_fd *f, int fd)
{
	return s->relayed && (!is_connected(fd) || !own_peer(s, f));
}

/* ---- dump ---- */

static int by_name(const void *a, const void *b)
{
	const struct unix_socket_bound_name *x = a, *y = b;

	return memcmp(&x->un, &y->un, sizeof(x->un)) ?: (int)x->len - (int)y->len;
}

static void list_names(struct app_socket_set *s)
{
	for (const struct ckpt_process_fd *f = s->sock; f < s->sock + s->n; f++) {
		_close_ int fd = f->socket.family == AF_UNIX && f->socket.type == SOCK_DGRAM
					 ? fds_dup_from_process(f)
					 : -1;
		struct unix_socket_bound_name n = {.len = sizeof(n.un), .sock = f};

		if (fd < 0 || getsockname(fd, (struct sockaddr *)&n.un, &n.len) < 0)
			continue;
		s->names = grow(s->names, &s->names_size, s->n_names * sizeof(n), sizeof(n));
		s->names[s->n_names++] = n;
	}
	if (s->n_names)
		qsort(s->names, s->n_names, sizeof(*s->names), by_name);
}

static const struct ckpt_process_fd *find_sender(const struct app_socket_set *s,
						 const struct unix_socket_bound_name *from)
{
	const struct unix_socket_bound_name *n;

	if (from->len <= sizeof(from->un.sun_family) || !s->n_names)
		return nullptr;
	n = bsearch(from, s->names, s->n_names, sizeof(*from), by_name);
	return n ? n->sock : nullptr;
}

/* Returns the PID in the application's namespace, or 0 for a process in ours. */
static pid_t inner_sender(pid_t pid)
{
	pid_t inner = pid ? process_pid_in_own_namespace(pid) : 0;

	return inner == pid ? 0 : inner;
}

struct message {
	struct iovec data;
	struct unix_socket_bound_name from;
	struct ucred creds;
	int rights[RIGHTS_MAX];
	size_t n_rights;
};

static void close_rights(struct message *m)
{
	while (m->n_rights)
		close(m->rights[--m->n_rights]);
}

/* Receives into m->data and shortens it. Call close_rights() afterwards. */
static int receive(int fd, struct message *m, int flags)
{
	char control[CONTROL_MAX] __attribute__((aligned(8)));
	struct msghdr h = {.msg_name = &m->from.un,
			   .msg_namelen = sizeof(m->from.un),
			   .msg_iov = &m->data,
			   .msg_iovlen = 1,
			   .msg_control = control,
			   .msg_controllen = sizeof(control)};
	ssize_t n = recvmsg(fd, &h, flags | MSG_DONTWAIT | MSG_CMSG_CLOEXEC);

	if (n < 0)
		return -errno;
	m->data.iov_len = (size_t)n;
	m->from.len = h.msg_namelen;
	for (struct cmsghdr *c = CMSG_FIRSTHDR(&h); c; c = CMSG_NXTHDR(&h, c)) {
		size_t len = c->cmsg_len - CMSG_LEN(0);

		if (c->cmsg_type == SCM_CREDENTIALS && len == sizeof(m->creds))
			memcpy(&m->creds, CMSG_DATA(c), len);
		else if (c->cmsg_type == SCM_PIDFD && len == sizeof(int))
			close_fd((int *)CMSG_DATA(c));
		else if (c->cmsg_type == SCM_RIGHTS && len <= sizeof(m->rights))
			memcpy(m->rights, CMSG_DATA(c), (m->n_rights = len / sizeof(int)) * sizeof(int));
	}
	return 0;
}

static size_t start_len(size_t len)
{
	return len < START_MAX ? len : START_MAX;
}

static void save_messages(struct app_socket_set *s, const struct ckpt_process_fd *f, int fd,
			  struct iovec *iov, bool creds)
{
	const struct ckpt_process_fd *peer = is_connected(fd) ? own_peer(s, f) : nullptr;
	bool own = false, foreign = false; /* the kinds of named senders */

	if (!peer && !s->names)
		list_names(s);
	for (;;) {
		struct message m = {.data = *iov};
		struct sent sent = {.has_creds = creds};
		int err = receive(fd, &m, MSG_PEEK);
		const struct ckpt_process_fd *sender;

		close_rights(&m);
		if (err)
			break;
		sender = peer ?: find_sender(s, &m.from);
		own |= sender != nullptr;
		foreign |= !sender && m.from.len > sizeof(m.from.un.sun_family);
		sent.len = (uint32_t)m.data.iov_len;
		sent.creds = (struct ucred){inner_sender(m.creds.pid), m.creds.uid, m.creds.gid};
		memcpy(sent.start, iov->iov_base, start_len(sent.len));
		if (sent.len)
			socket_record_append(s, socket_record_begin(s, RECORD_UNIX_SENDER, f, sender), &sent,
					     sizeof(sent));
	}
	if (!peer && s->relayed)
		unix_relayed_dgram_record_sender_kinds(f, own, foreign);
}

int unix_message_senders_save(struct app_socket_set *s, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);
	bool creds = unix_socket_has_passcred(fd);
	int offset, passes, bytes = 0;
	_free_ void *buffer = nullptr;

	if (fd < 0)
		return fd;
	if ((!creds && (f->socket.type != SOCK_DGRAM || is_connected(fd))) ||
	    !unix_messages_can_be_resent(s, f, fd))
		return 0;
	ioctl(fd, FIONREAD, &bytes); /* for datagrams, only the first one */
	bytes += MESSAGE_MAX;
	buffer = must(malloc((size_t)bytes));
	offset = sockopt_get(fd, SOL_SOCKET, SO_PEEK_OFF);
	passes = sockopt_get(fd, SOL_SOCKET, SO_PASSCRED);
	sockopt_set(fd, SOL_SOCKET, SO_PEEK_OFF, 0);
	sockopt_set(fd, SOL_SOCKET, SO_PASSCRED, creds);
	save_messages(s, f, fd, &(struct iovec){buffer, (size_t)bytes}, creds);
	sockopt_set(fd, SOL_SOCKET, SO_PASSCRED, passes);
	sockopt_set(fd, SOL_SOCKET, SO_PEEK_OFF, offset);
	return 0;
}

/* ---- restore ---- */

static void add_control(struct msghdr *h, int type, const void *data, size_t len)
{
	struct cmsghdr *c = (void *)((char *)h->msg_control + h->msg_controllen);

	*c = (struct cmsghdr){.cmsg_len = CMSG_LEN(len), .cmsg_level = SOL_SOCKET, .cmsg_type = type};
	memcpy(CMSG_DATA(c), data, len);
	h->msg_controllen += CMSG_SPACE(len);
}

/* Appends the message to the queue of `fd`. */
static int send_to(int fd, int sender, struct message *m, const struct ucred *creds)
{
	char control[CONTROL_MAX] __attribute__((aligned(8))) = {0};
	struct msghdr h = {.msg_iov = &m->data, .msg_iovlen = 1, .msg_control = control};
	struct unix_socket_connect_address to = unix_socket_get_connect_address(fd);
	ssize_t n;

	if (sockopt_get(fd, SOL_SOCKET, SO_TYPE) == SOCK_DGRAM && to.len > sizeof(to.un.sun_family)) {
		h.msg_name = &to.un;
		h.msg_namelen = to.len;
	}
	if (creds)
		add_control(&h, SCM_CREDENTIALS, creds, sizeof(*creds));
	if (m->n_rights)
		add_control(&h, SCM_RIGHTS, m->rights, m->n_rights * sizeof(int));
	n = sendmsg(sender, &h, MSG_DONTWAIT | MSG_NOSIGNAL);
	close_fd(&to.file);
	return n == (ssize_t)m->data.iov_len ? 0 : -ENOBUFS;
}

/* Moves a message, or at most *len bytes of a stream, to the end of the queue. Stores the length in *len. */
static int rotate(int fd, int sender, size_t *len, const struct ucred *creds)
{
	_free_ void *buffer = malloc(*len + 1);
	struct message m = {.data = {buffer, *len}};
	int err = buffer ? receive(fd, &m, 0) : -ENOMEM;

	*len = m.data.iov_len;
	if (!err && (sender < 0 || send_to(fd, sender, &m, creds) < 0)) {
		_close_ int unnamed = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

		sockopt_set(unnamed, SOL_SOCKET, SO_SNDBUFFORCE, MESSAGE_MAX);
		err = send_to(fd, unnamed, &m, creds);
	}
	close_rights(&m);
	return err;
}

/* Skips empty messages. Returns false if the queue is not CRIU's, but has stayed on the home node. */
static bool find_message(int fd, int sender, const struct sent *sent)
{
	uint8_t start[START_MAX];
	size_t none = 0;
	ssize_t n;

	for (int i = 0; (n = recv(fd, start, sizeof(start), MSG_PEEK | MSG_TRUNC | MSG_DONTWAIT)) == 0; i++)
		if (i == EMPTY_MAX || rotate(fd, is_connected(fd) ? sender : -1, &none, nullptr) < 0)
			return false;
	return n == (ssize_t)sent->len && memcmp(start, sent->start, start_len(sent->len)) == 0;
}

static int rotate_all(int fd, int sender, const struct sent *sent)
{
	int err = 0;

	if (sockopt_get(fd, SOL_SOCKET, SO_TYPE) != SOCK_STREAM && !find_message(fd, sender, sent))
		return 0;
	for (size_t done = 0, len; !err && done < sent->len; done += len) {
		len = sent->len - done;
		err = rotate(fd, sender, &len, sent->has_creds ? &sent->creds : nullptr)
			      ?: (len ? 0 : -EPIPE);
	}
	return err;
}

static struct sent sent_in(const struct ns_to_host_pid_map *h, const uint8_t *data)
{
	struct sent sent;

	memcpy(&sent, data, sizeof(sent));
	/* The application sees our PID as 0, like that of any outside process. */
	sent.creds.pid = ns_pid_map_find_host_pid(h, sent.creds.pid) ?: getpid();
	return sent;
}

int unix_message_requeue_from_saved_sender(const struct ns_to_host_pid_map *h, int fd, int sender,
					   const struct socket_state_record *r, const uint8_t *data)
{
	int offset = sockopt_get(fd, SOL_SOCKET, SO_PEEK_OFF),
	    size = sockopt_get(sender, SOL_SOCKET, SO_SNDBUF);
	struct sent sent;
	int err;

	if (r->len < sizeof(sent))
		return -EPROTO;
	/* An earlier release also saved records for a socket that nothing can send to. */
	if (!is_connected(fd) && !has_address(fd))
		return 0;
	sent = sent_in(h, data);
	sockopt_set(fd, SOL_SOCKET, SO_PEEK_OFF, -1);
	sockopt_set(sender, SOL_SOCKET, SO_SNDBUFFORCE, INT_MAX / 4); /* the buffer may be full */
	err = rotate_all(fd, sender, &sent);
	sockopt_set(sender, SOL_SOCKET, SO_SNDBUFFORCE, size / 2);
	sockopt_set(fd, SOL_SOCKET, SO_PEEK_OFF, offset);
	return err;
}

/* ---- datagrams that CRIU does not restore ---- */

bool unix_datagram_add_resend_record(struct app_socket_set *s, const struct socket_state_record *r,
				     const uint8_t *data, struct iovec datagram)
{
	struct socket_state_record unsent = *r;
	struct sent sent;
	size_t record;

	if (!r->other.pid || r->len < sizeof(sent))
		return false;
	memcpy(&sent, data, sizeof(sent));
	if (sent.len != datagram.iov_len || memcmp(sent.start, datagram.iov_base, start_len(sent.len)) != 0)
		return false;
	unsent.kind = RECORD_UNIX_UNSENT;
	record = socket_record_begin_from_header(s, &unsent);
	socket_record_append(s, record, &sent, sizeof(sent));
	socket_record_append(s, record, datagram.iov_base, datagram.iov_len);
	return true;
}

void unix_datagram_read_credentials(const struct socket_state_record *r, const uint8_t *data,
				    struct ucred *out)
{
	struct sent sent = {};

	if (r->len >= sizeof(sent))
		memcpy(&sent, data, sizeof(sent));
	if (sent.has_creds)
		*out = sent.creds;
}

int unix_datagram_resend_from_record(const struct ns_to_host_pid_map *h, int fd, int sender,
				     const struct socket_state_record *r, const uint8_t *data)
{
	struct message m = {0};
	struct sent sent;

	if (r->len < sizeof(sent))
		return -EPROTO;
	sent = sent_in(h, data);
	m.data = (struct iovec){(void *)(data + sizeof(sent)), r->len - sizeof(sent)};
	return send_to(fd, sender, &m, sent.has_creds ? &sent.creds : nullptr);
}
