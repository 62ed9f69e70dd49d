// SPDX-License-Identifier: GPL-2.0
/* Sends, receives and peeks at messages on UNIX sockets; see messages.h. */
#include "userland/streams/protocol/messages.h"

#include <errno.h>
#include <stdint.h>
#include <sys/socket.h>

#include "userland/lib/bpf/inspect/empty_messages.h"
#include "userland/streams/unix/io/unix_io.h"

#define EMPTY_MAX 65536 /* the BPF iterator reports at most 8191 */
#define SEND_HEAD 32	/* send buffer overhead that the kernel reserves per message */

static char buffer[MESSAGE_MAX]; /* only pages that have been used consume memory */

static int get(int fd, int option)
{
	int value = 0;
	socklen_t len = sizeof(value);

	getsockopt(fd, SOL_SOCKET, option, &value, &len);
	return value;
}

static void set(int fd, int option, int value)
{
	setsockopt(fd, SOL_SOCKET, option, &value, sizeof(value));
}

bool socket_has_messages(int fd)
{
	return get(fd, SO_TYPE) == SOCK_SEQPACKET || socket_has_datagrams(fd);
}

bool socket_has_datagrams(int fd)
{
	return get(fd, SO_TYPE) == SOCK_DGRAM;
}

/* ---- receiving ---- */

/*
 * A zero-length message differs from end of file only in having a timestamp, so enable SO_TIMESTAMP for the
 * read. Restore the option afterwards, because the socket may be the application's own.
 */
int message_take(int fd, struct bytes *to, int flags, struct user *author)
{
	bool stamps = get(fd, SO_TIMESTAMP) || get(fd, SO_TIMESTAMPNS), is_message = false;
	ssize_t n;

	if (!stamps)
		set(fd, SO_TIMESTAMP, 1);
	n = receive(fd, buffer, sizeof(buffer), flags, &is_message, author);
	if (!stamps)
		set(fd, SO_TIMESTAMP, 0);
	if (n < 0)
		return n == -EAGAIN || n == -EINTR ? 0 : (int)n;
	if (!is_message)
		return -ENODATA;
	messages_add(to, buffer, (size_t)n);
	return 1;
}

/*
 * Peek at the next non-empty message. Empty ones are already known, and MSG_PEEK may or may not return
 * them.
 */
static int next_with_data(int fd, struct bytes *to)
{
	size_t had = to->len;
	int n;

	do {
		to->len = had;
		n = message_take(fd, to, MSG_PEEK, nullptr);
	} while (n > 0 && to->len == had + MESSAGE_HEAD);
	return n;
}

/* Copy the first `all` messages, ignoring later arrivals. `empty` lists the indices of the n empty ones. */
static int peek_all(int fd, const uint32_t *empty, int n, uint32_t all, struct bytes *to)
{
	int err = 1;

	for (uint32_t at = 0; at < all && err > 0; at++) {
		if (n > 0 && *empty == at) {
			messages_add(to, nullptr, 0);
			empty++;
			n--;
		} else {
			err = next_with_data(fd, to);
		}
	}
	return err > 0 ? 0 : err ?: -EIO;
}

int messages_unread(int fd, struct bytes *to)
{
	static uint32_t empty[EMPTY_MAX];
	uint32_t all;
	int was = get(fd, SO_PEEK_OFF), n = empty_messages(fd, empty, EMPTY_MAX, &all), err;

	if (n < 0)
		return n;
	set(fd, SO_PEEK_OFF, 0);
	err = peek_all(fd, empty, n, all, to);
	set(fd, SO_PEEK_OFF, was);
	return err;
}

/* ---- sending ------------------------------------------------------------------------------------------- */

/* Enlarge the send buffer if needed, since the original sender may have had a larger one. */
static ssize_t send_one(int fd, const char *data, size_t len, struct user author)
{
	ssize_t n = deliver(fd, data, len, author);

	if (n != -EMSGSIZE)
		return n;
	set(fd, SO_SNDBUFFORCE, (int)len + SEND_HEAD);
	return deliver(fd, data, len, author);
}

/* Linux gives a name to an unnamed socket that sends a message while it has SO_PASSCRED. Return true if it must be set again. */
static bool suspend_credentials(int fd)
{
	const bool passes = !socket_name(fd, getsockname).len && get(fd, SO_PASSCRED);

	if (passes)
		set(fd, SO_PASSCRED, 0);
	return passes;
}

/* An empty write would be a message. Linux checks the socket before it copies the data, which fails here. */
int messages_probe(int fd)
{
	const bool passes = suspend_credentials(fd);
	const ssize_t err = deliver(fd, nullptr, 1, (struct user){});

	if (passes)
		set(fd, SO_PASSCRED, 1);
	return err == -EFAULT ? 0 : (int)err;
}

ssize_t messages_send(int fd, const struct bytes *b, size_t from, struct user author)
{
	const bool passes = suspend_credentials(fd);
	size_t at = from, len;
	ssize_t n = 0;

	while (n >= 0 && (len = messages_first(b->data + at, b->len - at)) && len <= b->len - at) {
		n = send_one(fd, b->data + at + MESSAGE_HEAD, len - MESSAGE_HEAD, author);
		at += n < 0 ? 0 : len;
	}
	if (passes)
		set(fd, SO_PASSCRED, 1);
	return at > from ? (ssize_t)(at - from) : n;
}
