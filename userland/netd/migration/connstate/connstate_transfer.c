// SPDX-License-Identifier: GPL-2.0
#include "connstate_transfer.h"

#include <errno.h>
#include <openssl/evp.h>

#include "connstate_scope.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/migration/source/methods/socket_precopy.h"
#include "userland/netd/migration/source/source.h"

#define WHAT "cannot migrate the connection tracking entries"

#define RECORDS_PER_REQUEST 2048 /* they fit into PEER_MESSAGE_MAX in any case */
#define PRECOPY_MIN_SECONDS 300	 /* a pre-copied entry must not expire before the switchover */

/* ---- source ---- */

static void on_answer(void *arg, int status, json_t *answer)
{
	struct move_source *s = arg;
	struct move_connstate *c = &s->connstate;

	if (!c->status && !c->error) {
		c->status = status;
		c->error = json_object_get(answer, "error") ? json_incref(answer) : nullptr;
	}
	if (!--c->unanswered && c->is_awaited) {
		c->is_awaited = false;
		step_runner_deliver_reply(&s->steps, c->status, nullptr, c->error);
	}
	move_source_unref(s);
}

static void send_request(struct move_source *s, const struct connstate_record *records, size_t n)
{
	size_t len;
	_free_ uint8_t *data = connstate_encode(records, n, &len);
	_free_ char *text = must(malloc(len / 3 * 4 + 5));
	json_auto_t *request = nullptr;

	EVP_EncodeBlock((unsigned char *)text, data, (int)len);
	request = ENCODE(connstate_request, .move = {s->app, s->id}, .records = text);
	s->pending++;
	s->connstate.unanswered++;
	peer_call(s->netd->peers, s->dst, move_connstate_call.name, request, MOVE_PEER_MS, on_answer, s);
}

static bool is_tied_client(const struct connstate_ports *ports, const struct connstate_addresses *addresses,
			   const struct connstate_record *r)
{
	return r->sends == CONNTRACK_REPLY && r->entry.status & IPS_NAT_MASK &&
	       connstate_is_tied(ports, addresses, r);
}

static int by_tuples(const void *a, const void *b)
{
	return memcmp(a, b, offsetof(struct connstate_record, entry.tcp_state));
}

/* The next packet renews the timeout, and the import ignores the flags that ordinary traffic changes. */
static bool is_precopied(const struct move_connstate *c, const struct connstate_record *r)
{
	const uint8_t ignored = IP_CT_TCP_FLAG_DATA_UNACKNOWLEDGED | IP_CT_TCP_FLAG_MAXACK_SET;
	const struct connstate_record *old =
		c->precopied.n ? bsearch(r, c->precopied.at, c->precopied.n, sizeof(*r), by_tuples) : nullptr;
	struct connstate_record now = *r;

	if (!old)
		return false;
	now.entry.timeout = old->entry.timeout;
	for (int d = 0; d < CONNTRACK_DIRECTIONS; d++)
		now.entry.tcp_flags[d] = (now.entry.tcp_flags[d] & ~ignored) |
					 (old->entry.tcp_flags[d] & ignored);
	return !memcmp(&now, old, sizeof(now));
}

/* The packets of a tied client keep arriving here, so its entry is of no use to the target. */
static void send_untied(struct move_source *s, const struct connstate_record *records, size_t n)
{
	struct connstate_ports ports = connstate_ports_of(s->netd, s->app);
	struct connstate_addresses addresses = connstate_addresses_of(s->netd);
	struct connstate_records untied = {0};

	for (size_t i = 0; i < n; i++)
		if (!is_tied_client(&ports, &addresses, &records[i]) &&
		    !is_precopied(&s->connstate, &records[i]))
			vector_push(untied, records[i]);
	for (size_t at = 0; at < untied.n && !s->connstate.status; at += RECORDS_PER_REQUEST)
		send_request(s, untied.at + at,
			     untied.n - at < RECORDS_PER_REQUEST ? untied.n - at : RECORDS_PER_REQUEST);
	vector_free(untied);
	connstate_addresses_free(&addresses);
	connstate_ports_free(&ports);
}

/* `err` is the result of the export. */
static void send_new_records(struct move_source *s, int err)
{
	struct move_connstate *c = &s->connstate;

	c->status = c->status ?: err;
	if (c->status || c->sent == c->records.n)
		return;
	send_untied(s, c->records.at + c->sent, c->records.n - c->sent);
	c->sent = c->records.n;
}

