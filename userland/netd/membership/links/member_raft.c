// SPDX-License-Identifier: GPL-2.0
/*
 * Transport for Raft messages. Each direction has its own connection. A link is outbound, opened on demand
 * and only written. A source is inbound and only read. All messages for a node from one loop iteration are
 * sent in one write.
 *
 * Raft retransmits lost messages. Messages for a slow reader are therefore dropped rather than queued
 * without limit, and its link is closed if it reads nothing for SECURE_STALL_MS. Input is bounded too, by
 * the number of sources per ID and a timeout for incomplete messages.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/netd/tables/raft/kddm_message.h"

#define RETRY_MS	   100
#define TRIES_MAX	   50
#define QUEUE_MAX	   (16u << 20) /* may be exceeded by one message, such as a snapshot */
#define QUEUE_KEEP	   (1u << 20)  /* a larger buffer is freed when it becomes empty */
#define SOURCES_MAX	   2	       /* a new connection, and an old one not yet known to be dead */
#define SOURCES_ALL	   (SOURCES_MAX * NODES_MAX) /* overall limit, because peers choose their own IDs */
#define PARTIAL_TIMEOUT_MS 10000		     /* timeout for the rest of an incomplete message */

struct raft_link {
	struct raft_link *next;
	struct member *m;
	uint64_t id;
	struct secure_conn *conn; /* NULL if not connected */
	bool up;		  /* false while connecting */
	uint64_t retry_ms;
	unsigned int tries; /* failed connection attempts */
	struct kddm_buf out;
	size_t last; /* offset of the newest message in `out` */
	char address[TRANSPORT_ADDRESS_MAX];
};

struct raft_source {
	struct raft_source *next;
	struct member *m;
	uint64_t id;
	struct secure_conn *conn;
	struct kddm_message_reader reader;
	uint64_t heard_ms;
	bool reading, gone;
	bool leads; /* see member_raft_sends_as_leader() */
	char address[TRANSPORT_ADDRESS_MAX];
};

struct member_wires {
	struct raft_link *links;     /* outbound connections */
	struct raft_source *sources; /* inbound connections */
};

void member_raft_transport_init(struct member *m)
{
	m->wires = must(calloc(1, sizeof(*m->wires)));
}

/* ---- links ---- */

static struct raft_link *link_find(struct member *m, uint64_t id)
{
	struct raft_link *l = m->wires->links;

	while (l && l->id != id)
		l = l->next;
	return l;
}

static void link_free(struct raft_link *l)
{
	struct raft_link **at = &l->m->wires->links;

	while (*at != l)
		at = &(*at)->next;
	*at = l->next;
	kddm_buf_free(&l->out);
	free(l);
}

static void link_end(struct raft_link *l)
{
	if (l->conn && l->up)
		secure_conn_close_after_flush(l->conn);
	else if (l->conn)
		secure_connect_cancel(l->conn);
	link_free(l);
}

/* Links are write-only, so close a link that receives data. */
static void link_data(void *arg, const void *data, size_t len)
{
	link_end(arg);
}

static void link_closed(void *arg)
{
	link_free(arg);
}

/* The queued messages are stale. Keep only the newest, which is a vote request or a heartbeat. */
static void link_failed(struct raft_link *l)
{
	l->conn = nullptr;
	if (++l->tries == TRIES_MAX) {
		link_free(l);
		return;
	}
	l->retry_ms = member_now_ms() + RETRY_MS;
	memmove(l->out.data, l->out.data + l->last, l->out.len - l->last);
	l->out.len -= l->last;
	l->last = 0;
}

static void on_connected(void *arg, int status, json_t *reply, int fd)
{
	struct raft_link *l = arg;
	const struct secure_stream_callbacks stream = {.data = link_data, .closed = link_closed, .arg = l};

	if (status == -EREMOTEIO) {
		member_on_hello_refused(l->m, reply);
		member_record_version_refusal(l->m, l->id, l->address, reply);
	}
	if (!status)
		status = secure_conn_start_streaming(l->conn, &stream);
	if (status) {
		link_failed(l);
		return;
	}
	l->up = true;
}

static void link_connect(struct raft_link *l)
{
	struct secure_connect_params c = {.address = l->address, .done = on_connected, .arg = l};

	if (member_now_ms() < l->retry_ms)
		return;
	c.hello = member_make_hello(l->m, "raft");
	l->conn = secure_connect(l->m->secure, &c);
	json_decref(c.hello);
	if (!l->conn)
		link_failed(l);
}

/* Returns the link for a Raft ID, replacing it if the node's address has changed. */
static struct raft_link *link_get(struct member *m, uint64_t id, const char *address)
{
	struct raft_link *l = link_find(m, id);

	if (l && strcmp(l->address, address)) {
		link_end(l);
		l = nullptr;
	}
	if (l)
		return l;
	l = must(calloc(1, sizeof(*l)));
	l->m = m;
	l->id = id;
	snprintf(l->address, sizeof(l->address), "%s", address);
	l->next = m->wires->links;
	m->wires->links = l;
	return l;
}

void member_raft_send(struct member *m, const struct raft_message *message)
{
	struct raft_link *l = link_get(m, message->server_id, message->server_address);
	size_t begin = l->out.len;

	if (begin + (l->up ? secure_stream_unsent_bytes(l->conn) : 0) > QUEUE_MAX)
		return;
	if (kddm_message_encode(&l->out, message))
		l->last = begin;
	if (!l->conn)
		link_connect(l);
}

