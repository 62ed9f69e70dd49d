// SPDX-License-Identifier: GPL-2.0
/* Detects the death of an ssi-streams process that is not a child of this netd, and restarts it. */
#include "adopted.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/streams/streams.h"

#define RETRY_MS 100

static uv_poll_t line; /* idle connection that hangs up when ssi-streams exits */
static uv_timer_t again;
static bool is_replacing;

/*
 * ssi-streams needs this node's name, which netd does not know right after startup, so retry until it does.
 */
static void restart_streams(uv_timer_t *t)
{
	struct netd *n = t->data;

	if (!n->member || !member_own_node_number(n->member)) {
		uv_timer_start(t, restart_streams, RETRY_MS, 0);
		return;
	}
	if (!is_replacing)
		log_err("ssi-streams terminated unexpectedly: local connections of migrated applications may "
			"be lost");
	is_replacing = false;
	streams_wake(n);
}

/* COMPAT(0.6): its ssi-streams has this message name. The installation has made sure that it relays nothing. */
static void end_if_outdated(int connection)
{
	static const char name[] = "stream-home";
	struct ucred peer = {};
	_close_ int exe = -1;
	char path[32];
	struct stat st;
	void *text;

	getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)});
	snprintf(path, sizeof(path), "/proc/%d/exe", peer.pid);
	exe = open(path, O_RDONLY | O_CLOEXEC);
	text = fstat(exe, &st) < 0 ? MAP_FAILED
				   : mmap(nullptr, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, exe, 0);
	if (text == MAP_FAILED)
		return;
	if (memmem(text, (size_t)st.st_size, name, sizeof(name)) && kill(peer.pid, SIGKILL) == 0) {
		log_notice("replacing the ssi-streams of release 0.6");
		is_replacing = true;
	}
	munmap(text, (size_t)st.st_size);
}

static int watch(struct netd *n);

/*
 * On a normal exit, ssi-streams removes its socket file. A killed process may still appear to accept a
 * connection for a moment; that connection then hangs up too.
 */
static void on_connection_closed(uv_handle_t *h)
{
	close((int)(intptr_t)h->data);
	if (access(STREAMS_SOCKET, F_OK) == 0)
		watch(again.data);
}

static void on_hangup(uv_poll_t *p, int status, int events)
{
	uv_close((uv_handle_t *)p, on_connection_closed);
}

/* Return 0 or -errno. */
static int watch(struct netd *n)
{
	const struct sockaddr_un at = {.sun_family = AF_UNIX, .sun_path = STREAMS_SOCKET};
	_close_ int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int err;

	if (fd < 0)
		return -errno;
	if (connect(fd, (const struct sockaddr *)&at, sizeof(at)) < 0) {
		if (errno == ECONNREFUSED) /* stale socket file: the process was killed */
			uv_timer_start(&again, restart_streams, 0, 0);
		return 0;
	}
	end_if_outdated(fd);
	err = uv_poll_init(n->loop, &line, fd);
	if (err < 0)
		return err;
	line.data = (void *)(intptr_t)take_fd(fd);
	uv_unref((uv_handle_t *)&line);
	return uv_poll_start(&line, UV_READABLE | UV_DISCONNECT, on_hangup);
}

int adopted_start(struct netd *n)
{
	uv_timer_init(n->loop, &again);
	uv_unref((uv_handle_t *)&again);
	again.data = n;
	return watch(n);
}
