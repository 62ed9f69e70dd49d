// SPDX-License-Identifier: GPL-2.0
/*
 * `netctl shutdown` sets the mark of membership/state/member_shutdown.h, upon which each node stops its applications. The command
 * waits for that and for the volumes, and then powers the nodes off. It continues if its client disconnects.
 */
#include <signal.h>
#include <systemd/sd-daemon.h>

#include "service_report.h"
#include "services_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/membership/member_applied.h"
#include "userland/netd/membership/state/member_shutdown.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/volumes/volumes.h"
#include "userland/netd/ctl/ctl_note.h"

#define POLL_MS	     100
#define ASK_MS	     5000
#define RELEASE_MS   120000 /* for the last unmount */
#define KILL_MS	     5000   /* for the exits and unmounts after --timeout */
#define POWER_OFF_MS 1000   /* lets the requests reach all nodes first */

struct shutdown {
	struct netd *netd;
	struct ctl_request *request;
	bool powers_off;
	uint64_t live_ms,
		idle_ms; /* uv_now() when this node last had a lease, and when an application last ran */
	size_t kills;	 /* see service_stop_timeout_log_position() */
	json_t *running; /* {APP: true} */
	json_t *result;
	uint64_t start_ms, timeout_ms; /* the timeout is 0 without --timeout */
	json_t *signalled;	       /* {APP: the last signal that --timeout has caused} */
};

static void shutdown_free(struct shutdown *s)
{
	json_decref(s->running);
	json_decref(s->signalled);
	json_decref(s->result);
	free(s);
}

static void shutdown_fail(struct shutdown *s, int code, const char *remedy, const char *text)
{
	ctl_fail(s->request, code, remedy, "the shutdown is incomplete: %s", text);
	shutdown_free(s);
}

/* ---- on each node ---- */

static void peer_released(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;

	peer_call_send_reply(call, ENCODE(shutdown_released_reply,
					  .released = member_cluster_is_shut_down(n->member) &&
						      !volumes_any_is_mounted(n)));
}

static void on_powered_off(void *arg, const struct spawn_result *result)
{
	if (result->failure)
		log_err("cannot power this node off: the command %s", result->failure);
}

static void power_off(void *arg)
{
	char **argv = sd_booted() > 0 ? (char *[]){"systemctl", "poweroff", nullptr}
				      : (char *[]){"poweroff", nullptr};

	log_notice("powering this node off, as requested by `netctl shutdown`");
	if (spawn_child_process(((struct netd *)arg)->loop,
				&(struct spawn_options){.argv = argv, .done = on_powered_off}, nullptr) < 0)
		log_err("cannot run %s", argv[0]);
}

static void peer_power_off(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const bool obeys = member_cluster_is_shut_down(n->member);

	if (obeys)
		deferred_call_schedule(n->loop, POWER_OFF_MS, power_off, n);
	peer_call_send_reply(call, ENCODE(power_off_reply, .off = obeys));
}

/* ---- on the node of the command ---- */

static void poll_applications(void *arg);

/* Returns NULL if all nodes may be powered off. */
static const char *first_busy_node(json_t *answers)
{
	const char *node;
	json_t *answer;

	json_object_foreach(answers, node, answer)
	{
		if (!DECODE(shutdown_released_reply, answer).released)
			return node;
	}
	return nullptr;
}

static void finish(void *arg, json_t *powered_off)
{
	struct shutdown *s = arg;
	json_t *nodes = json_array(), *failed = json_array(), *answer;
	const char *node;

	json_object_foreach(powered_off, node, answer) json_array_append_new(
		DECODE(power_off_reply, answer).off ? nodes : failed, json_string(node));
	json_object_update_new(s->result, json_pack("{so so so}", "killed",
						    service_stop_timeout_log_list_since(s->kills, nullptr),
						    "powered_off", nodes, "unreached", failed));
	ctl_reply_ok(s->request, json_incref(s->result));
	shutdown_free(s);
}

/* ---- --timeout ---- */

