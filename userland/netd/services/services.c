// SPDX-License-Identifier: GPL-2.0
/*
 * Examines all instances whenever a table changes, and carries out the steps of instance_rules.h. Nothing
 * runs while the tables are unchanged and every instance is running.
 */
#include "services.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "node_files.h"
#include "service_report.h"
#include "services_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisors.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/host/beat.h"
#include "userland/netd/member/member_shutdown.h"
#include "userland/netd/sets/kept_table.h"

#define RETRY_MS    1000 /* between searches for a node, and between requests to stop */
#define WRITES_MAX  32
#define REDIRECT_MS 3000 /* how long a stopping backend may still get new clients */
#define POLL_MS	    20

struct write {
	char service[APP_NAME_MAX]; /* "" if the slot is free */
	uint32_t owner;
	struct instance_value value;
};

static struct {
	struct netd *netd; /* NULL after services_stop() */
	uv_timer_t timer;
	struct beat beat;
	struct write writes[WRITES_MAX];
	uint64_t retry_ms; /* uv_now() from which unplaced instances are tried again */
	json_t *stopping;  /* {APP: uv_now() of the last request to stop it} */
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

void services_wake(uint64_t ms)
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
	return NULL;
}

static void on_written(void *arg, const struct kddm_result *result)
{
	struct write *w = arg;

	*w->service = '\0';
	services_wake(kddm_result_error(result) ? RETRY_MS / 10 : 0);
}

/* If all slots are in use, the end of a write leads to the same decision again. */
void instance_write(struct netd *n, const struct instance *i, const struct instance_value *v, uint32_t owner,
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
	instance_key(i->service, i->value.index, key);
	if (v)
		kddm_grab_object(b, n->sets.services, key, strlen(key), v, sizeof(*v), i->version, owner);
	else
		kddm_remove(b, n->sets.services, key, strlen(key), i->version);
	kddm_submit(b, on_written, w);
}

void instances_for_each(struct netd *n, instance_fn *fn, void *arg)
{
	const struct kddm_object *obj;
	char service[APP_NAME_MAX];

	kddm_for_each(n->sets.services, obj)
	{
		if (service_is_definition(obj))
			continue;
		service_name(obj, service);
		fn(arg, service, obj->value, obj->owner);
	}
	for (struct write *w = services.writes; w < services.writes + WRITES_MAX; w++) {
		obj = *w->service && w->owner ? instance_find(&n->sets, w->service, w->value.index) : NULL;
		if (*w->service && w->owner && (!obj || !obj->owner))
			fn(arg, w->service, &w->value, w->owner);
	}
}

/* ---- one instance ---- */

static void add_running_facts(struct pass *p, const struct instance *i, const struct kddm_object *service,
			      const struct app_value *app, struct instance_facts *f)
{
	const struct instance_value *v = &i->value;
	struct netd *n = p->netd;
	json_t *hello = supervisor_hello(supervisors_find(apps_supervisors(n->apps), v->app));
	json_t *generation = json_object_get(hello, "generation");
	enum kept_state kept;

	if (f->halted || !instance_is_wanted(f->service, v->index)) {
		f->needed = (f->halted || f->service->goal != SERVICE_RUN) &&
			    order_dependents_are_running(n, i->service);
	} else if (instance_is_outdated(f->service, v)) {
		if (v->state == INSTANCE_RUNNING)
			rolling_restart_gather_facts(n, i, service, f, p->why);
	} else if (generation && (uint64_t)json_integer_value(generation) != v->generation) {
		f->is_mistaken = true;
	} else if (hello) {
		kept = kept_state_store(n, i, app);
		f->is_mistaken = kept == KEPT_OTHER_IMAGE;
		f->ready = v->state == INSTANCE_STARTING && kept == KEPT_STORED &&
			   launch_is_ready(n, v->app, app);
	}
}

