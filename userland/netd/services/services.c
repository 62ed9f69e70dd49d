// SPDX-License-Identifier: GPL-2.0
/*
 * Examines all instances whenever a table changes, and carries out the steps of instance_rules.h. Nothing
 * runs while the tables are unchanged and every instance is running.
 */
#include "services.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "expected_ports.h"
#include "userland/netd/services/files/node_files.h"
#include "service_report.h"
#include "userland/netd/services/files/undeclared.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/options/app_health.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/placement/drain/evacuate.h"
#include "userland/netd/membership/state/member_shutdown.h"
#include "userland/netd/tables/records/kept_table.h"
#include "userland/netd/tables/stamp_age.h"

#define RETRY_MS      1000 /* between searches for a node, and between requests to stop */
#define WRITES_MAX    32
#define REDIRECT_MS   3000 /* how long a stopping backend may still get new clients */
#define POLL_MS	      20
#define DRAIN_POLL_MS 250

struct write {
	char service[APP_NAME_MAX]; /* "" if the slot is free */
	uint32_t owner;
	struct service_instance_record value;
};

static struct {
	struct netd *netd; /* NULL after services_stop() */
	uv_timer_t timer;
	struct beat beat;
	struct write writes[WRITES_MAX];
	uint64_t retry_ms; /* uv_now() from which unplaced instances are tried again */
	json_t *stopping;  /* {APP: uv_now() of the last request to stop it} */
	bool is_noting;	   /* a write of a definition's flags is pending */
	bool knows_level;  /* no definition has changed since publish_needed_level() */
} services;

/* One examination of all instances. */
struct pass {
	struct netd *netd;
	uint32_t self;
	bool leader;
	bool retry;	  /* also instances for which no node was found are tried */
	bool interrupted; /* an assignment had to be put off */
	json_t *known;	  /* {APP: true} for the local applications that have a record */
	json_t *stopping;
	char why[WHY_SIZE]; /* the obstacle of the current instance */
};

static void examine_all(uv_timer_t *t);

void services_schedule_reconcile(uint64_t ms)
{
	uv_timer_t *t = &services.timer;

	if (services.netd && (!uv_is_active((uv_handle_t *)t) || uv_timer_get_due_in(t) > ms))
		uv_timer_start(t, examine_all, ms, 0);
}

/* ---- writes ---- */

static struct write *find_write(const char *service, unsigned int index)
{
	for (struct write *w = services.writes; w < services.writes + WRITES_MAX; w++)
		if (!strcmp(w->service, service) && (!*service || w->value.index == index))
			return w;
	return nullptr;
}

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	struct write *w = arg;

	*w->service = '\0';
	services_schedule_reconcile(kddm_result_error(result) ? RETRY_MS / 10 : 0);
}

static void on_noted(void *arg, const struct kddm_batch_result *result)
{
	services.is_noting = false;
	services_schedule_reconcile(kddm_result_error(result) ? RETRY_MS : 0);
}

/* If all slots are in use, the end of a write leads to the same decision again. */
void instance_submit_record_change(struct netd *n, const struct service_instance *i,
				   const struct service_instance_record *v, uint32_t owner,
				   struct kddm_batch *with)
{
	struct kddm_batch *b = with ?: kddm_batch_new(n->kddm, true);
	struct write *w = find_write("", 0);
	char key[INSTANCE_KEY_SIZE];

	if (!w) {
		kddm_batch_free(b);
		return;
	}
	*w = (struct write){.owner = owner, .value = v ? *v : i->value};
	strcpy(w->service, i->service);
	service_format_instance_key(i->service, i->value.index, key);
	if (v)
		kddm_require(b, kddm_put_and_take_ownership(b, n->sets.services, key, strlen(key), v,
							    sizeof(*v), i->version, owner));
	else
		kddm_require(b, kddm_remove(b, n->sets.services, key, strlen(key), i->version));
	kddm_batch_submit(b, on_written, w);
}

