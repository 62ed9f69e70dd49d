// SPDX-License-Identifier: GPL-2.0
/* Compares an application's localhost before and after a migration; see localhost_relay.h. */
#include "localhost_relay.h"

#include <netinet/in.h>
#include <stdio.h>

#include "bpf/loopback/loopback_call.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/migration/source/source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/system/vip/tunnel.h"
#include "userland/netd/streams/held.h"
#include "userland/netd/streams/homes.h"
#include "userland/netd/streams/ready.h"
#include "userland/netd/streams/served.h"
#include "userland/netd/streams/streams.h"

#define OPEN_MS		   2000 /* an unresponsive node must not delay a migration for the sake of a note */
#define NAMES_TEXT_MAX	   2048
#define DATAGRAMS_TEXT_MAX 16384

/* Returns false if the application has exited. */
static bool find_home(const struct move_source *s, char home[NODE_NAME_MAX], enum streams_mode *mode)
{
	struct app_record v;

	if (!tables_read_app_record(&s->netd->sets, s->app, &v, nullptr))
		return false;
	snprintf(home, NODE_NAME_MAX, "%s", app_home_node(s->netd, &v));
	*mode = app_localhost_mode(s->netd, &v);
	return true;
}

/* ---- queries ---- */

/* In the mode follow, the names do not depend on the node, so they are not needed. */
static bool ask(struct move_source *s, uint32_t node)
{
	char home[NODE_NAME_MAX];
	enum streams_mode mode;

	if (node_localhost_mode(s->netd) != STREAMS_AUTO || !find_home(s, home, &mode))
		return false;
	return step_runner_call_peer(&s->steps, node, SERVED_REQUEST,
				     ENCODE(localhost_request, .home = mode == STREAMS_AUTO ? home : nullptr,
					    .target = move_source_target_name(s)),
				     SERVED_MS);
}

static bool ask_target(void *arg)
{
	struct move_source *s = arg;

	return ask(s, s->dst);
}

static bool on_target_reply(void *arg, json_t *answer)
{
	((struct move_source *)arg)->localhost.target = json_incref(answer);
	return true;
}

const struct operation_step source_localhost_target = {.begin = ask_target, .done = on_target_reply};

static bool ask_source(void *arg)
{
	struct move_source *s = arg;

	return DECODE(localhost_reply, s->localhost.target).names &&
	       ask(s, member_own_node_number(s->netd->member));
}

static bool on_source_reply(void *arg, json_t *answer)
{
	((struct move_source *)arg)->localhost.source = json_incref(answer);
	return true;
}

const struct operation_step source_localhost_source = {
	.begin = ask_source, .done = on_source_reply, .failed = step_ignore_failure};

static bool ask_home(void *arg)
{
	struct move_source *s = arg;
	struct move_localhost_server_replies *l = &s->localhost;
	struct member *m = s->netd->member;
	char home[NODE_NAME_MAX];
	enum streams_mode mode;
	uint32_t node = l->source && find_home(s, home, &mode) ? member_find_node_by_name(m, home) : 0;

	if (node == s->dst || node == member_own_node_number(m)) {
		l->home = json_incref(node == s->dst ? l->target : l->source);
		return false;
	}
	return node && member_node_is_alive(m, node) && ask(s, node);
}

static bool on_home_reply(void *arg, json_t *answer)
{
	((struct move_source *)arg)->localhost.home = json_incref(answer);
	return true;
}

const struct operation_step source_localhost_home = {
	.begin = ask_home, .done = on_home_reply, .failed = step_ignore_failure};

/* This asks all nodes, so skip it unless an earlier migration may have left a connection behind. */
static bool ask_open(void *arg)
{
	struct move_source *s = arg;
	struct app_record v;

	return s->localhost.source && json_array_size(s->checked.parted) &&
	       tables_read_app_record(&s->netd->sets, s->app, &v, nullptr) && v.moved_ms &&
	       step_runner_call_peer(&s->steps, member_own_node_number(s->netd->member), HELD_OPEN_REQUEST,
				     ENCODE(app_request, .app = s->app), OPEN_MS);
}