static void add_local_facts(struct pass *p, const struct instance *i, const struct kddm_object *service,
			    const struct app_value *app, struct instance_facts *f)
{
	struct netd *n = p->netd;
	const enum order order = order_start_verdict(n, i->service, NULL);

	f->halted = order == ORDER_HALT;
	if (!f->app_node) {
		f->supervised = supervisors_find(apps_supervisors(n->apps), i->value.app);
		f->usable = service && order == ORDER_GO && assign_node_is_usable(n, i, service, p->self);
		f->killed = launch_was_killed(&i->value);
	} else if (service && f->app_node == p->self && i->value.state != INSTANCE_STOPPING) {
		add_running_facts(p, i, service, app, f);
	}
}

/* The supervisor refuses the request while the application is frozen for a migration. */
static void stop_app(struct pass *p, const char *app)
{
	struct supervisor *k = supervisors_find(apps_supervisors(p->netd->apps), app);
	json_int_t now = (json_int_t)uv_now(p->netd->loop);
	json_int_t asked = json_integer_value(json_object_get(services.stopping, app));

	if (k && now - asked >= RETRY_MS) {
		supervisor_call(k, json_pack("{ss}", "op", "stop"), -1, SUPERVISOR_MS,
				supervisor_ignore_reply, NULL);
		asked = now;
	}
	json_object_set_new(p->stopping, app, json_integer(asked));
	services_wake(RETRY_MS);
}

/* Clients that reach a server after it has stopped accepting would be reset when it exits. */
static void stop_instance(struct pass *p, const struct instance_value *v)
{
	struct app_value app;

	if (!json_object_get(services.stopping, v->app) &&
	    objects_read_app(&p->netd->sets, v->app, &app, NULL) && app.share == 1 &&
	    llabs(realtime_ms() - (int64_t)v->since_ms) < REDIRECT_MS &&
	    claims_group_count_connections(p->netd->claims, v->app) == -EBUSY)
		services_wake(POLL_MS);
	else
		stop_app(p, v->app);
}

static void try_assign(struct pass *p, const struct instance *i, const struct service_value *service)
{
	if (*i->value.waits)
		services_wake(RETRY_MS);
	if (!*i->value.waits || i->value.ordered || i->value.serial != service->serial || p->retry)
		p->interrupted |= !assign_instance(p->netd, i);
}

/* If a service that is not running gets a --data directory, that directory is on the node where it has stopped. */
static void write_step(struct pass *p, const struct instance *i, const struct kddm_object *service,
		       const struct instance_step *step)
{
	const struct service_value *v = service ? service->value : NULL;
	const bool removes = step->action == ACT_REMOVE, is_shared = v && v->flags & SERVICE_SHARED;
	struct netd *n = p->netd;
	struct kddm_batch *b = kddm_batch_new(n->kddm, true);

	if (step->action == ACT_REPLACE)
		rolling_restart_add_guard(n, b, i, service);
	if (!removes && step->next.state == INSTANCE_STOPPING && is_shared && v->goal == SERVICE_RUN &&
	    order_start_verdict(n, i->service, NULL) != ORDER_HALT)
		rolling_restart_redirect_clients(n, b, i, v);
	if ((removes || !step->owner) && i->value.state == INSTANCE_STOPPING && v &&
	    v->goal != SERVICE_DELETE && !is_shared && kept_state_is_usable(n))
		kept_state_set_field(b, &n->sets, i->service, "node",
				     json_string(member_own_name(n->member)));
	instance_write(n, i, removes ? NULL : &step->next, removes ? 0 : step->owner, b);
}

static void record_failure(struct pass *p, const struct instance *i, struct instance_step *step)
{
	struct instance_exit *last = &step->next.last;
	_free_ char *text = NULL;

	*last = (struct instance_exit){.time_ms = (uint64_t)realtime_ms(), .node = (uint16_t)p->self};
	launch_describe_end(i->value.app, last);
	text = service_exit_text(p->netd, last);
	log_warn("service %s %s", i->value.app, text ?: "failed");
	instance_write(p->netd, i, &step->next, step->owner, NULL);
}