void service_for_each_instance(struct netd *n, instance_fn *fn, void *arg)
{
	const struct kddm_object *obj;
	char service[APP_NAME_MAX];

	kddm_for_each(n->sets.services, obj)
	{
		if (service_object_is_definition(obj))
			continue;
		service_name_from_key(obj, service);
		fn(arg, service, obj->value, obj->owner);
	}
	for (struct write *w = services.writes; w < services.writes + WRITES_MAX; w++) {
		obj = *w->service && w->owner ? service_find_instance(&n->sets, w->service, w->value.index)
					      : nullptr;
		if (*w->service && w->owner && (!obj || !obj->owner))
			fn(arg, w->service, &w->value, w->owner);
	}
}

/* ---- one instance ---- */

static void add_running_facts(struct pass *p, const struct service_instance *i,
			      const struct kddm_object *service, const struct app_record *app,
			      struct instance_decision_inputs *f)
{
	const struct service_instance_record *v = &i->value;
	struct netd *n = p->netd;
	json_t *hello = supervisor_get_status_json(
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), v->app));
	json_t *generation = json_object_get(hello, "generation");
	enum kept_state kept;

	if (f->halted || !instance_should_be_running(f->service, v->index)) {
		f->needed = (f->halted || f->service->goal != SERVICE_RUN) &&
			    service_deps_has_running_dependents(n, i->service);
	} else if (instance_is_outdated(f->service, v)) {
		if (v->state == INSTANCE_RUNNING)
			rolling_restart_fill_decision_inputs(n, i, service, f, p->why);
	} else if (generation && (uint64_t)json_integer_value(generation) != v->generation) {
		/* The stop would otherwise hit the application of the current start, which may have clients. */
		f->is_mistaken = f->launch != LAUNCH_RUNS;
	} else if (hello) {
		kept = service_state_save_resolved_at_start(n, i, app);
		f->is_mistaken = kept == KEPT_OTHER_IMAGE;
		f->ready = v->state == INSTANCE_STARTING && kept == KEPT_STORED &&
			   instance_launch_app_is_ready(n, v->app, app);
		f->is_overdue = field_true(json_object_get(hello, "health"), "overdue");
		if (v->state == INSTANCE_STARTING && app_health_withholds(hello))
			services_schedule_reconcile(RETRY_MS); /* no table changes at the timeout */
	}
	if (v->state == INSTANCE_RUNNING || v->state == INSTANCE_STARTING)
		update_fill_decision_inputs(n, i, service, app, f);
}

static void add_local_facts(struct pass *p, const struct service_instance *i,
			    const struct kddm_object *service, const struct app_record *app,
			    struct instance_decision_inputs *f)
{
	struct netd *n = p->netd;
	const enum order order = service_deps_check_can_start(n, i->service, nullptr);

	f->halted = order == ORDER_HALT;
	if (!f->app_node) {
		f->supervised =
			supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), i->value.app);
		f->usable = service && order == ORDER_GO &&
			    instance_may_start_on_node(n, i, service, p->self);
		f->was_shut_down = member_node_is_drained(n->member, p->self) &&
				   instance_was_ended_by_shutdown(i->value.app);
		f->killed = instance_was_killed_on_stop_timeout(&i->value);
	} else if (service && f->app_node == p->self && i->value.state != INSTANCE_STOPPING) {
		add_running_facts(p, i, service, app, f);
	}
}

/* The supervisor refuses the request while the application is frozen for a migration. */
static void stop_app(struct pass *p, const char *app)
{
	struct supervisor *k =
		supervisors_find_by_app_name(apps_get_supervisor_connections(p->netd->apps), app);
	json_int_t now = (json_int_t)uv_now(p->netd->loop);
	json_int_t asked = json_integer_value(json_object_get(services.stopping, app));

	if (k && now - asked >= RETRY_MS) {
		supervisor_send_request(k, REQUEST(stop), -1, SUPERVISOR_MS, supervisor_ignore_reply,
					nullptr);
		asked = now;
	}
	json_object_set_new(p->stopping, app, json_integer(asked));
	services_schedule_reconcile(RETRY_MS);
}

