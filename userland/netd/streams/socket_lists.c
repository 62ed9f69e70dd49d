// SPDX-License-Identifier: GPL-2.0
/*
 * Only replies carry lists, and one call to a node is pending at a time, so an older list never replaces a newer one.
 * A node announces a change by calling the others with its new version, and they call back.
 */
#include "socket_lists.h"

#include <sys/stat.h>

#include "userland/lib/proto/messages/streams.h"
#include "userland/lib/proto/relay/socket_names.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/cpu_budget.h"
#include "userland/lib/util/fnv.h"
#include "userland/lib/util/system/file_stamp.h"
#include "userland/lib/util/text/format.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/streams/home_ports.h"
#include "userland/netd/system/loop/beat.h"

#define REQUEST_NAME "socket-names"

constexpr unsigned int CALL_MS = 5000;
constexpr uint64_t RETRY_MS = 500;
constexpr unsigned int PORTS_MS = 200;
constexpr size_t PART_MAX = 64 << 10;
constexpr size_t LIST_MAX = 16 << 20; /* far more than a node publishes */

static struct source {
	json_t *list;
	uint64_t version;
	char *text;	       /* the own list, or the parts that have arrived of another node's */
	uint64_t text_version; /* of those parts */
	uint64_t retry_ms;     /* by uv_now() */
	bool is_wanted, is_due, is_called;
} sources[NODES_MAX + 1], own;

static struct netd *netd;
static void (*on_change)(void);
static uv_fs_event_t watcher;
static json_t *own_ports;

/* A node that relays nothing offers no sockets. */
static json_t *empty_list(void)
{
	return json_pack("{s{}}", "names");
}

static void call_if_due(struct source *s);

/* If the list has changed between two parts, the transfer starts again. A list that is too long counts as empty. */
static void take_part(struct source *s, const struct socket_list *reply)
{
	_free_ char *start = take_ptr(s->text);
	const bool has_more = reply->more && strlen(start ?: "") < LIST_MAX;

	s->is_due |= has_more || (start && reply->version != s->text_version);
	if (start && reply->version != s->text_version)
		return;
	s->text = must_format("%s%s", start ?: "", reply->text ?: "");
	s->text_version = reply->version;
	if (has_more)
		return;
	json_decref(s->list);
	s->list = json_loads(s->text, 0, nullptr) ?: empty_list();
	s->version = reply->version;
	free(take_ptr(s->text));
	on_change();
}

static void on_reply(void *source, int status, json_t *answer)
{
	const struct socket_list reply = DECODE(socket_list, answer);
	struct source *s = source;

	s->is_called = false;
	if (status < 0 || !netd->member) {
		s->is_due = true;
		s->retry_ms = uv_now(netd->loop) + RETRY_MS;
		on_change();
		return;
	}
	if (s->is_wanted && (reply.text || !reply.version)) /* COMPAT(0.6): its error has no version */
		take_part(s, &reply);
	else
		free(take_ptr(s->text));
	s->is_due |= !s->list;
	call_if_due(s);
}

static void call_if_due(struct source *s)
{
	json_auto_t *request = nullptr;

	if (!s->is_wanted || !s->is_due || s->is_called || uv_now(netd->loop) < s->retry_ms)
		return;
	s->is_due = false;
	s->is_called = true;
	request = ENCODE(socket_versions, .own = own.version, .known = s->version,
			 .offset = s->text ? strlen(s->text) : 0);
	peer_call(netd->peers, (uint32_t)(s - sources), REQUEST_NAME, request, CALL_MS, on_reply, s);
}