static void send_signal(struct shutdown *s, const char *app, int sig)
{
	json_auto_t *request = REQUEST(signal, .sig = (uint64_t)sig);
	struct app_record v;

	if (!tables_read_app_record(&s->netd->sets, app, &v, nullptr))
		return;
	json_object_set_new(request, "app", json_string(app));
	peer_call(s->netd->peers, v.node, "app-op", request, ASK_MS, nullptr, nullptr);
	json_object_set_new(s->signalled, app, json_integer(sig));
}

static void stop_out_of_order(void *arg, const char *service, const struct service_instance_record *v,
			      uint32_t owner)
{
	struct shutdown *s = arg;

	if (v->state != INSTANCE_STOPPING && !json_object_get(s->signalled, v->app))
		send_signal(s, v->app, SIGTERM);
}

static bool has_lasted(const struct shutdown *s, uint64_t ms)
{
	return s->timeout_ms && uv_now(s->netd->loop) - s->start_ms >= ms;
}

/* A database gets half of the time to exit cleanly, even if a service that must stop before it hangs. */
static void enforce_timeout(struct shutdown *s)
{
	const char *app;
	json_t *unused;

	if (has_lasted(s, s->timeout_ms / 2))
		service_for_each_instance(s->netd, stop_out_of_order, s);
	if (!has_lasted(s, s->timeout_ms))
		return;
	json_object_foreach(s->running, app, unused)
	{
		if (field_int(s->signalled, app) != SIGKILL)
			json_array_append_new(json_object_get(s->result, "timed_out"), json_string(app));
		send_signal(s, app,
			    SIGKILL); /* repeated, because a supervisor refuses signals during a migration */
	}
}

/* ---- waiting ---- */

static void stop_waiting(struct shutdown *s)
{
	json_auto_t *request = json_object();

	if (s->powers_off)
		datapath_ask(s->netd->datapath, 0, "power-off", request, ASK_MS, finish, s);
	else
		finish(s, nullptr);
}

static void on_released(void *arg, json_t *answers)
{
	const char *node = first_busy_node(answers);
	struct shutdown *s = arg;
	char text[160];

	if (!s->netd->datapath ||
	    (node && (s->timeout_ms || uv_now(s->netd->loop) - s->idle_ms < RELEASE_MS))) {
		deferred_call_schedule(s->netd->loop, POLL_MS, poll_applications, s);
	} else if (node) {
		snprintf(text, sizeof(text), "node %s does not respond, or still has a volume mounted", node);
		shutdown_fail(s, CTL_FAILED, "see `netctl volumes`, and repeat the command", text);
	} else {
		stop_waiting(s);
	}
}

/* Of the services that have stopped since the last poll, one with fewer dependents has stopped earlier. */
static void report_stops(struct shutdown *s, json_t *stopped)
{
	while (json_object_size(stopped)) {
		const char *app, *first = nullptr;
		json_t *dependents;

		json_object_foreach(stopped, app, dependents)
		{
			if (!first || json_integer_value(dependents) < field_int(stopped, first))
				first = app;
		}
		json_array_append_new(json_object_get(s->result, "stopped"), json_string(first));
		ctl_send_event_to_client(s->request, json_pack("{ss sI}", "app", first, "left",
							       (json_int_t)(json_object_size(s->running) +
									    json_object_size(stopped) - 1)));
		json_object_del(stopped, first);
	}
}

/* Reports the applications that have stopped since the last call. Returns true while any is left. */
static bool follow_applications(struct shutdown *s)
{
	json_auto_t *before = s->running, *stopped = json_object();
	const struct kddm_object *obj;
	bool has_instances = false;
	const char *app;
	json_t *unused;

	s->running = json_object();
	kddm_for_each(s->netd->sets.apps, obj)
		json_object_setn(s->running, obj->key, obj->key_len, json_true());
	kddm_for_each(s->netd->sets.services, obj) has_instances |= obj->owner != 0;
	json_object_foreach(before, app, unused)
	{
		_free_ char *service = must(strndup(app, strcspn(app, "@")));
		json_auto_t *dependents = json_object_get(s->running, app)
						  ? nullptr
						  : service_deps_list_dependents(s->netd, service);

		if (dependents)
			json_object_set_new(stopped, app,
					    json_integer((json_int_t)json_object_size(dependents)));
	}
	report_stops(s, stopped);
	return has_instances || json_object_size(s->running);
}

