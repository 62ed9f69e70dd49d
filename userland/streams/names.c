// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names.h"

#include <netinet/tcp.h>

#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/util/clock.h"
#include "userland/streams/loop.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/lists.h"
#include "userland/streams/names/provide.h"
#include "userland/streams/names/publish.h"
#include "userland/streams/names/view.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/listener.h"
#include "userland/streams/unix/proxy_listener.h"

constexpr int64_t POLL_MS = 100;    /* the kernel has no event for new listeners */
constexpr int64_t CPU_DIVISOR = 50; /* polling uses at most 1/50 of a CPU */
constexpr int64_t SETTLE_MS = 1000; /* a server may rename its socket or change its mode after listen() */
constexpr int64_t RESCAN_MS = 2000; /* and so may another program, at any time */

static bool is_due = true, has_new_view;
static int64_t sockets_changed_ms, scanned_ms;

static void hash_socket(void *sum, const struct unix_socket *s)
{
	const uint64_t inode = s->inode;

	if (s->name_len)
		*(uint64_t *)sum += (inode ^ inode << 32) * 0x9e3779b97f4a7c15ULL + s->backlog;
}

/* Return true if this node has gained or lost a named socket. */
static bool poll_sockets(void)
{
	static uint64_t known;
	uint64_t sum = 1;

	unix_sockets_each(1U << TCP_LISTEN | 1U << TCP_CLOSE, hash_socket, &sum);
	if (sum == known)
		return false;
	known = sum;
	sockets_changed_ms = loop_now();
	away_apps_ask_serves();
	return true;
}

static void poll_visitors(void)
{
	static uint64_t known;
	const uint64_t stamp = visitors_stamp();

	if (stamp != known)
		away_apps_ask_serves();
	known = stamp;
}

static void scan(void)
{
	publish_scan();
	scanned_ms = loop_now();
	is_due = true;
}

void names_changed(void)
{
	is_due = true;
}

void names_refresh(void)
{
	has_new_view |= view_update();
	if (poll_sockets())
		scan();
}

static bool is_needed(void)
{
	return away_apps_any() || view_of(requests_node);
}

static void poll_all(int64_t now_ms)
{
	names_refresh();
	poll_visitors();
	if (scanned_ms < now_ms &&
	    (now_ms - sockets_changed_ms < SETTLE_MS || now_ms - scanned_ms >= RESCAN_MS))
		scan();
	listeners_release();
}

static void apply_changes(void)
{
	has_new_view |= view_update();
	if (has_new_view)
		provide_sockets();
	if (has_new_view && is_needed())
		scan(); /* it may be the first one for a long time */
	else if (is_needed() && poll_sockets())
		scan();
	is_due = has_new_view = false;
	publish();
	proxy_listeners_update();
	lists_send();
}

int64_t names_turn(int64_t now_ms)
{
	static int64_t next_ms;

	if (is_needed() && now_ms >= next_ms) {
		const int64_t began_ns = clock_read_ns(CLOCK_THREAD_CPUTIME_ID);
		int64_t pause_ms;

		poll_all(now_ms);
		pause_ms = CPU_DIVISOR * (clock_read_ns(CLOCK_THREAD_CPUTIME_ID) - began_ns) / 1000000;
		next_ms = now_ms + (pause_ms > POLL_MS ? pause_ms : POLL_MS);
	}
	if (is_due || has_new_view)
		apply_changes();
	return is_needed() ? next_ms : INT64_MAX;
}