static void read_own_list(bool has_new_ports)
{
	static int64_t known;
	const int64_t stamp = node_localhost_mode(netd) == STREAMS_STAY ? -1
									: file_stamp(SOCKET_NAMES_PUBLISHED);

	if (own.list && stamp == known && !has_new_ports)
		return;
	known = stamp;
	json_decref(own.list);
	own.list = stamp < 0 ? empty_list() : json_load_file(SOCKET_NAMES_PUBLISHED, 0, nullptr) ?: json_object();
	if (stamp >= 0 && own_ports)
		json_object_set(own.list, "ports", own_ports);
	free(own.text);
	own.text = must(json_dumps(own.list, JSON_COMPACT | JSON_ENSURE_ASCII));
	own.version = fnv1a(FNV1A_START, own.text) | 1;
	for (struct source *s = sources; s <= sources + NODES_MAX; s++) {
		s->is_due = true;
		call_if_due(s);
	}
	on_change();
}

static json_t *make_reply(const struct socket_versions *given)
{
	const size_t len = strlen(own.text), at = MIN(given->offset, len);
	_free_ char *part = given->known == own.version ? nullptr : must(strndup(own.text + at, PART_MAX));

	return ENCODE(socket_list, .version = own.version, .text = part, .more = part && len - at > PART_MAX);
}

static void on_request(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct socket_versions given = DECODE(socket_versions, request);
	struct source *s = &sources[from <= NODES_MAX ? from : 0];

	read_own_list(false);
	peer_call_send_reply(call, make_reply(&given));
	s->is_due |= given.own != s->version;
	s->retry_ms = 0;
	call_if_due(s);
}

static void on_file_event(uv_fs_event_t *handle, const char *name, int events, int status)
{
	if (netd->member)
		read_own_list(false);
}

static void poll_ports(void *arg)
{
	static int64_t earliest_ms;
	const int64_t now_ms = (int64_t)uv_now(netd->loop), began = cpu_budget_begin();
	json_auto_t *old = nullptr;

	if (own_ports && now_ms < earliest_ms)
		return;
	old = own_ports;
	own_ports = home_ports_scan();
	earliest_ms = cpu_budget_charge(earliest_ms, now_ms, began);
	if (netd->member && !json_equal(old, own_ports))
		read_own_list(true);
}

/* The kernel reports no new sockets outside the applications, so they are polled while another node may need them. */
static void select_ports(bool are_needed)
{
	static struct beat beat = {.every_ms = PORTS_MS, .due = poll_ports};

	if (are_needed && !own_ports) {
		poll_ports(nullptr);
		beat_start(&beat);
	} else if (!are_needed && own_ports) {
		beat_stop(&beat);
		json_decref(take_ptr(own_ports));
		read_own_list(true);
	}
}

bool socket_lists_select(const bool wanted[NODES_MAX + 1])
{
	const uint32_t self = member_own_node_number(netd->member);
	bool is_settled = true, any = false;

	read_own_list(false);
	for (uint32_t node = 1; node <= NODES_MAX; node++) {
		struct source *s = &sources[node];

		s->is_wanted = wanted[node] && node != self && member_node_is_alive(netd->member, node);
		if (!s->is_wanted) {
			json_decref(s->list);
			if (!s->is_called) /* otherwise the reply continues this text */
				free(take_ptr(s->text));
			*s = (struct source){.text = s->text,
					     .text_version = s->text_version,
					     .is_due = true,
					     .is_called = s->is_called};
		}
		any |= s->is_wanted;
		call_if_due(s);
		is_settled &= !s->is_wanted || !s->is_due;
	}
	select_ports(any);
	return is_settled;
}

json_t *socket_lists_of(uint32_t node)
{
	return node == member_own_node_number(netd->member) ? own.list : sources[node].list;
}

int socket_lists_start(struct netd *n, void (*changed)(void))
{
	netd = n;
	on_change = changed;
	mkdir(SOCKET_NAMES_DIR, 0700);
	uv_fs_event_init(n->loop, &watcher);
	uv_fs_event_start(&watcher, on_file_event, SOCKET_NAMES_DIR, 0);
	uv_unref((uv_handle_t *)&watcher);
	return peer_register_call_handler(n->peers, REQUEST_NAME, on_request, nullptr);
}
