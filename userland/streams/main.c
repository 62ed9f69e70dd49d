// SPDX-License-Identifier: GPL-2.0
/*
 * ssi-streams relays local connections whose other end is now on another node. netd starts it on demand. It
 * outlives netd and exits after a long idle period. It runs a non-blocking event loop. Another thread continues
 * the loop if a system call on a pipe sleeps (unix/pipe/pipe_job.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <malloc.h>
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

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/system/fd_limit.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/bpf/network/loopback.h"
#include "userland/streams/filter.h"
#include "userland/streams/unix/call.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/kernel/running_fds.h"
#include "userland/streams/ask.h"
#include "userland/streams/unix/frames.h"
#include "userland/streams/loopback/udp/datagrams.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/link.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/loopback/splitting.h"
#include "userland/streams/names.h"
#include "userland/streams/names/pipes.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/pipe/pipe_job.h"
#include "userland/streams/unix/pipe/retained.h"
#include "userland/streams/unix/pipe/session.h"
#include "userland/streams/unix/listen/proxy_listener.h"
#include "userland/streams/unix/reader.h"
#include "userland/streams/unix/route.h"
#include "userland/streams/loopback/link/port_ask.h"
#include "userland/streams/loopback/link/tunnel.h"
#include "userland/streams/unix/dgram/unix_datagrams.h"
#include "userland/streams/loopback/tcp/upkeep.h"

/* long, because a migration starts ssi-streams before pre-copy and needs it afterwards */
#define IDLE_MS	 (6 * 3600000)
#define RETRY_US 10000
#define CLIENTS	 64
/* Descriptors needed besides proxy endpoints. Each port reserved for a migrated connection uses one. */
#define OTHER_FDS (1000 + LOOPBACK_PAIRS + LOOPBACK_PLACES)

static int64_t used_ms; /* time of the last activity */

static void accept_client(void *of, uint32_t events);
static struct watch listener = {.fd = -1, .ready = accept_client};

/* ---- control socket ---- */

/* Raise the fd limit to the maximum needed or, failing that, to the hard limit. */
static void raise_limit(void)
{
	struct rlimit most = {ENDPOINTS_MAX + OTHER_FDS, ENDPOINTS_MAX + OTHER_FDS};

	if (setrlimit(RLIMIT_NOFILE, &most) < 0)
		raise_fd_limit();
}

/* The buffers of a bulk transfer are freed whenever they are empty. Returning them to the kernel would fault each page again. */
static void keep_freed_memory(void)
{
	mallopt(M_MMAP_THRESHOLD, 1 << 20);
	mallopt(M_TRIM_THRESHOLD, 4 << 20);
}

static int lock = -1;

/* See streams_is_loading(). */
static void set_loading(bool on)
{
	fcntl(lock, F_OFD_SETLK, &(struct flock){.l_type = on ? F_WRLCK : F_UNLCK});
}

/*
 * Take the per-node lock, which is held until exit, and create the control socket. Return -EEXIST if
 * another instance is running.
 */