static void carry_out(struct pass *p, const struct instance *i, const struct kddm_object *service,
		      struct instance_step *step)
{
	if (step->wait_ms)
		services_wake(step->wait_ms);
	switch (step->action) {
	case ACT_NOTHING:
		break;
	case ACT_WRITE:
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
		rolling_restart_try_definition(p->netd, i->value.app, service);
		break;
	case ACT_LAUNCH:
		launch_begin(p->netd, i->value.app, service);
		break;
	case ACT_CANCEL:
		launch_cancel(i->value.app);
		break;
	case ACT_STOP:
		stop_instance(p, &i->value);
	}
}

static void examine_instance(struct pass *p, const struct kddm_object *obj)
{
	const struct instance_value *v = obj->value;
	struct instance_facts f = {.self = p->self, .owner = obj->owner, .leader = p->leader};
	const struct kddm_object *service;
	struct instance_step step;
	struct app_value app;
	struct instance i;

	if (objects_read_app(&p->netd->sets, v->app, &app, NULL)) {
		f.name_taken = !(app.flags & APP_SERVICE);
		f.app_node = f.name_taken ? 0 : app.node;
	}
	if (f.app_node == p->self)
		json_object_set_new(p->known, v->app, json_true());
	service_name(obj, i.service);
	i.version = obj->version;
	i.value = *v;
	service = service_find(&p->netd->sets, i.service);
	f.service = service ? service->value : NULL;
	f.instance = &i.value;
	f.now_ms = (uint64_t)realtime_ms();
	f.launch = launch_state(v->app);
	if (f.owner == p->self)
		add_local_facts(p, &i, service, &app, &f);
	if (find_write(i.service, v->index) || !find_write("", 0))
		return;
	instance_decide_step(&f, &step);
	carry_out(p, &i, service, &step);
}

/* ---- all services ---- */

/* The leader creates the records of new instances, and removes a deleted service after its last instance. */
static void examine_service(struct pass *p, const struct kddm_object *obj)
{
	const struct service_value *service = obj->value;
	char name[APP_NAME_MAX];

	service_name(obj, name);
	for (unsigned int index = 0; instance_is_wanted(service, index); index++) {
		if (instance_find(&p->netd->sets, name, index) || find_write(name, index))
			continue;
		struct instance i = {.value = {.index = (uint16_t)index, .state = INSTANCE_UNPLACED}};

		strcpy(i.service, name);
		if (!(service->flags & SERVICE_SHARED))
			strcpy(i.value.app, name);
		p->interrupted |= !find_write("", 0) || !assign_instance(p->netd, &i);
	}
	if (service->goal == SERVICE_DELETE && !service_has_instances(p->netd, name, 0)) {
		struct kddm_batch *b = kddm_batch_new(p->netd->kddm, true);

		kddm_remove(b, p->netd->sets.services, obj->key, obj->key_len, obj->version);
		kddm_submit(b, NULL, NULL);
		services_wake(RETRY_MS);
	}
}

/* A start that an earlier netd had begun may claim its name after the instance was removed. */
static void stop_other_apps(struct pass *p)
{
	const bool is_shut_down = member_is_shut_down(p->netd->member);
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];
	struct app_value v;

	kddm_for_each(p->netd->sets.apps, obj)
	{
		if (obj->owner != p->self)
			continue;
		objects_key_to_name(obj, name);
		object_read(obj, &v, sizeof(v));
		if (v.flags & APP_SERVICE ? !json_object_get(p->known, name)
					  : is_shut_down || carrier_is_abandoned(p->netd, name, &v))
			stop_app(p, name);
	}
}

static void examine_tables(struct netd *n)
{
	struct pass p = {.netd = n,
			 .self = member_own_number(n->member),
			 .leader = member_is_leader(n->member),
			 .retry = uv_now(n->loop) >= services.retry_ms,
			 .known = json_object(),
			 .stopping = json_object()};
	const struct kddm_object *obj;

	kddm_for_each(n->sets.services, obj)
	{
		if (!service_is_definition(obj))
			examine_instance(&p, obj);
		else if (p.leader)
			examine_service(&p, obj);
	}
	stop_other_apps(&p);
	rolling_restart_sweep();
	if (p.leader) {
		kept_state_prune(n);
		shutdown_check_progress(n);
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

	if (apps_are_settled(n) && member_status(n->member) == MEMBER_LIVE)
		examine_tables(n);
	else if (kddm_count_objects(n->sets.services) || member_is_shut_down(n->member))
		services_wake(RETRY_MS / 10);
	service_wait_check_commands(n);
}

/* ---- events ---- */

void services_on_supervisor_changed(void)
{
	services_wake(0);
}

static void on_changed(void *arg, const struct kddm_object *obj)
{
	services_wake(0);
}

static void on_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	services_wake(0);
}