/* --drain-timeout does not delay the stop of the whole service. */
static uint64_t drain_timeout_ms(struct netd *n, const char *name)
{
	const struct kddm_object *service = service_find(&n->sets, name);
	json_auto_t *definition = nullptr;

	if (!service || !instance_should_be_running(service->value, 0) ||
	    service_deps_check_can_start(n, name, nullptr) == ORDER_HALT)
		return 0;
	definition = service_parse_definition(service);
	return (uint64_t)field_int(definition, "drain_timeout_ms");
}

/* Clients that reach a server after it has stopped accepting would be reset when it exits. */
static void stop_instance(struct pass *p, const struct service_instance *i)
{
	const struct service_instance_record *v = &i->value;
	const uint64_t age_ms = stamp_age_ms(v->since_ms);
	struct app_record app;
	int clients = 0;

	if (!json_object_get(services.stopping, v->app) &&
	    tables_read_app_record(&p->netd->sets, v->app, &app, nullptr) && app.share == 1)
		clients = claims_lb_count_backend_connections(p->netd->claims, v->app);
	if (clients == -EBUSY && age_ms < REDIRECT_MS)
		services_schedule_reconcile(POLL_MS);
	else if (clients && age_ms < drain_timeout_ms(p->netd, i->service))
		services_schedule_reconcile(DRAIN_POLL_MS);
	else
		stop_app(p, v->app);
}

static void try_assign(struct pass *p, const struct service_instance *i, const struct service_record *service)
{
	if (*i->value.waits)
		services_schedule_reconcile(RETRY_MS);
	if (!*i->value.waits || i->value.ordered || i->value.serial != service->serial || p->retry)
		p->interrupted |= !instance_choose_and_assign_node(p->netd, i);
}

static void put_flags(struct netd *n, struct kddm_batch *b, const struct kddm_object *service, uint8_t flags)
{
	_free_ struct service_record *copy = service_copy_with_flags(service, flags);

	kddm_require(b, kddm_put(b, n->sets.services, service->key, service->key_len, copy,
				 service->value_len, service->version));
}

/* No command judges the definition of a service that stops together with another one, or with the cluster. */
static bool halts_while_working(struct netd *n, const struct service_instance *i,
				const struct service_record *service)
{
	struct app_record app;

	return service->goal == SERVICE_RUN && i->value.state == INSTANCE_RUNNING && !i->value.failures &&
	       !instance_is_outdated(service, &i->value) &&
	       tables_read_app_record(&n->sets, i->value.app, &app, nullptr) && !(app.flags & APP_FAILING) &&
	       service_deps_check_can_start(n, i->service, nullptr) == ORDER_HALT;
}

