// SPDX-License-Identifier: GPL-2.0
/*
 * A foreground supervisor stays on its node when its application migrates. It gets a stream to the
 * supervisor on the application's new node, which carries stdio, signals and the exit status (frames:
 * lib/proto/supervisor/supervisor.h). The stream passes through netd on both nodes and breaks when either exits, so this
 * file also re-establishes it.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "migration_int.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/membership/member.h"

#define RETRY_MS	 1000
#define STARTUP_RETRY_MS 100 /* retry interval while netd is still starting */
#define TRIES		 30  /* retries after the application exits; its last supervisor waits this long */
#define AGAIN_MS	 1000
#define LOST_MS		 60000 /* longer than any connection attempt takes */

struct introduction {
	struct introduction *next;
	struct netd *netd;
	char app[APP_NAME_MAX];
	uint32_t node;
	char place[NODE_NAME_MAX]; /* the node's name, if the node list was not known yet */
	int tries;
	uint64_t began; /* event loop time of the last attempt */
};

static void connect_stdio(struct introduction *i);

static void introduction_end(struct introduction *i)
{
	struct introduction **p = i->netd->moves ? &i->netd->moves->introductions : nullptr;

	while (p && *p != i)
		p = &(*p)->next;
	if (p)
		*p = i->next;
	free(i);
}

static void retry(void *arg)
{
	connect_stdio(arg);
}

/* The supervisor has the stream. Start over if the application has migrated again in the meantime. */
static void on_stream_passed(void *arg, int status, json_t *ok, json_t *error)
{
	struct introduction *i = arg;
	struct app_record v;

	if (status != -ENOTCONN && apps_lookup_if_started_here(i->netd, i->app, &v) && v.node != i->node)
		connect_stdio(i);
	else
		introduction_end(i);
}

static void stdio_stream(void *arg, int status, int fd)
{
	struct introduction *i = arg;
	_close_ int stream = fd;
	struct supervisor *k =
		i->netd->apps
			? supervisors_find_by_app_name(apps_get_supervisor_connections(i->netd->apps), i->app)
			: nullptr;
	struct app_record v;
	bool lives = k && apps_lookup_if_started_here(i->netd, i->app, &v);

	if (!k) {
		introduction_end(i);
		return;
	}
	if (status < 0 && (lives || (member_node_is_alive(i->netd->member, i->node) && ++i->tries < TRIES))) {
		log_warn("%s: cannot open the stdio stream to %s: %s", i->app,
			 member_node_name(i->netd->member, i->node),
			 rpc_reply_describe_failure(status, nullptr));
		deferred_call_schedule(i->netd->loop, RETRY_MS, retry, i);
		return;
	}
	if (status < 0) {
		apps_notify_supervisor_app_lost(i->netd, i->app, i->node);
		introduction_end(i);
		return;
	}
	supervisor_send_request(
		k, REQUEST(moved, .node = lives ? member_node_name(i->netd->member, i->node) : nullptr),
		stream, SUPERVISOR_MS, on_stream_passed, i);
}

/* Open the stream to the application's current node, or to its last node if it has exited. */
static void connect_stdio(struct introduction *i)
{
	struct netd *n = i->netd;
	struct supervisor *k =
		n->apps ? supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), i->app)
			: nullptr;
	struct app_record v;
	json_t *hello;

	if (k && !apps_initial_reconcile_is_done(
			 n)) { /* the application's location and the node list are not known yet */
		deferred_call_schedule(i->netd->loop, STARTUP_RETRY_MS, retry, i);
		return;
	}
	if (k && apps_lookup_if_started_here(n, i->app, &v))
		i->node = v.node;
	else if (k && !i->node && *i->place)
		i->node = member_find_node_by_name(n->member, i->place);
	if (supervisor_get_lifecycle_state(k) != SUPERVISOR_MOVED ||
	    i->node == member_own_node_number(n->member) || app_successor(n, i->app) == SUCCESSOR_SHADOW) {
		introduction_end(i);
		return;
	}
	hello = ENCODE(app_request, .app = i->app);
	i->began = uv_now(n->loop);
	peer_stream_open(n->peers, i->node, "stdio", hello, stdio_stream, i);
	json_decref(hello);
}