void member_raft_prioritize_messages_to_node(struct member *m, uint32_t node)
{
	const struct node_info *info = nodes_find_by_number(m->nodes, node);
	struct raft_link **at = &m->wires->links, *l;

	while (info && *at && (*at)->id != info->raft_id)
		at = &(*at)->next;
	l = *at;
	if (!info || !l || at == &m->wires->links)
		return;
	*at = l->next;
	l->next = m->wires->links;
	m->wires->links = l;
}

void member_raft_flush_messages(struct member *m)
{
	for (struct raft_link *l = m->wires->links; l; l = l->next) {
		if (!l->up || !l->out.len)
			continue;
		secure_stream_send(l->conn, l->out.data, l->out.len);
		l->out.len = l->last = 0;
		if (l->out.size > QUEUE_KEEP)
			kddm_buf_free(&l->out);
	}
}

/* ---- sources ---- */

static void source_free(struct raft_source *s)
{
	kddm_message_reader_free(&s->reader);
	free(s);
}

static void source_closed(void *arg)
{
	struct raft_source *s = arg, **at = &s->m->wires->sources;

	while (*at != s)
		at = &(*at)->next;
	*at = s->next;
	s->gone = true;
	if (!s->reading)
		source_free(s);
}

static void source_end(struct raft_source *s)
{
	secure_conn_close_after_flush(s->conn);
	source_closed(s);
}

static bool take_message(void *arg, struct raft_message *message)
{
	struct raft_source *s = arg;

	if (s->gone || !s->m->raft) {
		kddm_message_clear(message);
		return false;
	}
	if (message->type == RAFT_APPEND_ENTRIES || message->type == RAFT_INSTALL_SNAPSHOT)
		s->leads = true;
	else if (message->type == RAFT_REQUEST_VOTE)
		s->leads = false;
	message->server_id = s->id;
	message->server_address = s->address;
	kddm_raft_receive(s->m->raft, message);
	return !s->gone;
}

static void source_data(void *arg, const void *data, size_t len)
{
	struct raft_source *s = arg;
	int r;

	s->reading = true;
	s->heard_ms = member_now_ms();
	r = kddm_message_read(&s->reader, data, len, take_message, s);
	s->reading = false;
	if (s->gone) {
		source_free(s);
	} else if (r < 0) {
		secure_conn_log_protocol_violation(s->conn,
						   "sent an invalid Raft message; connection closed");
		source_end(s);
	}
}

/* Close the oldest source if the per-node or overall limit is reached. */
static void evict_oldest_source(struct member *m, uint64_t id)
{
	struct raft_source *oldest = nullptr, *last = nullptr;
	unsigned int n = 0, all = 0;

	for (struct raft_source *s = m->wires->sources; s; s = s->next) {
		all++;
		last = s;
		if (s->id != id)
			continue;
		n++;
		oldest = s;
	}
	if (n >= SOURCES_MAX)
		source_end(oldest);
	else if (all >= SOURCES_ALL)
		source_end(last);
}

void member_raft_handle_hello(struct member *m, struct secure_conn *c, uint64_t id, const char *address)
{
	struct secure_stream_callbacks stream = {.data = source_data, .closed = source_closed};
	struct raft_source *s;

	if (!m->raft || !id || !address) {
		secure_conn_refuse_hello(c, KIND_BUSY, "try again later", "the contacted node is not ready");
		return;
	}
	s = must(calloc(1, sizeof(*s)));
	s->m = m;
	s->id = id;
	s->conn = c;
	snprintf(s->address, sizeof(s->address), "%s", address);
	stream.arg = s;
	if (secure_conn_start_streaming(c, &stream) < 0) {
		free(s);
		return;
	}
	evict_oldest_source(m, id);
	s->next = m->wires->sources;
	m->wires->sources = s;
}

bool member_raft_has_inbound_link(const struct member *m, uint64_t id)
{
	for (const struct raft_source *s = m->wires->sources; s; s = s->next)
		if (s->id == id)
			return true;
	return false;
}

bool member_raft_was_just_heard(const struct member *m, uint64_t id)
{
	for (const struct raft_source *s = m->wires->sources; s; s = s->next)
		if (s->id == id && member_now_ms() - s->heard_ms < MEMBER_SILENT_MS)
			return true;
	return false;
}

bool member_raft_sends_as_leader(const struct member *m, uint64_t id)
{
	for (const struct raft_source *s = m->wires->sources; s; s = s->next)
		if (s->id == id)
			return s->leads;
	return false;
}

void member_raft_close_links_to_node(struct member *m, uint64_t id)
{
	struct raft_source *s = m->wires->sources, *next;
	struct raft_link *l = link_find(m, id);

	for (; s; s = next) {
		next = s->next;
		if (s->id == id)
			source_end(s);
	}
	if (l)
		link_end(l);
}

void member_raft_transport_tick(struct member *m)
{
	struct raft_source *s = m->wires->sources, *next_source;
	struct raft_link *l = m->wires->links, *next;
	uint64_t now = member_now_ms();

	for (; l; l = next) {
		next = l->next;
		if (!l->conn)
			link_connect(l);
	}
	for (; s; s = next_source) {
		next_source = s->next;
		if (!kddm_message_is_begun(&s->reader) || now - s->heard_ms < PARTIAL_TIMEOUT_MS)
			continue;
		secure_conn_log_protocol_violation(
			s->conn, "sent an incomplete Raft message and timed out; connection closed");
		source_end(s);
	}
}

void member_raft_transport_stop(struct member *m)
{
	while (m->wires->links)
		link_end(m->wires->links);
	while (m->wires->sources)
		source_end(m->wires->sources);
}