/* If a service that is not running gets a --data directory, that directory is on the node where it has stopped. */
static void write_step(struct pass *p, const struct service_instance *i, const struct kddm_object *service,
		       const struct instance_next_action *step)
{
	const struct service_record *v = service ? service->value : nullptr;
	const bool removes = step->action == ACT_REMOVE, is_shared = v && v->flags & SERVICE_SHARED;
	struct netd *n = p->netd;
	struct kddm_batch *b = kddm_batch_new(n->kddm, true);
	struct service_instance_record next = step->next;

	if (i->value.state == INSTANCE_STARTING && next.state == INSTANCE_RUNNING)
		next.level = LEVEL_0_7;
	if (next.state == INSTANCE_RUNNING && !strncmp(next.waits, NOT_UPDATED, strlen(NOT_UPDATED)))
		next.ordered = service_deps_check_can_start(n, i->service, nullptr) > ORDER_SOON;
	if (step->action == ACT_UPDATED)
		update_batch_add_app(n, b, i->value.app, service);
	if (step->action == ACT_REPLACE)
		rolling_restart_add_preconditions(n, b, i, service);
	else if (next.state == INSTANCE_STOPPING && v && !(v->flags & SERVICE_WORKED) &&
		 halts_while_working(n, i, v))
		put_flags(n, b, service, v->flags | SERVICE_WORKED);
	if (!removes && step->next.state == INSTANCE_STOPPING && is_shared && v->goal == SERVICE_RUN &&
	    service_deps_check_can_start(n, i->service, nullptr) != ORDER_HALT)
		rolling_restart_batch_add_backend_drain(n, b, i, v);
	if ((removes || !step->owner) && i->value.state == INSTANCE_STOPPING && v &&
	    v->goal != SERVICE_DELETE && !is_shared)
		kddm_require(b,
			     service_state_batch_add_set_field(b, &n->sets, i->service, "node",
							       json_string(member_own_node_name(n->member))));
	instance_submit_record_change(n, i, removes ? nullptr : &next, removes ? 0 : step->owner, b);
}

static void record_failure(struct pass *p, const struct service_instance *i,
			   struct instance_next_action *step)
{
	struct service_instance_exit_info *last = &step->next.last;
	_free_ char *text = nullptr;

	*last = (struct service_instance_exit_info){.time_ms = (uint64_t)realtime_ms(),
						    .node = (uint16_t)p->self};
	instance_launch_get_exit_info(i->value.app, last);
	text = service_describe_instance_exit(p->netd, last);
	log_warn("service %s %s", i->value.app, text);
	instance_submit_record_change(p->netd, i, &step->next, step->owner, nullptr);
}

static void carry_out(struct pass *p, const struct service_instance *i, const struct kddm_object *service,
		      struct instance_next_action *step)
{
	if (step->wait_ms)
		services_schedule_reconcile(step->wait_ms);
	switch (step->action) {
	case ACT_NOTHING:
		break;
	case ACT_WRITE:
	case ACT_UPDATED:
	case ACT_REPLACE:
	case ACT_REMOVE:
		write_step(p, i, service, step);
		break;
	case ACT_FAIL:
		record_failure(p, i, step);
		break;
	case ACT_ASSIGN:
		try_assign(p, i, service->value);
		break;
	case ACT_TRY:
		rolling_restart_dry_run_definition(p->netd, i->value.app, service);
		break;
	case ACT_UPDATE:
		update_advance(p->netd, i->value.app, service);
		break;
	case ACT_LAUNCH:
		instance_launch_begin(p->netd, i->value.app, service);
		break;
	case ACT_CANCEL:
		instance_launch_cancel(i->value.app);
		break;
	case ACT_STOP:
		stop_instance(p, i);
	}
}

static void examine_instance(struct pass *p, const struct kddm_object *obj)
{
	const struct service_instance_record *v = obj->value;
	struct instance_decision_inputs f = {.self = p->self, .owner = obj->owner, .leader = p->leader};
	const struct kddm_object *service;
	struct instance_next_action step;
	struct app_record app;
	struct service_instance i;

	if (tables_read_app_record(&p->netd->sets, v->app, &app, nullptr)) {
		f.name_taken = !(app.flags & APP_SERVICE);
		f.app_node = f.name_taken ? 0 : app.node;
	}
	if (f.app_node == p->self)
		json_object_set_new(p->known, v->app, json_true());
	service_name_from_key(obj, i.service);
	i.version = obj->version;
	i.value = *v;
	service = service_find(&p->netd->sets, i.service);
	f.service = service ? service->value : nullptr;
	f.instance = &i.value;
	f.now_ms = (uint64_t)realtime_ms();
	f.age_ms = stamp_age_ms(v->since_ms);
	f.launch = instance_launch_get_state(v->app);
	if (f.owner == p->self)
		add_local_facts(p, &i, service, &app, &f);
	if (service && !(f.service->flags & SERVICE_SHARED) && (f.app_node ?: f.owner) == p->self &&
	    !undeclared_update_mark(p->netd, service, i.service, f.app_node))
		return;
	if (find_write(i.service, v->index) || !find_write("", 0) ||
	    app_successor(p->netd, v->app) == SUCCESSOR_SHADOW)
		return;
	instance_decide_next_action(&f, &step);
	carry_out(p, &i, service, &step);
}