static void poll_applications(void *arg)
{
	json_auto_t *request = json_object();
	struct shutdown *s = arg;
	struct netd *n = s->netd;

	if (n->datapath && member_get_own_status(n->member) == MEMBER_LIVE)
		s->live_ms = uv_now(n->loop);
	if (!n->datapath || (!s->timeout_ms && uv_now(n->loop) - s->live_ms >= NO_QUORUM_MS)) {
		shutdown_fail(s, CTL_NO_QUORUM, "see `netctl status`, and repeat the command",
			      "this node has lost its quorum");
	} else if (!member_cluster_is_shut_down(n->member)) {
		shutdown_fail(s, CTL_FAILED, "see `netctl services`", "it was cancelled");
	} else if (has_lasted(s, s->timeout_ms + KILL_MS)) {
		json_object_set_new(s->result, "incomplete", json_true());
		stop_waiting(s);
	} else if (follow_applications(s)) {
		enforce_timeout(s);
		s->idle_ms = uv_now(n->loop);
		deferred_call_schedule(n->loop, POLL_MS, poll_applications, s);
	} else {
		datapath_ask(n->datapath, 0, "shutdown-released", request, ASK_MS, on_released, s);
	}
}

static void on_cancel_applied(void *shutdown, int status)
{
	finish(shutdown, nullptr);
}

static void on_marked(void *arg, const struct member_error *error)
{
	struct shutdown *s = arg;

	if (error)
		shutdown_fail(s, error->code, error->remedy, error->text);
	else if (field_true(s->result, "cancelled"))
		member_await_all_applied(s->netd->member, on_cancel_applied, s);
	else
		poll_applications(s);
}

static void begin(void *arg, int status)
{
	struct shutdown *s = arg;
	const bool on = !field_true(s->result, "cancelled");

	if (status) {
		ctl_reply_table_write_error(s->request, status, "shutdown");
		shutdown_free(s);
		return;
	}
	s->live_ms = s->idle_ms = uv_now(s->netd->loop);
	follow_applications(s);
	json_object_set_new(s->result, "changed",
			    json_boolean(on != member_cluster_is_shut_down(s->netd->member)));
	member_set_cluster_shutdown(s->netd->member, on, ctl_request_note(s->request), on_marked, s);
}

static void ctl_shutdown(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct shutdown_arguments given = DECODE(shutdown_arguments, args);
	struct shutdown *s = must(malloc(sizeof(*s)));

	*s = (struct shutdown){.netd = n,
			       .request = r,
			       .powers_off = given.poweroff,
			       .start_ms = uv_now(n->loop),
			       .timeout_ms = (uint64_t)given.timeout_s * 1000,
			       .signalled = json_object(),
			       .kills = service_stop_timeout_log_position(),
			       .result = json_pack("{sb s[]}", "cancelled", given.cancel, "stopped")};
	if (given.timeout_s)
		json_object_set_new(s->result, "timed_out", json_array());
	kddm_read_barrier(n->kddm, begin, s);
}

/* ---- after the next boot ---- */

static void on_ended(void *is_writing, const struct member_error *error)
{
	*(bool *)is_writing = false;
	services_schedule_reconcile(error ? POLL_MS : 0);
}

void cluster_shutdown_end_if_rebooted(struct netd *n)
{
	static bool is_writing;

	if (is_writing || !member_should_clear_cluster_shutdown(n->member))
		return;
	log_notice("the nodes have booted after a shutdown; starting the services");
	is_writing = true;
	member_set_cluster_shutdown(n->member, false, nullptr, on_ended, &is_writing);
}

int cluster_shutdown_command_register(struct netd *n)
{
	ctl_register_command(n->ctl, "shutdown", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_shutdown, n);
	return peer_register_call_handler(n->peers, "shutdown-released", peer_released, n)
		       ?: peer_register_call_handler(n->peers, "power-off", peer_power_off, n);
}
