// SPDX-License-Identifier: GPL-2.0
/* Starts ssi-streams, answers its queries, and opens connections for it to other nodes. */
#include "streams.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "userland/netd/datapath/socket_tracking.h"
#include "userland/lib/proto/messages/streams.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/netd/tables/records/suspended_table.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/records/suspended_table.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/streams/adopted.h"
#include "userland/netd/streams/cut.h"
#include "userland/netd/streams/homes.h"
#include "userland/netd/streams/ready.h"
#include "userland/netd/streams/renewed.h"
#include "userland/netd/streams/served.h"
#include "userland/netd/streams/socket_names.h"

/* ---- the ssi-streams process ---- */

#define MIN_RESTART_INTERVAL_MS 1000
#define RESTART_DELAY_MS	5000 /* restart delay; supervisors wait twice as long for ssi-streams */

static void wake_later(void *arg)
{
	struct netd *n = arg;

	if (n->member) /* otherwise netd is shutting down */
		streams_wake(n);
}

/* Restart ssi-streams after an abnormal exit, with a delay if the previous instance also died just now. */
static void process_exited(void *arg, const struct spawn_result *result)
{
	static uint64_t last;
	struct netd *n = arg;
	uint64_t now = uv_now(n->loop);

	if (!result->failure)
		return;
	log_err("ssi-streams terminated unexpectedly: local connections of migrated applications may "
		"be lost");
	if (!last || now - last > MIN_RESTART_INTERVAL_MS)
		streams_wake(n);
	else
		deferred_call_schedule(n->loop, RESTART_DELAY_MS, wake_later, n);
	last = now;
}

int streams_notify(struct netd *n)
{
	return streams_here_begin(member_own_node_name(n->member), node_localhost_mode(n), homes_away(n));
}

/*
 * A running instance is only notified. If it is not listening yet, the second instance started here
 * notifies it and exits.
 */
void streams_wake(struct netd *n)
{
	char *argv[] = {"ssi-streams", (char *)member_own_node_name(n->member),
			(char *)streams_mode_names[node_localhost_mode(n)], homes_away(n) ? "away" : nullptr,
			nullptr};
	_close_ int reply = streams_notify(n);
	int err;

	datapath_track_sockets(n->datapath);
	if (reply >= 0)
		return;
	err = spawn_child_process(n->loop, &(struct spawn_options){argv, .done = process_exited, .arg = n},
				  nullptr);
	if (err < 0)
		log_err("cannot start ssi-streams: %s", strerror(-err));
	else
		relay_revocation_mark_unsent();
}

