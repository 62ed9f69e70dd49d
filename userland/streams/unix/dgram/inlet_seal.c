// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/dgram/inlet_seal.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>

#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/unix/dgram/sender_name.h"
#include "userland/streams/unix/io/unix_io.h"

struct forwarding {
	struct sockaddr_un to;
	int sock;		  /* stands in for the last sender, or is -1 */
	struct streams_name name; /* of that sender */
};

static void forwarding_end(struct forwarding *f)
{
	close_fd(&f->sock);
}

/* Only the length of the receiver's queue limits this socket. */
static int open_sender(void)
{
	const int sock = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	sockopt_set(sock, SOL_SOCKET, SO_SNDBUFFORCE, INT_MAX / 2);
	return sock;
}

static bool forward(void *forwarding, const struct dgram_from *from, const char *data, size_t len)
{
	struct forwarding *f = forwarding;

	if (f->sock < 0 || memcmp(&f->name, &from->name, sizeof(f->name))) {
		close_fd(&f->sock);
		f->sock = open_sender();
		f->name = from->name;
		sender_name_show(f->sock, from);
	}
	return deliver_to(f->sock, data, len, (struct user){from->uid, from->gid}, &f->to, sizeof(f->to)) >=
	       0;
}

/* Fill the queue from a socket with an automatic name, and return that name. Its length is 0 after a failure. */
static struct streams_name fill_queue(int inlet)
{
	struct unix_socket_connect_address to = unix_socket_get_connect_address(inlet);
	_close_ int sock = open_sender(), file = to.file;

	if (bind(sock, &(struct sockaddr){.sa_family = AF_UNIX}, sizeof(sa_family_t)) < 0 ||
	    connect(sock, (struct sockaddr *)&to.un, to.len) < 0)
		return (struct streams_name){};
	while (send(sock, "", 1, 0) == 1)
		;
	return socket_name(sock, getsockname);
}

/* MSG_PEEK returns an empty datagram only once, and the first one may have been peeked at. */
static bool begins_with_empty_datagram(int inlet)
{
	int len = 0;

	return poll(&(struct pollfd){inlet, POLLIN}, 1, 0) > 0 && ioctl(inlet, FIONREAD, &len) == 0 && !len;
}

bool inlet_seal(const struct dgram_inlet *in, int file, size_t *queued)
{
	_cleanup_(forwarding_end) struct forwarding f = {{AF_UNIX}, -1};
	struct streams_name filler;
	bool is_complete = true;
	struct dgram d;

	*queued = 0;
	strcpy(f.to.sun_path, fd_path(file).text);
	if (begins_with_empty_datagram(in->sock) || !dgrams_take_unsent(in->sock, forward, &f) ||
	    !(filler = fill_queue(in->sock)).len)
		return false;
	sockopt_set(in->sock, SOL_SOCKET, SO_PEEK_OFF, 0);
	for (int err; (err = dgrams_receive(in, MSG_PEEK, &d)) != -EAGAIN && err != -EBADF; ++*queued) {
		if (err || !memcmp(&d.from.name, &filler, sizeof(filler)))
			continue;
		is_complete = is_complete && forward(&f, &d.from, d.data, d.len);
		if (!is_complete)
			dgrams_relay(in, &d);
	}
	sockopt_set(in->sock, SOL_SOCKET, SO_PEEK_OFF, -1);
	return is_complete;
}

void inlet_unseal(int sock, size_t queued)
{
	while (queued--)
		recv(sock, nullptr, 0, MSG_DONTWAIT);
}
