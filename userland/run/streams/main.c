// SPDX-License-Identifier: GPL-2.0
/*
 * ssi-streams: holds on its node the halves of connections whose other end is elsewhere. netd starts it when it is needed; it outlives
 * netd, and ends by itself when it has had nothing to hold for a while. One thread, one loop, nothing that waits.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/lib/log.h"
#include "userland/lib/loopback.h"
#include "userland/run/streams/filter.h"
#include "userland/run/streams/halves/call.h"
#include "userland/run/streams/halves/carrier.h"
#include "userland/run/streams/packets/datagrams.h"
#include "userland/run/streams/packets/guests.h"
#include "userland/run/streams/halves/letters.h"
#include "userland/run/streams/halves/listener.h"
#include "userland/run/streams/packets/packets.h"
#include "userland/run/streams/packets/parting.h"
#include "userland/run/streams/names.h"
#include "userland/run/streams/requests.h"
#include "userland/run/streams/halves/search.h"
#include "userland/run/streams/packets/port_ask.h"
#include "userland/run/streams/packets/tunnel.h"
#include "userland/run/streams/halves/unix_datagrams.h"
#include "userland/run/streams/packets/upkeep.h"

#define IDLE_MS	 (6 * 3600000) /* a move wakes us before the memory is sent, and needs us behind that */
#define AGAIN_US 10000
#define CLIENTS	 64
/* Descriptors that are no halves: each port of a connection that has left is kept by one. */
#define OTHERS (1000 + LOOPBACK_PAIRS + LOOPBACK_PLACES)

static int64_t used_ms; /* when there was something to do last */

static void accept_client(void *of, uint32_t events);
static struct watch listener = {.fd = -1, .ready = accept_client};

/* ---- the socket ------------------------------------------------------------------------------------- */

/* As many as are to be held, or as we may. */
static void raise_limit(void)
{
	struct rlimit most = {HALVES_MAX + OTHERS, HALVES_MAX + OTHERS};

	if (setrlimit(RLIMIT_NOFILE, &most) == 0 || getrlimit(RLIMIT_NOFILE, &most) < 0)
		return;
	most.rlim_cur = most.rlim_max;
	setrlimit(RLIMIT_NOFILE, &most);
}

/* One on a node. The lock lasts as long as we do. -EEXIST: there is one. */
static int begin(void)
{
	const struct sockaddr_un at = {.sun_family = AF_UNIX, .sun_path = STREAMS_SOCKET};
	int lock = open(STREAMS_LOCK, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);

	if (lock < 0)
		return -errno;
	if (flock(lock, LOCK_EX | LOCK_NB) < 0) {
		close(lock);
		return -EEXIST;
	}
	listener.fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	unlink(STREAMS_SOCKET);
	umask(0177);
	if (listener.fd < 0 || bind(listener.fd, (const struct sockaddr *)&at, sizeof(at)) < 0 ||
	    listen(listener.fd, SOMAXCONN) < 0)
		return -errno;
	while (!requests_home)
		if (getrandom(&requests_home, sizeof(requests_home), 0) < 0)
			return -errno;
	return ftruncate(lock, 0) < 0 || dprintf(lock, "%016" PRIx64, requests_home) < 0 ? -errno : 0;
}

/* ---- who asks for something -------------------------------------------------------------------------- */

/* Whose request has not come yet. */
struct client {
	struct watch watch;
};

static int clients;

static void client_ready(void *of, uint32_t events)
{
	struct client *c = of;

	(void)events;
	loop_unwatch(&c->watch);
	requests_take(c->watch.fd);
	free(c);
	clients--;
}

static void accept_client(void *of, uint32_t events)
{
	int fd = accept4(listener.fd, NULL, NULL, SOCK_CLOEXEC);
	struct client *c = fd >= 0 && clients < CLIENTS ? calloc(1, sizeof(*c)) : NULL;

	(void)of;
	(void)events;
	used_ms = loop_now();
	if (c) {
		c->watch = (struct watch){.fd = fd, .ready = client_ready, .of = c};
		clients++;
	}
	if (fd >= 0 && (!c || loop_watch(&c->watch, EPOLLIN) < 0)) {
		close(fd);
		clients -= !!c;
		free(c);
	}
}