static bool on_open_reply(void *arg, json_t *answer)
{
	((struct move_source *)arg)->localhost.open = json_incref(DECODE(open_servers, answer).open);
	return true;
}

const struct operation_step source_localhost_open = {
	.begin = ask_open, .done = on_open_reply, .failed = step_ignore_failure};

bool move_localhost_can_relay_conns(const struct move_source *s)
{
	return node_localhost_mode(s->netd) == STREAMS_FOLLOW ||
	       localhost_reply_has_relay_enabled(s->localhost.target);
}

char *move_localhost_target_sockets(const struct move_source *s)
{
	_free_ char *list = nullptr;
	size_t len;
	FILE *f = must(open_memstream(&list, &len));
	const char *name;
	json_t *value;

	json_object_foreach(DECODE(localhost_reply, s->localhost.target).datagrams, name, value)
	{
		if (ftell(f) < DATAGRAMS_TEXT_MAX)
			fprintf(f, "\n%s\n", name);
	}
	return fclose(f) == 0 && len ? take_ptr(list) : nullptr;
}

void move_localhost_server_replies_free(struct move_localhost_server_replies *l)
{
	json_decref(l->target);
	json_decref(l->source);
	json_decref(l->home);
	json_decref(l->open);
}

/* ---- starting ssi-streams ---- */

/* Each try lasts READY_MS / 2. */
#define READY_TRIES   4
#define LOADING_TRIES 19

static bool await_streams(struct move_source *s, uint32_t node)
{
	return s->plan.streams &&
	       step_runner_call_peer(&s->steps, node, READY_REQUEST, json_object(), READY_MS);
}

/* The target goes first, so that both nodes start ssi-streams at the same time. */
static bool await_there(void *arg)
{
	struct move_source *s = arg;

	if (s->plan.streams)
		streams_wake(s->netd);
	return await_streams(s, s->dst);
}

static bool await_here(void *arg)
{
	struct move_source *s = arg;

	return await_streams(s, member_own_node_number(s->netd->member));
}

/*
 * In the mode auto, an application without local connections can migrate without ssi-streams. Others wait
 * longer, because ssi-streams may answer late on a busy node.
 */
static enum step_failure on_streams_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	if (status < 0)
		return STEP_FAILS;
	if (field_true(error, "loading") && s->steps.tries < LOADING_TRIES)
		return STEP_AGAIN;
	if (node_localhost_mode(s->netd) != STREAMS_AUTO)
		return STEP_CONTINUES;
	if (json_array_size(s->checked.parted))
		return s->steps.tries < READY_TRIES ? STEP_AGAIN : STEP_FAILS;
	loss_report(s->app, KIND_CONNECTIONS, "see `netctl check`",
		    "cannot relay the application's local connections: %s",
		    rpc_reply_describe_failure(status, error));
	s->plan.streams = false;
	return STEP_CONTINUES;
}

static bool on_ready_there(void *arg, json_t *answer)
{
	((struct move_source *)arg)->plan.pending = DECODE(streams_ready, answer).pending;
	return true;
}

/* The source recreates the connections after a rollback. */
static bool on_ready_here(void *arg, json_t *answer)
{
	((struct move_source *)arg)->plan.pending &= DECODE(streams_ready, answer).pending;
	return true;
}

const struct operation_step source_streams_there = {.begin = await_there,
						    .done = on_ready_there,
						    .failed = on_streams_failed,
						    .what = "cannot relay local connections on the target"};
const struct operation_step source_streams_here = {.begin = await_here,
						   .done = on_ready_here,
						   .failed = on_streams_failed,
						   .what = "cannot relay local connections"};

/* ---- notes ---- */

static bool serves(json_t *answer, const char *name)
{
	return json_object_get(DECODE(localhost_reply, answer).names, name) ||
	       json_object_get(DECODE(localhost_reply, answer).datagrams, name);
}