void move_connstate_send_accepted(struct move_source *s)
{
	if (s->connstate.has_accepted)
		return;
	s->connstate.has_accepted = true;
	send_new_records(s, connstate_export_accepted(s->netd, s->app, &s->connstate.records));
}

static bool await_answers(struct move_source *s)
{
	struct move_connstate *c = &s->connstate;

	c->is_awaited = c->unanswered;
	if (c->is_awaited)
		pause_watchdog_set_wait_condition(s->pause, 0, "%s tracks the connections",
						  move_source_target_name(s));
	else
		step_runner_deliver_reply(&s->steps, c->status, nullptr, c->error);
	return true;
}

static bool is_lasting(const struct connstate_record *r)
{
	return r->kind == CONNSTATE_TRACKED && r->entry.tcp_state == TCP_CONNTRACK_ESTABLISHED &&
	       r->entry.timeout >= PRECOPY_MIN_SECONDS && !(r->entry.status & IPS_NAT_MASK);
}

/* The target deletes the entries whose connections end before the freeze; see connstate_complete(). */
static bool precopy(void *arg)
{
	struct move_source *s = arg;
	struct connstate_records all = {0}, lasting = {0};

	if (!move_sockets_wants_precopy(s) || !conntrack_has_entries())
		return false;
	s->connstate.status = connstate_export_accepted(s->netd, s->app, &all);
	vector_each(r, all)
		if (is_lasting(r))
			vector_push(lasting, *r);
	vector_free(all);
	if (lasting.n)
		qsort(lasting.at, lasting.n, sizeof(*lasting.at), by_tuples);
	send_untied(s, lasting.at, lasting.n);
	s->connstate.precopied = lasting;
	return await_answers(s);
}

const struct operation_step source_connstate_precopy = {.begin = precopy, .what = WHAT};

static bool send_opened(void *arg)
{
	struct move_source *s = arg;

	move_connstate_send_accepted(s);
	send_new_records(s, connstate_export_opened(s->netd, s->app, &s->connstate.records));
	if (s->connstate.target_tracks) /* the scan adds a millisecond to the freeze */
		send_new_records(s, connstate_export_loopback(s->netd, s->app, &s->connstate.records));
	return await_answers(s);
}

/* The flows may have changed since the check. Few applications have entries for which the freeze must repeat it. */
static bool check_again(void *arg, json_t *answer)
{
	struct move_source *s = arg;
	bool is_special = false;

	vector_each(r, s->connstate.records)
		is_special |= r->entry.status & IPS_NAT_MASK || *r->entry.helper;
	if (is_special)
		connstate_check_flows(s->netd, s->app, s->checked.notes);
	return move_source_admit_losses(s);
}

const struct operation_step source_connstate = {.begin = send_opened, .done = check_again, .what = WHAT};

void move_connstate_finish_on_source(struct move_source *s)
{
	connstate_forget(s->netd, &s->connstate.records);
}

void move_connstate_free(struct move_connstate *c)
{
	vector_free(c->records);
	vector_free(c->precopied);
	json_decref(c->error);
}

/* ---- target ---- */

static int decode(struct connstate_records *records, const char *text)
{
	const size_t len = strlen(text);
	_free_ uint8_t *data = must(malloc(len + 1));
	const int padded = EVP_DecodeBlock(data, (const unsigned char *)text, (int)len);

	/* The result includes up to two bytes of padding, and records consist of 32-bit words. */
	return padded < 0 ? -EBADMSG : connstate_decode(records, data, (size_t)padded & ~(size_t)3);
}

json_t *move_connstate_receive(struct netd *n, struct connstate_records *records, json_t *request)
{
	const size_t first = records->n;
	const int err = decode(records, DECODE(connstate_request, request).records ?: "")
				?: connstate_import(n, records, first);

	if (err == -ENOMEM)
		return answer_error_of(KIND_TARGET_LIMIT, "raise net.netfilter.nf_conntrack_max there",
				       "the target's connection tracking table is full");
	if (err == -EOPNOTSUPP)
		return answer_error_of(KIND_TARGET_NETWORK, "load the same NAT rules there",
				       "a connection uses NAT, but the target's firewall has no NAT chain");
	if (err)
		return answer_error("load nf_conntrack_netlink and the same NAT rules there",
				    "the target's kernel rejects an entry: %s", strerror(-err));
	return json_object();
}
