// SPDX-License-Identifier: GPL-2.0
/* Updates the ends of loopback TCP connections at the start and end of a migration. */
#include "userland/streams/loopback/splitting.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/streams/loopback/udp/datagram_moves.h"
#include "userland/streams/loopback/tcp/closed_peer.h"
#include "userland/streams/loopback/tcp/listener_moves.h"
#include "userland/streams/loopback/state/local_socket.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/loopback/tcp/pending.h"
#include "userland/streams/loopback/state/split_list.h"
#include "userland/streams/requests.h"
#include "userland/streams/loopback/state/reserve.h"
#include "userland/streams/loopback/tcp/tunnel_calls.h"
#include "userland/streams/loopback/tcp/upkeep.h"

static void set_node(struct end *e, const char *node)
{
	snprintf(e->node, sizeof(e->node), "%s", node ? node : "");
}

/* ---- outcome of a migration ---- */

struct outcome {
	const char *app, *node;
	enum streams_op op;
};

/*
 * p is the direction from end e. Check that its socket still exists, because a frozen socket can be closed
 * without sending FIN or RST.
 */
static bool apply_outcome(const struct split_conn *c, struct end *e, const struct loopback_pair *p,
			  const struct outcome *o)
{
	enum end_place was = e->place;

	if (strcmp(e->app, o->app))
		return false;
	e->place = end_after(was, o->op);
	if (was != e->place && o->op == STREAMS_WENT)
		set_node(e, o->node);
	if (o->op == STREAMS_WENT && o->node && !*o->node && e->place == END_ELSEWHERE && !*e->node)
		e->place = END_GONE;
	if (was != e->place && e->place == END_HERE && !c->pending && local_socket(p) == 0)
		e->place = END_GONE;
	return was != e->place;
}

/* A migrated end's socket is gone, so keep the kernel from reusing its port. */
static void update_hold(struct split_conn *c, const struct end *e, const struct loopback_pair *p)
{
	struct port_hold *h = split_hold(c, e);

	if (e->place == END_ELSEWHERE && !h->reservation)
		h->reservation = reserve_ports(p);
	if (e->place != END_FROZEN && e->place != END_COMES)
		reserve_end(&h->guard);
}

static void apply_to_both_ends(struct split_conn *c, void *arg)
{
	const struct loopback_pair back = {.from = c->pair.to, .to = c->pair.from};
	bool from = apply_outcome(c, &c->from, &c->pair, arg), to = apply_outcome(c, &c->to, &back, arg);

	if (!from && !to)
		return;
	if (from)
		update_hold(c, &c->from, &c->pair);
	if (to)
		update_hold(c, &c->to, &back);
	closed_peer_check(c);
	upkeep_probe(c);
	packets_changed(c);
}

/* Unaccepted connections go first, so that new ones cannot take their places in the accept queue. */
static void apply_to_all(struct outcome o)
{
	if (o.op == STREAMS_RUNS || o.op == STREAMS_STAYS)
		pending_resume(o.app);
	split_each(apply_to_both_ends, &o);
	listener_moves_over(o.app, o.op);
}

/*
 * A deferred STREAMS_RUNS. The supervisor gets its reply before the connections are updated; their packets
 * stay queued until then.
 */
static struct {
	bool is;
	char app[STREAMS_APP_MAX];
} runs;

static void apply_deferred_runs(void)
{
	if (runs.is)
		apply_to_all((struct outcome){runs.app, nullptr, STREAMS_RUNS});
	runs.is = false;
}

int64_t splitting_turn(int64_t now_ms)
{
	apply_deferred_runs();
	return pending_turn(now_ms);
}

void splitting_over(const char *app, enum streams_op op, const char *node)
{
	apply_deferred_runs();
	runs.is = op == STREAMS_RUNS;
	if (runs.is)
		snprintf(runs.app, sizeof(runs.app), "%s", app);
	else
		apply_to_all((struct outcome){app, node, op});
	datagrams_over(app, op, node);
}

/* ---- start of a migration ---- */

/* The guards must leave descriptors for everything else. */
static void guard_port(struct port_hold *h, const struct loopback_pair *p)
{
	h->guard = h->guard ?: reserve_source_port(p);
	if (h->guard > getdtablesize() / 2)
		reserve_end(&h->guard);
}

/*
 * Freeze the application's end on the source node, and record the other end's node in the entry. An unknown
 * connection has both ends here. So does one that reuses the ports of a finished split connection, because
 * the tc program saw it start locally.
 */
static int freeze_end(const char *app, const struct loopback_pair *p, json_t *entry)
{
	struct end *own, *other;
	bool known = split_find(p, &own, &other);
	struct split_conn *c = split_get(p, &own, &other);

	if (!c)
		return -ENOMEM;
	if (!known || own->place == END_ELSEWHERE || !loopback_takes(p))
		other->place = END_HERE;
	guard_port(split_hold(c, own), p);
	own->place = END_FROZEN;
	snprintf(own->app, sizeof(own->app), "%s", app);
	json_object_set_new(entry, "node",
			    json_string(other->place == END_ELSEWHERE && *other->node ? other->node
										      : requests_node));
	return pending_load(c, p, entry) ?: split_settle(c);
}

/* For each entry, return the local_socket() states of the arriving end and then of the other end. */
static int *sockets_here(json_t *list)
{
	size_t n = 2 * json_array_size(list), i;
	_free_ struct loopback_pair *p = must(calloc(n + 1, sizeof(*p)));
	int *state = must(calloc(n + 1, sizeof(*state)));
	json_t *entry;

	json_array_foreach(list, i, entry) if (split_list_pair(entry, &p[2 * i]) == 0)
		p[2 * i + 1] = (struct loopback_pair){.from = p[2 * i].to, .to = p[2 * i].from};
	local_sockets(p, n, state);
	return state;
}

