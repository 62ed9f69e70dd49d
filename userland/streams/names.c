// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names.h"

#include <errno.h>

#include "userland/lib/bpf/inspect/listener_users.h"
#include "userland/lib/bpf/inspect/unix_events.h"
#include "userland/lib/bpf/network/unix_aliases.h"
#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/util/cpu_budget.h"
#include "userland/lib/util/log.h"
#include "userland/streams/loop.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/loopback/link/taken_ports.h"
#include "userland/streams/names/aliases.h"
#include "userland/streams/names/edits.h"
#include "userland/streams/names/guards.h"
#include "userland/streams/names/kept.h"
#include "userland/streams/names/lists.h"
#include "userland/streams/names/pipes.h"
#include "userland/streams/names/provide.h"
#include "userland/streams/names/publish.h"
#include "userland/streams/names/takeovers.h"
#include "userland/streams/names/view.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/requests.h"
#include "userland/streams/supervisor.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/unix/listen/listener_file.h"
#include "userland/streams/unix/listen/proxy_listener.h"

/* An event may precede its change, so the scan is repeated at growing intervals. */
constexpr int64_t FIRST_GAP_MS = 4;
constexpr int64_t GAP_FACTOR = 16;
constexpr int64_t LAST_GAP_MS = 60000;
constexpr int64_t FROZEN_GAP_MS =
	64; /* a migration causes many events, and its freeze must not wait for scans */
/* These two apply on a kernel without the events. */
constexpr int64_t POLL_MS = 100;
constexpr int64_t POLLED_GAP_MS = 2000;

static void on_event(void *unused, uint32_t mask);

static struct watch events = {.fd = -1, .ready = on_event};
static bool is_due = true, has_new_view;
static int64_t gap_ms = FIRST_GAP_MS, scan_ms; /* the time of the next scan */

static void scan_soon(void)
{
	gap_ms = supervisors_any() ? FROZEN_GAP_MS : FIRST_GAP_MS;
	scan_ms = MIN(scan_ms, loop_now() + gap_ms);
}

static void on_event(void *unused, uint32_t mask)
{
	loop_unwatch(&events);
	scan_soon();
}

void names_begin(void)
{
	events.fd = unix_events_open();
	if (events.fd < 0)
		log_info("cannot attach to the kernel's UNIX socket functions, so their names are polled");
	if (!listener_users_prepare())
		log_info("cannot load the BPF program that finds the users of listening UNIX sockets");
	if (!unix_aliases_load())
		log_info("cannot load the BPF programs for abstract UNIX sockets and those in data "
			 "directories");
}

static void hash_socket(void *sum, const struct unix_socket *s)
{
	const uint64_t inode = s->inode;

	if (s->name_len && (s->listens || s->type == SOCK_DGRAM))
		*(uint64_t *)sum += (inode ^ inode << 32) * 0x9e3779b97f4a7c15ULL + s->backlog;
}

/* Return true if this node has gained or lost a named socket. */
static bool poll_sockets(void)
{
	static uint64_t known;
	uint64_t sum = 1;

	unix_sockets_each(~0U, hash_socket, &sum); /* a datagram server with a client is ESTABLISHED */
	if (sum == known)
		return false;
	known = sum;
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

static void poll_held_files(void)
{
	static uint64_t known;
	const uint64_t stamp = listener_files_stamp();

	if (stamp != known) {
		is_due = true;
		scan_soon();
	}
	known = stamp;
}

void names_changed(void)
{
	is_due = true;
}

void names_refresh(void)
{
	has_new_view |= view_update();
	if (!poll_sockets())
		return;
	is_due |= publish_scan();
	scan_soon();
}

int names_write_node_sockets(int file)
{
	is_due |= publish_scan();
	return json_dumpfd(node_sockets, file, JSON_COMPACT) < 0 ? -EIO : 0;
}

static bool is_needed(void)
{
	return away_apps_any() || view_of(requests_node);
}

static void scan(int64_t now_ms)
{
	unix_events_drain();
	if (events.fd >= 0)
		loop_watch(&events, EPOLLIN);
	has_new_view |= view_update();
	poll_sockets();
	is_due |= publish_scan();
	gap_ms = MIN(gap_ms * GAP_FACTOR, events.fd < 0 ? POLLED_GAP_MS : LAST_GAP_MS);
	scan_ms = now_ms + gap_ms;
}

/* Return the time of the next call. */
static int64_t look_if_due(int64_t now_ms)
{
	static int64_t earliest_ms, poll_ms;

	if (now_ms >= earliest_ms && (now_ms >= scan_ms || (events.fd < 0 && now_ms >= poll_ms))) {
		const int64_t began = cpu_budget_begin();

		if (now_ms >= scan_ms)
			scan(now_ms);
		else
			names_refresh();
		poll_visitors();
		poll_held_files();
		poll_ms = now_ms + POLL_MS;
		earliest_ms = cpu_budget_charge(earliest_ms, now_ms, began);
	}
	return MAX(earliest_ms, events.fd < 0 ? MIN(poll_ms, scan_ms) : scan_ms);
}

static void apply_changes(void)
{
	has_new_view |= view_update();
	listener_files_follow();
	edits_apply();
	takeovers_apply();
	if (has_new_view) {
		taken_ports_update(view_all());
		provide_sockets();
		pipes_note_view();
	}
	if (is_needed()) {
		if (poll_sockets() || has_new_view) /* the last scan may be very old */
			publish_scan();
		poll_visitors();
	}
	aliases_update();
	guards_update();
	listeners_release();
	kept_update();
	pipes_follow();
	is_due = has_new_view = false;
	publish();
	proxy_listeners_update();
	lists_send();
}

int64_t names_turn(int64_t now_ms)
{
	int64_t next_ms = is_needed() ? look_if_due(now_ms) : now_ms;

	is_due |= publish_take_late_scan();
	is_due |= listener_files_next_ms() <= now_ms;
	if (is_due || has_new_view)
		apply_changes();
	next_ms = MIN(is_needed() ? next_ms : INT64_MAX, listener_files_next_ms());
	return publish_scan_is_late() ? MIN(next_ms, now_ms + POLL_MS) : next_ms;
}