static void on_reset(void *arg)
{
	order_forget();
	services_wake(0);
}

static bool key_begins(const struct kddm_object *obj, const char *text)
{
	return obj->key_len >= strlen(text) && !memcmp(obj->key, text, strlen(text));
}

/* The table `conf` also has the queue of jobs, which changes often. The end of an upgrade makes `kept` usable. */
static void on_setting(void *arg, const struct kddm_object *obj)
{
	if (key_begins(obj, MEMBER_SHUTDOWN_KEY) || key_begins(obj, "drain/") || key_begins(obj, "level/"))
		services_wake(0);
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
	const struct instance_value *was = old->value, *is = obj ? obj->value : NULL;

	services_wake(0);
	if (service_is_definition(old)) {
		order_forget();
		return;
	}
	if (is && is->state == INSTANCE_STOPPING && is->last.time_ms != was->last.time_ms &&
	    !strcmp(is->app, was->app))
		service_kills_add(arg, is);
	if (is && obj->owner == member_own_number(((struct netd *)arg)->member) &&
	    (is->state == INSTANCE_RUNNING || is->since_ms == was->since_ms))
		launch_forget_start(was->app);
	else
		launch_forget(was->app);
}

static void on_service_inserted(void *arg, const struct kddm_object *obj)
{
	services_wake(0);
	if (service_is_definition(obj))
		order_forget();
	else
		launch_forget(((const struct instance_value *)obj->value)->app);
}

static void on_service_removed(void *arg, const struct kddm_object *old)
{
	on_service_updated(arg, old, NULL);
}

/* No table changes when the leader does. */
static void on_beat(void *arg)
{
	static bool was_leader;
	bool leader = member_is_leader(((struct netd *)arg)->member);

	if (leader && !was_leader)
		services_wake(0);
	was_leader = leader;
}

int services_start(struct netd *n)
{
	static const struct kddm_linker own = {.insert = on_service_inserted,
					       .update = on_service_updated,
					       .remove = on_service_removed,
					       .reset = on_reset};
	static const struct kddm_linker other = {
		.insert = on_changed, .update = on_updated, .remove = on_changed, .reset = on_reset};
	static const struct kddm_linker settings = {
		.insert = on_setting, .update = on_setting_updated, .reset = on_reset};
	struct kddm_set *const watched[] = {n->sets.apps, n->sets.volumes, n->sets.kept,
					    kddm_set_by_id(n->kddm, NODES_TYPE_ID)};
	int err;

	services.netd = n;
	uv_timer_init(n->loop, &services.timer);
	uv_unref((uv_handle_t *)&services.timer);
	services.beat = (struct beat){.every_ms = RETRY_MS / 2, .due = on_beat, .arg = n};
	beat_start(&services.beat);
	service_report_start(n);
	kept_state_start(n);
	err = service_cmd_start(n) ?: rolling_start(n) ?: carrier_start(n) ?: shutdown_start(n) ?: node_files_start(n);
	for (size_t i = 0; !err && i < sizeof(watched) / sizeof(*watched); i++)
		err = kddm_add_observer(watched[i], &other, n);
	return err ?: kddm_add_observer(n->sets.services, &own, n) ?: kddm_add_observer(kddm_set_by_id(n->kddm, OBJECT_CONF), &settings, n);
}

void services_stop(struct netd *n)
{
	services.netd = NULL;
	uv_timer_stop(&services.timer);
	beat_stop(&services.beat);
	service_wait_stop();
	launch_stop();
	rolling_restart_sweep();
	kept_state_stop();
	node_files_stop();
}