/* ---- all services ---- */

/*
 * A definition that has worked remains the target of a rollback even if it fails later. It is proven as soon as a
 * command that waits for it would succeed.
 */
static void note_working_definition(struct netd *n, const struct kddm_object *obj, const char *name)
{
	const struct service_record *service = obj->value;
	_free_ struct service_instance_status *all =
		service_list_instance_statuses(n, name, service->instances);
	uint8_t flags = service->flags;
	unsigned int running = 0;
	struct kddm_batch *b;

	for (const struct service_instance_status *s = all; s < all + service->instances; s++) {
		uint64_t age;

		if (!s->value || instance_is_outdated(service, s->value))
			continue;
		running += s->value->state == INSTANCE_RUNNING;
		if (!s->healthy)
			continue;
		age = stamp_age_ms(s->value->since_ms);
		if (age < STABLE_MS)
			services_schedule_reconcile(STABLE_MS - age);
		else
			flags |= SERVICE_WORKED;
	}
	if (running == service->instances)
		flags &= ~SERVICE_UNPROVEN;
	if (flags == service->flags || services.is_noting)
		return;
	services.is_noting = true;
	b = kddm_batch_new(n->kddm, true);
	put_flags(n, b, obj, flags);
	kddm_batch_submit(b, on_noted, nullptr);
}

/* The leader creates the records of new instances, and removes a deleted service after its last instance. */
static void examine_service(struct pass *p, const struct kddm_object *obj)
{
	const struct service_record *service = obj->value;
	char name[APP_NAME_MAX];

	service_name_from_key(obj, name);
	for (unsigned int index = 0; instance_should_be_running(service, index); index++) {
		if (service_find_instance(&p->netd->sets, name, index) || find_write(name, index))
			continue;
		struct service_instance i = {.value = {.index = (uint16_t)index, .state = INSTANCE_UNPLACED}};

		strcpy(i.service, name);
		if (!(service->flags & SERVICE_SHARED))
			strcpy(i.value.app, name);
		p->interrupted |= !find_write("", 0) || !instance_choose_and_assign_node(p->netd, &i);
	}
	if (service->goal == SERVICE_RUN &&
	    (!(service->flags & SERVICE_WORKED) || service->flags & SERVICE_UNPROVEN))
		note_working_definition(p->netd, obj, name);
	if (service->goal == SERVICE_DELETE && !service_has_instance_at_or_above_index(p->netd, name, 0)) {
		struct kddm_batch *b = kddm_batch_new(p->netd->kddm, true);

		kddm_require(b, kddm_remove(b, p->netd->sets.services, obj->key, obj->key_len, obj->version));
		undeclared_batch_add_deletion(p->netd, b, obj);
		kddm_batch_submit(b, nullptr, nullptr);
		services_schedule_reconcile(RETRY_MS);
	}
}

/* A start that an earlier netd had begun may claim its name after the instance was removed. */
static void stop_other_apps(struct pass *p)
{
	const bool is_shut_down = member_cluster_is_shut_down(p->netd->member);
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];
	struct app_record v;

	kddm_for_each(p->netd->sets.apps, obj)
	{
		if (obj->owner != p->self)
			continue;
		tables_key_to_app_name(obj, name);
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.flags & APP_SERVICE
			    ? !json_object_get(p->known, name)
			    : is_shut_down || data_move_placeholder_is_done_or_idle(p->netd, name, &v))
			stop_app(p, name);
	}
}