/* Returns 0 for the name of a UNIX socket. */
static uint16_t port_of(const char *name)
{
	unsigned short port = 0;

	return sscanf(name, "localhost:%hu", &port) == 1 ? port : 0;
}

/* Every node is expected to have its own netd, resolver and so on, so these need no note. */
static bool is_per_node(const struct netd *n, const char *name)
{
	uint16_t port = port_of(name);

	return port == n->conf.port || (port == TUNNEL_PORT && strchr(name, '/')) ||
	       loopback_is_node_service(port, strchr(name, '/'));
}

/* Returns the node that serves a name of the home's localhost, or 0. */
static uint32_t home_server(const struct move_source *s, const char *home, const char *name)
{
	struct homes_route way = {0};
	uint16_t port = port_of(name);

	if (port)
		way = homes_route(s->netd, home, strchr(name, '/') ? IPPROTO_UDP : IPPROTO_TCP, port);
	if (*way.app)
		return way.node;
	return serves(s->localhost.home, name) ? member_find_node_by_name(s->netd->member, home) : 0;
}

/* `changes` groups the names by the text of their note. */
static void compare(const struct move_source *s, const char *home, const char *name, json_t *changes)
{
	const struct move_localhost_server_replies *l = &s->localhost;
	struct member *m = s->netd->member;
	uint32_t fallback = localhost_reply_has_relay_enabled(l->target) ? home_server(s, home, name) : 0;
	uint32_t before = serves(l->source, name) ? member_own_node_number(m) : fallback;
	uint32_t after = serves(l->target, name) ? s->dst : fallback;
	char reason[256];

	if (l->home == l->target && fallback) /* includes the sockets held for other applications */
		after = fallback;
	if (!before || before == after || is_per_node(s->netd, name))
		return;
	before = member_find_node_by_name(m, field_text(json_object_get(l->open, name), "node")) ?: before;
	if (before == after)
		return;
	if (after)
		snprintf(reason, sizeof(reason),
			 "new connections reach the server on %s instead of the one on %s",
			 member_node_name(m, after), member_node_name(m, before));
	else
		snprintf(reason, sizeof(reason), "new connections no longer reach the server on %s",
			 member_node_name(m, before));
	if (!json_object_get(changes, reason))
		json_object_set_new(changes, reason, json_object());
	json_object_set_new(json_object_get(changes, reason), name, json_true());
}

static json_t *join_names(json_t *names)
{
	char text[NAMES_TEXT_MAX + 256] = "";
	size_t len = 0, left = json_object_size(names);
	const char *name;
	json_t *value;

	json_object_foreach(names, name, value)
	{
		if (len + strlen(name) > NAMES_TEXT_MAX)
			return json_sprintf("%s and %zu more", text, left);
		len += (size_t)sprintf(text + len, "%s%s", len ? ", " : "", name);
		left--;
	}
	return json_string(text);
}

void move_localhost_note_names_changing_server(const struct move_source *s, json_t *notes)
{
	const struct move_localhost_server_replies *l = &s->localhost;
	char home[NODE_NAME_MAX];
	enum streams_mode mode;
	json_t *changes, *value;
	const char *key;

	if (!l->source || !find_home(s, home, &mode))
		return;
	changes = json_object();
	json_object_foreach(DECODE(localhost_reply, l->source).names, key, value)
		compare(s, home, key, changes);
	json_object_foreach(DECODE(localhost_reply, l->target).names, key, value)
		compare(s, home, key, changes);
	json_object_foreach(DECODE(localhost_reply, l->source).datagrams, key, value)
	{
		if (*key == '/' && serves(l->target, key))
			compare(s, home, key, changes);
	}
	json_object_foreach(changes, key, value)
	{
		json_auto_t *names = join_names(value);

		json_array_append_new(
			notes,
			answer_blocker(KIND_ENVIRONMENT, json_string_value(names) ?: "",
				       "to keep using one node's servers, start it with `ssi-run --home "
				       "NODE` (for a service, use `netctl service set`)",
				       "%s, once the application has closed its connections to that server",
				       key));
	}
	json_decref(changes);
}