/* ---- the loop --------------------------------------------------------------------------------------- */

static struct half *next_due(void)
{
	struct half *h = half_next_due();

	if (h)
		return h;
	carriers_send(); /* and there may be room for more */
	return half_next_due();
}

/* What has changed goes on as far as it can by itself. */
static int64_t halves_turn(int64_t now_ms)
{
	struct half *h;

	while ((h = next_due())) {
		if (h->offload.state == OFFLOAD_ATTACHED)
			continue;
		half_push(h);
		if (h->by)
			carrier_fill(h);
		else if (half_flows(h->state) && !search_other(h))
			continue;
		half_watch(h);
		if (h->by)
			offload_note(h, now_ms);
	}
	return INT64_MAX;
}

/*
 * What each part does before the loop waits; it returns when it wants to be called again at the latest. Packets come last: the others send
 * some, and end what they are needed for.
 */
static int64_t (*const turns[])(int64_t now_ms) = {requests_turn, parting_turn,	  unix_datagrams_turn,
						   halves_turn,	  offload_turn,	  upkeep_turn,
						   port_ask_turn, datagrams_turn, search_turn,
						   call_turn,	  names_turn,	  letters_turn,
						   tunnel_turn,	  packets_turn};

static bool is_needed(void)
{
	return halves_n || listeners_n || packets_busy() || guests_any() || requests_away;
}

/*
 * Has somebody called just now? Else nobody can any more. Who tries between the two has netd start another one, which finds that we are here, and tells
 * us again.
 */
static bool is_called(void)
{
	struct pollfd p = {.fd = listener.fd, .events = POLLIN};

	rename(STREAMS_SOCKET, STREAMS_SOCKET ".old");
	if (poll(&p, 1, 0) <= 0)
		return false;
	rename(STREAMS_SOCKET ".old", STREAMS_SOCKET);
	return true;
}

static int loop(void)
{
	int64_t now = loop_now(), until;
	int err = loop_watch(&listener, EPOLLIN);

	used_ms = now;
	for (; !err && !requests_left && (is_needed() || now - used_ms < IDLE_MS || is_called());
	     now = loop_now()) {
		if (is_needed())
			used_ms = now;
		until = used_ms + IDLE_MS;
		for (size_t i = 0; i < sizeof(turns) / sizeof(turns[0]); i++) {
			int64_t again = turns[i](now);

			until = again < until ? again : until;
		}
		err = loop_wait(until);
	}
	return err;
}

/* ssi-streams NODE [away]: the name of this node, and whether applications of it run elsewhere. With options: filter.h. */
int main(int argc, char **argv)
{
	const char *node = argc > 1 ? argv[1] : "";
	bool away = argc > 2;
	int err;

	if (*node == '-')
		return filter_main(argc, argv);
	signal(SIGPIPE, SIG_IGN);
	/* One that is there is needed again, and stays when it hears that; or it is just about to end. */
	while ((err = begin()) == -EEXIST) {
		if (streams_here(node, away) == 0)
			return 0;
		usleep(AGAIN_US);
	}
	if (err < 0) {
		log_err("no connection can follow an application: " STREAMS_SOCKET ": %s", strerror(-err));
		return 1;
	}
	raise_limit();
	requests_here(node, away);
	tunnels_remove();	  /* of one that was killed */
	if (loopback_has_ended()) /* it goes on in our device */
		packets_begin();
	err = loop();
	if (err < 0)
		log_err("connections that followed an application are cut off: %s", strerror(-err));
	unlink(STREAMS_SOCKET);
	unlink(STREAMS_SOCKET ".old");
	tunnels_remove();
	loopback_close();
	return err < 0;
}