/* A node that returns to an earlier release could not start a service with a later option. */
static void publish_needed_level(struct netd *n)
{
	char name[APP_NAME_MAX], cause[2 * APP_NAME_MAX + 32] = "";
	const struct kddm_object *obj;
	int release = 0;

	kddm_for_each(n->sets.services, obj)
	{
		json_auto_t *definition = service_object_is_definition(obj) ? service_parse_definition(obj)
									    : nullptr;
		const struct run_option *newest = options_find_newest(definition);
		const bool has_filters =
			json_array_size(json_object_get(json_object_get(definition, "unit"), "filters"));
		const int since = MAX(newest ? newest->since : 0, has_filters ? 7 : 0);

		if (since <= release)
			continue;
		release = since;
		service_name_from_key(obj, name);
		if (newest && newest->since == since)
			snprintf(cause, sizeof(cause), "service %s has the option --%s", name, newest->name);
		else
			snprintf(cause, sizeof(cause), "the unit of service %s has a filter", name);
	}
	member_need_feature_level(n->member, service_level_of_release(release), cause);
	services.knows_level = true;
}

static void examine_tables(struct netd *n)
{
	struct pass p = {.netd = n,
			 .self = member_own_node_number(n->member),
			 .leader = member_is_leader(n->member),
			 .retry = uv_now(n->loop) >= services.retry_ms,
			 .known = json_object(),
			 .stopping = json_object()};
	const struct kddm_object *obj;

	undeclared_review_notes(n);
	kddm_for_each(n->sets.services, obj)
	{
		if (!service_object_is_definition(obj))
			examine_instance(&p, obj);
		else if (p.leader)
			examine_service(&p, obj);
	}
	stop_other_apps(&p);
	update_prune_stale_state();
	undeclared_prune_stale_state();
	expected_ports_update();
	rolling_restart_prune_stale_state();
	service_conversions_store_next(n);
	if (p.leader) {
		service_state_prune_deleted(n);
		cluster_shutdown_end_if_rebooted(n);
	}
	if (p.retry && !p.interrupted)
		services.retry_ms = uv_now(n->loop) + RETRY_MS;
	json_decref(p.known);
	json_decref(services.stopping);
	services.stopping = p.stopping;
}

static void examine_all(uv_timer_t *t)
{
	struct netd *n = services.netd;

	if (!services.knows_level)
		publish_needed_level(n);
	if (apps_initial_reconcile_is_done(n) && member_get_own_status(n->member) == MEMBER_LIVE)
		examine_tables(n);
	else if (kddm_count_objects(n->sets.services) || member_cluster_is_shut_down(n->member))
		services_schedule_reconcile(RETRY_MS / 10);
	service_reply_to_finished_commands(n);
}

/* ---- events ---- */

void services_on_supervisor_changed(void)
{
	services_schedule_reconcile(0);
}

static void on_definitions_changed(void)
{
	service_deps_invalidate_cache();
	service_conversions_search_again();
	services.knows_level = false;
}

static void on_changed(void *arg, const struct kddm_object *obj)
{
	services_schedule_reconcile(0);
}

static void on_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	services_schedule_reconcile(0);
}

static void on_reset(void *arg)
{
	on_definitions_changed();
	services_schedule_reconcile(0);
}

static bool key_begins(const struct kddm_object *obj, const char *text)
{
	return obj->key_len >= strlen(text) && !memcmp(obj->key, text, strlen(text));
}

/* The table `conf` also has the queue of jobs, which changes often. The end of an upgrade permits conversions. */
static void on_setting(void *arg, const struct kddm_object *obj)
{
	if (key_begins(obj, MEMBER_SHUTDOWN_KEY) || key_begins(obj, "drain/") || key_begins(obj, "level/"))
		services_schedule_reconcile(0);
}