/*
 * True if a connection attempt is in progress. Attempts older than LOST_MS are ignored: one that was
 * pending when this node left the cluster never completes.
 */
static bool is_connecting(struct netd *n, const char *app)
{
	for (struct introduction *i = n->moves->introductions; i; i = i->next)
		if (strcmp(i->app, app) == 0 && uv_now(n->loop) - i->began < LOST_MS)
			return true;
	return false;
}

static void introduce(struct netd *n, const char *app, uint32_t node, const char *place)
{
	struct introduction *i = is_connecting(n, app) ? nullptr : must(calloc(1, sizeof(*i)));

	for (struct introduction *old = n->moves->introductions; old && node; old = old->next)
		if (!strcmp(old->app, app) && !member_node_is_alive(n->member, old->node))
			old->node =
				node; /* the application has resumed from its shadow, and may exit before the retry */
	if (!i)
		return; /* a second stream would only replace the pending one */
	i->netd = n;
	i->node = node;
	snprintf(i->app, sizeof(i->app), "%s", app);
	snprintf(i->place, sizeof(i->place), "%s", place ?: "");
	i->next = n->moves->introductions;
	n->moves->introductions = i;
	connect_stdio(i);
}

void move_stdio_connect_for_exited_app_output(struct netd *n, const char *app, uint32_t node)
{
	introduce(n, app, node, nullptr);
}

void move_stdio_connect_to_app_node(struct netd *n, const char *app)
{
	struct app_record v;

	if (apps_lookup_if_started_here(n, app, &v))
		move_stdio_connect_for_exited_app_output(n, app, v.node);
}

/* ---- applications that have lost the stream to their original supervisor ---- */

static void on_redirected(void *arg, int status, json_t *ok, json_t *error)
{
	_free_ char *app = arg;

	if (ok)
		log_notice("%s: the original supervisor is gone; output now goes to the log", app);
}

/*
 * Redirect the output to the log because nothing relays it any more. A supervisor that is detached or
 * attached to a local user rejects this request.
 */
static void redirect_to_log(struct netd *n, const char *app)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);

	if (k)
		supervisor_send_request(k, REQUEST(stdio), -1, SUPERVISOR_MS, on_redirected,
					must(strdup(app)));
}

/*
 * A "stdio-again" query to the node of the original supervisor, repeated until that node replies or is
 * declared dead. There is at most one per application.
 */
struct question {
	struct question *next;
	struct netd *netd;
	uint32_t origin;
	char app[APP_NAME_MAX];
};

static struct question *questions;

static void question_end(struct question *q)
{
	struct question **p = &questions;

	while (*p != q)
		p = &(*p)->next;
	*p = q->next;
	free(q);
}

static void question_ask(void *arg);

/* A restarting netd or a network failure does not mean that the supervisor is gone, so retry. */
static void on_origin_reply(void *arg, int status, json_t *answer)
{
	struct question *q = arg;

	if (status < 0 && q->netd->apps && member_node_is_alive(q->netd->member, q->origin)) {
		deferred_call_schedule(q->netd->loop, AGAIN_MS, question_ask, q);
		return;
	}
	if (q->netd->apps && (status < 0 || DECODE(error_reply, answer).text))
		redirect_to_log(q->netd, q->app);
	question_end(q);
}

static void question_ask(void *arg)
{
	struct question *q = arg;
	json_t *request = ENCODE(app_request, .app = q->app);

	if (q->netd->apps)
		peer_call(q->netd->peers, q->origin, "stdio-again", request, MOVE_PEER_MS, on_origin_reply,
			  q);
	else
		question_end(q);
	json_decref(request);
}

/* Returns the node of the original supervisor. A restored checkpoint has it only in the record. */
static uint32_t origin_of(struct netd *n, struct supervisor *k)
{
	const char *name = supervisor_get_status(k)->origin;
	struct app_record v;

	if (*name)
		return member_find_node_by_name(n->member, name);
	return tables_read_app_record(&n->sets, supervisor_get_app_name(k), &v, nullptr) ? v.origin : 0;
}

/*
 * If the original supervisor still exists, its node opens a new stream. Otherwise the output goes to the
 * log.
 */