static int open_control_socket(void)
{
	const struct sockaddr_un at = {.sun_family = AF_UNIX, .sun_path = STREAMS_SOCKET};

	lock = open(STREAMS_LOCK, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (lock < 0)
		return -errno;
	if (flock(lock, LOCK_EX | LOCK_NB) < 0) {
		close(lock);
		return -EEXIST;
	}
	set_loading(true);
	listener.fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	unlink(STREAMS_SOCKET);
	umask(0177);
	if (listener.fd < 0 || bind(listener.fd, (const struct sockaddr *)&at, sizeof(at)) < 0 ||
	    listen(listener.fd, SOMAXCONN) < 0)
		return -errno;
	return getrandom(&requests_instance, sizeof(requests_instance), 0) < 0 ? -errno : 0;
}

/* ---- control clients ---- */

/* An accepted control connection whose request has not arrived yet. */
struct client {
	struct watch watch;
};

static int clients;

static void client_ready(void *of, uint32_t events)
{
	struct client *c = of;

	loop_unwatch(&c->watch);
	requests_take(c->watch.fd);
	free(c);
	clients--;
}

static void accept_client(void *of, uint32_t events)
{
	int fd = accept4(listener.fd, nullptr, nullptr, SOCK_CLOEXEC);
	struct client *c = fd >= 0 && clients < CLIENTS ? must(calloc(1, sizeof(*c))) : nullptr;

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

/* ---- main loop ---- */

static struct endpoint *next_due(void)
{
	struct endpoint *h;

	pipe_jobs_run();
	h = endpoint_next_due();
	if (h)
		return h;
	carrier_deliver_local();
	return endpoint_next_due();
}

/* The peer must have been told how the connection has ended. */
static bool is_finished(const struct endpoint *h)
{
	return endpoint_flows(h->state) && (h->sends || h->orphan) && flow_out_over(&h->out) &&
	       flow_in_over(&h->in) && !endpoint_rests(h);
}

/* Process every proxy endpoint that has pending work. */
static int64_t endpoints_turn(int64_t now_ms)
{
	struct endpoint *h;

	while ((h = next_due())) {
		if (h->offload.state == OFFLOAD_ATTACHED || !endpoint_flows(h->state))
			continue;
		if (!h->by && !h->orphan)
			route_find(h);
		endpoint_push(h);
		endpoint_pull(h);
		frames_fill(h);
		if (is_finished(h)) {
			endpoint_free(h);
			continue;
		}
		endpoint_watch(h);
		if (h->sends)
			offload_note(h, now_ms);
	}
	return INT64_MAX;
}

/* The functions before this one may have left work for the next turn. */
static int64_t remaining_turn(int64_t now_ms)
{
	return endpoints_any_due() || carrier_has_local_frames() || links_are_woken() ? now_ms : INT64_MAX;
}

/*
 * These functions run before each wait. Each returns the latest time at which it must run again.
 * links_turn() follows those that send, and packets_turn() those that can remove the last reason to relay packets.
 */
static int64_t (*const turns[])(int64_t now_ms) = {
	links_read_turn, requests_turn,	 splitting_turn, unix_datagrams_turn,
	call_turn,	 pipes_turn,	 names_turn,	 proxy_listeners_turn,
	dgrams_turn,	 endpoints_turn, readers_turn,	 upkeep_turn,
	port_ask_turn,	 datagrams_turn, carriers_turn,	 route_turn,
	inlets_turn,	 retained_turn,	 apps_turn,	 tunnel_turn,
	links_turn,	 offload_turn,	 asks_turn,	 remaining_turn,
	pipe_jobs_turn,	 packets_turn};

static bool is_needed(void)
{
	return endpoints_n || listeners_n || packets_busy() || away_apps_any() || requests_away;
}

/*
 * Before an idle exit, rename the socket so that no new client can connect, and return true if one has just
 * done so. If a client fails during the rename, netd starts a second instance, which finds this one and
 * forwards the notification.
 */
static bool has_last_minute_client(void)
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
	int err = 0;

	used_ms = now;
	for (; !err && !requests_left && (is_needed() || now - used_ms < IDLE_MS || has_last_minute_client());
	     now = loop_now()) {
		if (is_needed())
			used_ms = now;
		until = used_ms + IDLE_MS;
		for (size_t i = 0; i < ARRAY_SIZE(turns); i++) {
			int64_t again = turns[i](now);

			until = again < until ? again : until;
		}
		err = loop_wait(until);
	}
	return err;
}

/* Return the exit status. */
static int shut_down(int err)
{
	if (err < 0)
		log_err("event loop failed, closing the relayed connections of migrated applications: %s",
			strerror(-err));
	unlink(STREAMS_SOCKET);
	unlink(STREAMS_SOCKET ".old");
	tunnels_remove();
	loopback_close();
	return err < 0;
}

static void resume_loop(void)
{
	exit(shut_down(loop()));
}

/*
 * Usage: ssi-streams NODE [MODE] [away]. NODE is this node's name and MODE its `streams` setting; "away"
 * means that applications from this node run elsewhere. For the options, see filter.h.
 */
int main(int argc, char **argv)
{
	const char *node = argc > 1 ? argv[1] : "";
	int named = argc > 2 ? streams_mode_named(argv[2]) : -1;
	enum streams_mode mode = named < 0 ? STREAMS_AUTO : (enum streams_mode)named;
	bool away = argc > 2 && strcmp(argv[argc - 1], "away") == 0;
	int err;

	if (*node == '-')
		return print_finish(filter_main(argc, argv), 1);
	signal(SIGPIPE, SIG_IGN);
	/*
	 * If another instance holds the lock, either notify it, which keeps it running, or wait for it to
	 * finish exiting.
	 */
	while ((err = open_control_socket()) == -EEXIST) {
		if (streams_here(node, mode, away) == 0)
			return 0;
		usleep(RETRY_US);
	}
	if (err < 0) {
		log_err("cannot relay connections of migrated applications: " STREAMS_SOCKET ": %s",
			strerror(-err));
		return 1;
	}
	raise_limit();
	keep_freed_memory();
	fds_lister = open_sockets_and_files;
	open_sockets_prepare(); /* for holders.h, which runs while an application is frozen */
	requests_here(node, streams_mode_names[mode], away);
	tunnels_remove();	  /* left over from a killed instance */
	if (loopback_has_ended()) /* a killed instance's program on lo needs a new device */
		packets_begin();
	names_begin();
	set_loading(false);
	return shut_down(readers_begin() ?: pipe_jobs_begin(resume_loop) ?: loop_watch(&listener, EPOLLIN) ?: loop());
}