bool streams_is_running(void)
{
	_close_ int lock = open(STREAMS_LOCK, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

	return lock >= 0 && flock(lock, LOCK_SH | LOCK_NB) < 0;
}

void streams_leave(void)
{
	streams_tell(STREAMS_LEFT, "", "", -1);
	homes_leave();
}

/*
 * Start ssi-streams on behalf of another node. With `streams = stay`, this node's localhost remains
 * private, however the other nodes are configured.
 */
static void wake_for_others(struct netd *n)
{
	if (node_localhost_mode(n) != STREAMS_STAY)
		streams_wake(n);
}

/* ---- nodes on which applications exited ---- */

#define ENDED	       64 /* history size; for older exits, the last node known to ssi-streams is used */
#define REPLAY_POLL_MS 100

static struct {
	char app[APP_NAME_MAX];
	uint32_t node;
	bool replayed;	       /* seen before netd had caught up, and not reported to ssi-streams yet */
	uint64_t successor_ms; /* `since_ms` of the run that has claimed the name during a suspension */
} ended[ENDED];

static uv_timer_t replay_timer;

/* Returns ENDED if the application is not listed. */
static unsigned int ended_index(const char *app)
{
	unsigned int i = 0;

	while (i < ENDED && strcmp(ended[i].app, app))
		i++;
	return i;
}

static uint32_t ended_on(const char *app)
{
	const unsigned int i = ended_index(app);

	return i < ENDED ? ended[i].node : 0;
}

/*
 * A restarted netd replays old exits from the log. If the name is in use again, reporting such an exit would
 * close the sockets of the new application.
 */
static void report_replayed(uv_timer_t *t)
{
	struct netd *n = t->data;

	if (!apps_initial_reconcile_is_done(n))
		return;
	uv_timer_stop(t);
	for (int i = 0; i < ENDED; i++) {
		const struct app_status status = app_status(n, ended[i].app);

		if (ended[i].replayed && !app_status_has_record(&status))
			streams_tell(STREAMS_ENDED, ended[i].app, "", -1);
		ended[i].replayed = false;
	}
}

/*
 * Notify ssi-streams, which may still hold the application's listening sockets on its home node, and record
 * where the application exited.
 */
static void app_removed(void *arg, const struct kddm_object *old)
{
	static unsigned int oldest;
	char app[APP_NAME_MAX];
	unsigned int i;

	tables_key_to_app_name(old, app);
	i = ended_index(app);
	if (i == ENDED) {
		i = oldest;
		oldest = (oldest + 1) % ENDED;
	}
	memcpy(ended[i].app, app, sizeof(app));
	ended[i].node = old->owner;
	ended[i].replayed = !apps_initial_reconcile_is_done(arg);
	if (ended[i].replayed)
		uv_timer_start(&replay_timer, report_replayed, REPLAY_POLL_MS, REPLAY_POLL_MS);
	else if (app_status(arg, app).state != APP_IS_SUSPENDED)
		streams_tell(STREAMS_ENDED, app, "", -1);
}

/* A restore creates its sockets before it ends the suspension, so those of the original must be closed first. */
static void app_inserted(void *arg, const struct kddm_object *obj)
{
	const struct kddm_object *copy;
	char app[APP_NAME_MAX];

	tables_key_to_app_name(obj, app);
	copy = suspended_find_app(&((struct netd *)arg)->sets, app, nullptr);
	if (copy) {
		const struct kddm_object original = suspended_original(copy);

		app_removed(arg, &original);
		ended[ended_index(app)].successor_ms = ((const struct app_record *)obj->value)->since_ms;
	}
}

/* The copy has an owner if the application was resumed. */
static void suspension_ended(void *arg, const struct kddm_object *old)
{
	const struct kddm_object app = suspended_original(old);
	const char *name = ((const struct suspended_record *)old->value)->app;
	struct app_status status;
	unsigned int i;

	if (suspended_origin(old) != OBJECT_APPS || old->owner)
		return;
	status = app_status(arg, name);
	i = ended_index(name);
	if (!status.holds_name || i == ENDED || ended[i].successor_ms != status.record.since_ms)
		app_removed(arg, &app);
}

static const struct kddm_observer_ops app_linker = {.insert = app_inserted, .remove = app_removed};
static const struct kddm_observer_ops suspended_linker = {.remove = suspension_ended};

/* ---- carriers ---- */

struct opening {
	struct netd *netd;
	struct ctl_request *request;
	uint32_t node;
};

static void answer(struct ctl_request *r, const char *state, const char *node)
{
	ctl_reply_ok(r, json_pack("[{ss ss*}]", "state", state, "node", node));
}

static void on_stream_opened(void *arg, int status, int fd)
{
	struct opening *o = arg;
	_close_ int stream = fd;

	relay_cuts_note_result(o->netd, o->node, status);
	if (status == 0) {
		relay_revocation_send_if_changed(o->netd);
		ctl_attach_fd_to_reply(o->request, stream);
	}
	answer(o->request, status == 0 ? "stream" : "later",
	       status == 0 && o->netd->member ? member_node_name(o->netd->member, o->node) : nullptr);
	free(o);
}

/* Returns NULL after it has answered. A node that was declared dead has lost all its connections, even if it has since rejoined. */
static struct opening *begin_opening(struct netd *n, struct ctl_request *r, json_t *args)
{
	const uint32_t node = member_find_node_by_name(n->member, DECODE(link_query, args).node);
	struct opening *o = nullptr;

	if (!apps_initial_reconcile_is_done(n) || node == member_own_node_number(n->member))
		answer(r, "later", nullptr);
	else if (!node || !member_node_is_alive(n->member, node))
		answer(r, "ended", nullptr);
	else
		*(o = must(malloc(sizeof(*o)))) = (struct opening){n, r, node};
	return o;
}

/* A node of release 0.6 answers with an error. */
static void on_carrier_offer(void *arg, int status, json_t *reply)
{
	struct opening *o = arg;

	relay_cuts_note_result(o->netd, o->node, status);
	if (status || !o->netd->member)
		answer(o->request, "later", nullptr);
	else
		answer(o->request, DECODE(carrier_offer, reply).relays ? "there" : "ended", nullptr);
	free(o);
}

static void ctl_carrier(void *arg, struct ctl_request *r, json_t *args)
{
	struct opening *o = begin_opening(arg, r, args);
	json_auto_t *request = json_object();

	if (o)
		peer_call(o->netd->peers, o->node, "carrier-offer", request, SERVED_MS, on_carrier_offer, o);
}

/* Connections that were relayed before the mode was changed to stay must continue. */
static void peer_carrier_offer(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const bool relays = !apps_initial_reconcile_is_done(arg) ||
			    node_localhost_mode(arg) != STREAMS_STAY || streams_is_running();

	peer_call_send_reply(call, ENCODE(carrier_offer, .relays = relays));
}

/*
 * Until netd has caught up with the cluster state, it cannot verify the node number that a peer claims. A
 * rejected peer retries.
 */
static bool is_known(struct netd *n, uint32_t node)
{
	return apps_initial_reconcile_is_done(n) &&
	       member_find_node_by_name(n->member, member_node_name(n->member, node)) == node;
}

/* See cut.c. */
static void peer_probe(void *arg, uint32_t from, json_t *hello, int fd)
{
	close(fd);
}

/* ---- locate an application ---- */

/* During a migration the node is unknown, so the caller must retry. After an exit, the last node has the final output. */
static void ctl_peer(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const char *app = DECODE(app_request, args).app;
	const struct app_status status = app_status(n, app);
	const uint32_t node = status.holds_name ? status.node : ended_on(app);

	if (!apps_initial_reconcile_is_done(n) ||
	    (status.holds_name && !app_status_is_steady(&status) && status.state != APP_IS_STARTING))
		answer(r, "later", nullptr);
	else if (status.state == APP_IS_SUSPENDED)
		ctl_reply_ok(r, json_pack("[{ss sb}]", "state", "ended", "suspended", true));
	else
		answer(r, status.holds_name ? "there" : "ended",
		       node ? member_node_name(n->member, node) : nullptr);
}

/*
 * Report whether an application whose supervisor was killed during a freeze exited on this node or went to
 * another one. A record that shows it running here predates the supervisor's death, so the caller must retry.
 */
static void ctl_place(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const char *app = DECODE(app_request, args).app;
	uint32_t last = ended_on(app);
	const struct app_status status = app_status(n, app);

	if (!apps_initial_reconcile_is_done(n))
		answer(r, "later", nullptr);
	else if (!status.holds_name)
		answer(r, last == member_own_node_number(n->member) ? "ended" : "elsewhere", nullptr);
	else if (!app_status_is_steady(&status) || status.node == member_own_node_number(n->member))
		answer(r, "later", nullptr);
	else
		answer(r, "elsewhere", member_node_name(n->member, status.node));
}

/* The record of an application that runs here is that of a later run with the same name. */
static bool exists_elsewhere(struct netd *n, const struct app_status *s)
{
	if (s->holds_name && (app_status_is_steady(s) || s->state == APP_IS_STARTING))
		return s->node != member_own_node_number(n->member);
	return app_status_has_record(s);
}

/* Report whether an application needs the sockets that this node, as its home, has created from its list. */
static void ctl_app(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const char *app = DECODE(app_request, args).app;
	const struct app_status status = app_status(n, app);

	if (!apps_initial_reconcile_is_done(n))
		answer(r, "later", nullptr);
	else
		answer(r, exists_elsewhere(n, &status) ? "there" : "ended", nullptr);
}

/* ---- links between nodes ---- */

static void ctl_node(void *arg, struct ctl_request *r, json_t *args)
{
	struct opening *o = begin_opening(arg, r, args);
	json_auto_t *hello = ENCODE(relay_hello, .handed = true);

	if (o)
		peer_stream_open(o->netd->peers, o->node, "loopback", hello, on_stream_opened, o);
}

/*
 * If ssi-streams has exited, the peer's connections get no response. Start a new instance, which resets
 * them when the peer retries.
 */
static void peer_loopback(void *arg, uint32_t from, json_t *hello, int fd)
{
	struct netd *n = arg;
	_close_ int stream = fd;

	relay_revocation_send_if_changed(n);
	if (is_known(n, from) && streams_tell_node(member_node_name(n->member, from), stream) < 0)
		wake_for_others(n);
}

int streams_start(struct netd *n)
{
	int err = peer_register_call_handler(n->peers, "carrier-offer", peer_carrier_offer, n);

	uv_timer_init(n->loop, &replay_timer);
	uv_unref((uv_handle_t *)&replay_timer);
	replay_timer.data = n;
	ctl_register_command(n->ctl, "stream-carrier", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN,
			     ctl_carrier, n);
	ctl_register_command(n->ctl, "stream-peer", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN, ctl_peer,
			     n);
	ctl_register_command(n->ctl, "stream-node", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN, ctl_node,
			     n);
	ctl_register_command(n->ctl, "stream-place", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN,
			     ctl_place, n);
	ctl_register_command(n->ctl, "stream-app", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN, ctl_app,
			     n);
	err = err ?: kddm_add_observer(n->sets.apps, &app_linker, n);
	err = err ?: kddm_add_observer(n->sets.suspended, &suspended_linker, n);
	err = err ?: peer_register_stream_handler(n->peers, "connections", peer_probe, n);
	err = err ?: homes_start(n) ?: localhost_query_handler_register(n) ?: relay_register_daemon_start_handler(n);
	err = err ?: adopted_start(n) ?: socket_names_start(n);
	relay_cuts_start(n);
	relay_revocation_start_periodic_check(n);
	return err ?: peer_register_stream_handler(n->peers, "loopback", peer_loopback, n);
}