static void ask_origin(struct netd *n, struct supervisor *k)
{
	uint32_t origin = origin_of(n, k);
	struct question *q = questions;

	if (!origin || origin == member_own_node_number(n->member)) {
		redirect_to_log(n, supervisor_get_app_name(k));
		return;
	}
	while (q && strcmp(q->app, supervisor_get_app_name(k)))
		q = q->next;
	if (q)
		return;
	q = must(calloc(1, sizeof(*q)));
	q->netd = n;
	q->origin = origin;
	snprintf(q->app, sizeof(q->app), "%s", supervisor_get_app_name(k));
	q->next = questions;
	questions = q;
	question_ask(q);
}

/*
 * True if the original supervisor may be on this node. One that has exited or is still requesting the name
 * does not count, unlike one that awaits the result of a start on another node. Right after netd starts, its
 * hello may not have arrived yet.
 */
static bool supervisor_may_exist(struct netd *n, const char *app)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);

	if (supervisor_get_lifecycle_state(k) == SUPERVISOR_STARTING)
		return DECODE(supervisor_hello, supervisor_get_status_json(k)).submission;
	return k ? supervisor_get_lifecycle_state(k) != SUPERVISOR_EXITED &&
			       supervisor_get_lifecycle_state(k) != SUPERVISOR_WAITING
		 : supervisors_connect_by_app_name(apps_get_supervisor_connections(n->apps), app) == 0;
}

static void peer_stdio_again(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const char *app = DECODE(app_request, request).app;

	if (!supervisor_may_exist(n, app)) {
		peer_call_send_reply(call, answer_error(REMEDY_APP_STATE,
							"the application has no supervisor on this node"));
		return;
	}
	peer_call_send_reply(call, json_object());
	move_stdio_connect_for_exited_app_output(n, app, from);
}

void move_stdio_on_stream_lost(struct netd *n, const char *app, const char *place)
{
	uint32_t node = place && *place ? member_find_node_by_name(n->member, place) : 0;
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
	struct app_record v;

	if (!k || is_connecting(n, app))
		return;
	if (!apps_initial_reconcile_is_done(n) && supervisor_get_lifecycle_state(k) != SUPERVISOR_MOVED)
		return; /* this runs again after reconciliation */
	if (!apps_initial_reconcile_is_done(n))
		introduce(n, app, 0, place);
	else if (supervisor_get_lifecycle_state(k) != SUPERVISOR_MOVED)
		ask_origin(n, k);
	else if (apps_lookup_if_started_here(n, app, &v))
		move_stdio_connect_to_app_node(n, app);
	else if (node && member_node_is_alive(n->member, node))
		move_stdio_connect_for_exited_app_output(
			n, app, node); /* it exited there, but output may still be pending */
	else
		apps_notify_supervisor_app_lost(n, app, node);
}

void move_stdio_redirect_to_log_if_origin_down(struct netd *n, const char *app)
{
	struct app_record v;

	if (tables_read_app_record(&n->sets, app, &v, nullptr) && !(v.flags & APP_DETACHED) &&
	    !member_node_is_alive(n->member, v.origin))
		redirect_to_log(n, app);
}

static void peer_stdio(void *arg, uint32_t from, json_t *hello, int fd)
{
	struct netd *n = arg;
	_close_ int stream = fd;
	const char *app = DECODE(app_request, hello).app;

	supervisor_send_request(supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app),
				REQUEST(stdio), stream, SUPERVISOR_MS, supervisor_ignore_reply, nullptr);
}

/* When an application changes nodes, reconnect its original supervisor if that is on this node. */
static void app_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	char app[APP_NAME_MAX];

	if (old->owner == obj->owner)
		return;
	tables_key_to_app_name(obj, app);
	move_stdio_connect_to_app_node(arg, app);
}

static const struct kddm_observer_ops app_linker = {
	.update = app_updated,
};

int move_stdio_register_handlers(struct netd *n)
{
	int err = peer_register_call_handler(n->peers, "stdio-again", peer_stdio_again, n);

	err = err ?: peer_register_stream_handler(n->peers, "stdio", peer_stdio, n);
	return err ?: kddm_add_observer(n->sets.apps, &app_linker, n);
}