/* A TIME_WAIT socket does not conflict. */
static bool is_taken(int state)
{
	return state > 0 && state != TCP_TIME_WAIT;
}

/*
 * `state` may be that of a reservation which an earlier entry has released. A request socket outlasts the
 * listener that left this node, so it is destroyed when the end returns. A restore replaces any time-wait socket.
 */
static bool is_in_use(const struct loopback_pair *p, int state)
{
	if (!is_taken(state))
		return false;
	if (state == TCP_SYN_RECV && !local_listener(&p->from))
		local_socket_destroy(p);
	return is_taken(local_socket(p)) && !local_socket_is_time_wait(p);
}

/*
 * Register the arriving end on the target node. Local knowledge of the other end takes precedence over the
 * entry, which may be stale. sockets comes from sockets_here().
 */
static int receive_end(const char *app, const struct loopback_pair *p, json_t *entry, const int sockets[2])
{
	const char *node = field_string(entry, "node");
	struct end *own, *other;
	bool known = split_find(p, &own, &other), here = node && strcmp(node, requests_node) == 0;
	struct split_conn *c = node && *node && strlen(node) < sizeof(own->node) ? split_get(p, &own, &other)
										 : nullptr;
	struct port_hold *hold;
	bool reserved;

	if (!c)
		return node ? -ENOMEM : -EINVAL;
	hold = split_hold(c, own);
	reserved = hold->reservation;
	guard_port(hold, p);
	reserve_end(&hold->reservation);
	if (!reserved && is_in_use(p, sockets[0])) {
		reserve_end(&hold->guard);
		return -EADDRINUSE;
	}
	/* the stored state is from an older connection */
	if (known && other->place == END_HERE && !is_taken(sockets[1])) {
		*other = (struct end){0};
		known = false;
	}
	/* The other end may have migrated on before its last known node failed. If not, `node` resets it. */
	if (other->place == END_GONE && !here)
		other->place = END_ELSEWHERE;
	own->place = END_COMES;
	snprintf(own->app, sizeof(own->app), "%s", app);
	if (!known && here)
		other->place = END_HERE;
	else if (other->place == END_ELSEWHERE && !here)
		set_node(other, node);
	return pending_load(c, p, entry) ?: split_settle(c);
}

static bool is_connection(json_t *entry)
{
	return json_object_get(entry, "other");
}

/*
 * Remove the unaccepted connections whose client no longer exists on any node. The supervisor recreates
 * those with a substitute client, because relaying them would end in a reset.
 */
static void omit_abandoned(json_t *list)
{
	for (size_t i = json_array_size(list); i--;) {
		json_t *entry = json_array_get(list, i);
		struct loopback_pair p;

		if (json_object_get(entry, "pending") && split_list_pair(entry, &p) == 0 &&
		    !loopback_takes(&p) &&
		    local_socket(&(struct loopback_pair){.from = p.to, .to = p.from}) == 0)
			json_array_remove(list, i);
	}
}

/* `sockets` is NULL on the source node, and comes from sockets_here() on the target. */
static int register_entries(const char *app, json_t *list, size_t from, const int *sockets)
{
	enum streams_op op = sockets ? STREAMS_MEET : STREAMS_PART;
	int err = 0;

	for (size_t i = from; !err && i < json_array_size(list); i++) {
		json_t *entry = json_array_get(list, i), *port = json_object_get(entry, "listener");
		struct loopback_pair p;

		if (port)
			listener_moves_begin(app, op, (uint16_t)json_integer_value(port));
		else if (!is_connection(entry))
			datagrams_part(app, op, entry);
		else if ((err = split_list_pair(entry, &p)) == 0)
			err = sockets ? receive_end(app, &p, entry, sockets + 2 * i)
				      : freeze_end(app, &p, entry);
	}
	return err;
}

static int begin_on_source(const char *app, json_t *list, int file)
{
	size_t listed;
	int err;

	omit_abandoned(list);
	listed = json_array_size(list);
	err = register_entries(app, list, 0, nullptr);
	if (err)
		return err;
	pending_list_absent(app, list);
	datagrams_list_peers(app, list);
	return register_entries(app, list, listed, nullptr) ?: pending_save(list) ?: split_list_write(file, list);
}

/* A deferred port would lose the unaccepted connections that a supervisor recreates without a mark. */
static void omit_listeners(json_t *list)
{
	for (size_t i = json_array_size(list); i--;)
		if (json_object_get(json_array_get(list, i), "listener"))
			json_array_remove(list, i);
}

static int begin_on_target(const char *app, json_t *list, bool marks)
{
	_free_ int *sockets = nullptr;

	if (!marks)
		omit_listeners(list);
	sockets = sockets_here(list);
	return register_entries(app, list, 0, sockets);
}

int splitting_begin(const char *app, enum streams_op op, int file, bool marks)
{
	int err;
	json_t *list = split_list_read(file, &err), *entry;
	struct loopback_pair p;
	size_t i;

	if (!list)
		return err;
	tunnel_calls_pause();
	apply_deferred_runs();
	json_array_foreach(list, i, entry) err = err ?: is_connection(entry) ? split_list_pair(entry, &p) : 0;
	err = err ?: packets_begin();
	if (!err)
		err = op == STREAMS_PART ? begin_on_source(app, list, file)
					 : begin_on_target(app, list, marks);
	if (err < 0)
		splitting_over(app, op == STREAMS_PART ? STREAMS_STAYS : STREAMS_UNDONE, nullptr);
	json_decref(list);
	return err;
}