static void on_setting_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	on_setting(arg, obj);
}

/*
 * What this node knows about a start belongs to one state of the record. An exit stays until it has been
 * recorded, which may be after the record has changed to INSTANCE_RUNNING.
 */
static void on_service_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	const struct service_instance_record *was = old->value, *is = obj ? obj->value : nullptr;

	services_schedule_reconcile(0);
	if (service_object_is_definition(old)) {
		on_definitions_changed();
		return;
	}
	if (is && is->state == INSTANCE_STOPPING && is->last.time_ms != was->last.time_ms &&
	    !strcmp(is->app, was->app))
		service_stop_timeout_log_append(arg, is);
	if (is && obj->owner == member_own_node_number(((struct netd *)arg)->member) &&
	    (is->state == INSTANCE_RUNNING || is->since_ms == was->since_ms))
		instance_launch_reset_unless_app_ran(was->app);
	else
		instance_launch_reset_if_finished(was->app);
}

static void on_service_inserted(void *arg, const struct kddm_object *obj)
{
	services_schedule_reconcile(0);
	if (service_object_is_definition(obj))
		on_definitions_changed();
	else
		instance_launch_reset_if_finished(((const struct service_instance_record *)obj->value)->app);
}

static void on_service_removed(void *arg, const struct kddm_object *old)
{
	on_service_updated(arg, old, nullptr);
}

/* No table changes when the leader does. */
static void on_beat(void *arg)
{
	static bool was_leader;
	bool leader = member_is_leader(((struct netd *)arg)->member);

	if (leader && !was_leader)
		services_schedule_reconcile(0);
	was_leader = leader;
	expected_ports_poll();
}

int services_start(struct netd *n)
{
	static const struct kddm_observer_ops own = {.insert = on_service_inserted,
						     .update = on_service_updated,
						     .remove = on_service_removed,
						     .reset = on_reset};
	static const struct kddm_observer_ops other = {
		.insert = on_changed, .update = on_updated, .remove = on_changed, .reset = on_reset};
	static const struct kddm_observer_ops settings = {
		.insert = on_setting, .update = on_setting_updated, .reset = on_reset};
	struct kddm_set *const watched[] = {n->sets.apps, n->sets.volumes, n->sets.kept, n->sets.shadows,
					    kddm_find_set_by_id(n->kddm, NODES_TYPE_ID)};
	int err;

	services.netd = n;
	uv_timer_init(n->loop, &services.timer);
	uv_unref((uv_handle_t *)&services.timer);
	services.beat = (struct beat){.every_ms = RETRY_MS / 2, .due = on_beat, .arg = n};
	beat_start(&services.beat);
	service_list_command_register(n);
	service_restore_register();
	service_relocate_command_register(n);
	only_copies_command_register(n);
	service_state_table_init(n);
	evacuate_set_holder_query(undeclared_find_node);
	err = expected_ports_start(n) ?: service_commands_register(n) ?: rolling_restart_register_dry_run_handler(n) ?: data_move_placeholder_commands_register(n) ?: cluster_shutdown_command_register(n) ?: service_unit_and_log_reconciler_start(n);
	for (size_t i = 0; !err && i < ARRAY_SIZE(watched); i++)
		err = kddm_add_observer(watched[i], &other, n);
	return err ?: kddm_add_observer(n->sets.services, &own, n) ?: kddm_add_observer(kddm_find_set_by_id(n->kddm, OBJECT_CONF), &settings, n);
}

void services_stop(struct netd *n)
{
	services.netd = nullptr;
	uv_timer_stop(&services.timer);
	beat_stop(&services.beat);
	expected_ports_stop();
	service_fail_waiting_commands();
	instance_launch_terminate_all_launchers();
	rolling_restart_prune_stale_state();
	service_state_table_cleanup();
	service_unit_and_log_reconciler_stop();
}
