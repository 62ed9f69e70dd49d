// SPDX-License-Identifier: GPL-2.0
/*
 * Examines all instances whenever a table changes, and carries out the steps of instance_rules.h. Nothing
 * runs while the tables are unchanged and every instance is running.
 */
#include "services.h"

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
#include "userland/netd/host/beat.h"
#include "userland/netd/member/member.h"

#define RETRY_MS   1000 /* between searches for a node, and between requests to stop */
#define WRITES_MAX 32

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
void instance_write(struct netd *n, const struct instance *i, const struct instance_value *v, uint32_t owner)
{
	struct write *w = find_write("", 0);
	char key[INSTANCE_KEY_SIZE];
	struct kddm_batch *b;

	if (!w)
		return;
	*w = (struct write){.owner = owner, .value = v ? *v : i->value};
	strcpy(w->service, i->service);
	instance_key(i->service, i->value.index, key);
	b = kddm_batch_new(n->kddm, true);
	if (v)
		kddm_grab(b, n->sets.services, key, strlen(key), v, sizeof(*v), i->version, owner);
	else
		kddm_remove(b, n->sets.services, key, strlen(key), i->version);
	kddm_submit(b, on_written, w);
}

void instances_each(struct netd *n, instance_fn *fn, void *arg)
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

static bool is_held_up(struct netd *n, const struct instance *i, const struct service_value *service)
{
	for (unsigned int index = 0; index < service->instances; index++) {
		const struct kddm_object *other = instance_find(&n->sets, i->service, index);

		if (other && index != i->value.index &&
		    instance_holds_up(service, other->value, i->value.index))
			return true;
	}
	return false;
}

static void add_local_facts(struct pass *p, const struct instance *i, const struct kddm_object *service,
			    const struct app_value *app, struct instance_facts *f)
{
	const struct instance_value *v = &i->value;
	struct netd *n = p->netd;

	if (!f->app_node) {
		f->supervised = supervisors_find(apps_supervisors(n->apps), v->app);
		f->usable = service && assign_usable(n, i, service, p->self);
	} else if (v->state == INSTANCE_STARTING) {
		f->ready = f->app_node == p->self && launch_is_ready(n, v->app, app);
	} else if (service && instance_outdated(service->value, v)) {
		f->held_up = is_held_up(n, i, service->value);
	}
}

/* The supervisor refuses the request while the application is frozen for a migration. */
static void stop_app(struct pass *p, const char *app)
{
	struct supervisor *k = supervisors_find(apps_supervisors(p->netd->apps), app);
	json_int_t now = (json_int_t)uv_now(p->netd->loop);
	json_int_t asked = json_integer_value(json_object_get(services.stopping, app));

	if (k && now - asked >= RETRY_MS) {
		supervisor_call(k, json_pack("{ss}", "op", "stop"), -1, SUPERVISOR_MS, supervisor_ignore,
				NULL);
		asked = now;
	}
	json_object_set_new(p->stopping, app, json_integer(asked));
	services_wake(RETRY_MS);
}

static void try_assign(struct pass *p, const struct instance *i, const struct service_value *service)
{
	if (*i->value.waits)
		services_wake(RETRY_MS);
	if (!*i->value.waits || i->value.serial != service->serial || p->retry)
		p->interrupted |= !assign_instance(p->netd, i);
}

static void record_failure(struct pass *p, const struct instance *i, struct instance_step *step)
{
	struct instance_exit *last = &step->next.last;
	_free_ char *text = NULL;

	*last = (struct instance_exit){.time_ms = (uint64_t)realtime_ms(), .node = (uint16_t)p->self};
	launch_describe_end(i->value.app, last);
	text = service_exit_text(p->netd, last);
	log_warn("service %s %s", i->value.app, text ?: "failed");
	instance_write(p->netd, i, &step->next, step->owner);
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
		instance_write(p->netd, i, &step->next, step->owner);
		break;
	case ACT_FAIL:
		record_failure(p, i, step);
		break;
	case ACT_REMOVE:
		instance_write(p->netd, i, NULL, 0);
		break;
	case ACT_ASSIGN:
		try_assign(p, i, service->value);
		break;
	case ACT_LAUNCH:
		launch_begin(p->netd, i->value.app, service);
		break;
	case ACT_CANCEL:
		launch_cancel(i->value.app);
		break;
	case ACT_STOP:
		stop_app(p, i->value.app);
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

	if (objects_app(&p->netd->sets, v->app, &app, NULL)) {
		f.name_taken = !(app.flags & APP_SERVICE);
		f.app_node = f.name_taken ? 0 : app.node;
	}
	if (f.app_node == p->self)
		json_object_set_new(p->known, v->app, json_true());
	service_name(obj, i.service);
	if (find_write(i.service, v->index) || !find_write("", 0))
		return;
	i.version = obj->version;
	i.value = *v;
	service = service_find(&p->netd->sets, i.service);
	f.service = service ? service->value : NULL;
	f.instance = &i.value;
	f.now_ms = (uint64_t)realtime_ms();
	f.launch = launch_state(v->app);
	if (f.owner == p->self)
		add_local_facts(p, &i, service, &app, &f);
	instance_decide(&f, &step);
	carry_out(p, &i, service, &step);
}

/* ---- all services ---- */

/* The leader creates the records of new instances, and removes a deleted service after its last instance. */
static void examine_service(struct pass *p, const struct kddm_object *obj)
{
	const struct service_value *service = obj->value;
	char name[APP_NAME_MAX];

	service_name(obj, name);
	for (unsigned int index = 0; instance_wanted(service, index); index++) {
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
static void stop_orphans(struct pass *p)
{
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];

	kddm_for_each(p->netd->sets.apps, obj)
	{
		if (obj->owner != p->self || !(((const struct app_value *)obj->value)->flags & APP_SERVICE))
			continue;
		objects_name(obj, name);
		if (!json_object_get(p->known, name))
			stop_app(p, name);
	}
}

static void examine_tables(struct netd *n)
{
	struct pass p = {.netd = n,
			 .self = member_self(n->member),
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
	stop_orphans(&p);
	if (p.retry && !p.interrupted)
		services.retry_ms = uv_now(n->loop) + RETRY_MS;
	json_decref(p.known);
	json_decref(services.stopping);
	services.stopping = p.stopping;
}

static void examine_all(uv_timer_t *t)
{
	struct netd *n = services.netd;

	if (apps_settled(n) && member_status(n->member) == MEMBER_LIVE)
		examine_tables(n);
	else if (kddm_count(n->sets.services))
		services_wake(RETRY_MS / 10);
	service_cmd_settle(n);
}

/* ---- events ---- */

void services_supervisor_gone(void)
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
	services_wake(0);
}

/*
 * What this node knows about a start belongs to one state of the record. An exit stays until it has been
 * recorded, which may be after the record has changed to INSTANCE_RUNNING.
 */
static void on_service_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	const struct instance_value *was = old->value, *is = obj ? obj->value : NULL;

	services_wake(0);
	if (service_is_definition(old))
		return;
	if (is && obj->owner == member_self(((struct netd *)arg)->member) &&
	    (is->state == INSTANCE_RUNNING || is->since_ms == was->since_ms))
		launch_forget_start(was->app);
	else
		launch_forget(was->app);
}

static void on_service_inserted(void *arg, const struct kddm_object *obj)
{
	services_wake(0);
	if (!service_is_definition(obj))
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

	services.netd = n;
	uv_timer_init(n->loop, &services.timer);
	uv_unref((uv_handle_t *)&services.timer);
	services.beat = (struct beat){.every_ms = RETRY_MS / 2, .due = on_beat, .arg = n};
	beat_start(&services.beat);
	service_report_start(n);
	return service_cmd_start(n) ?: node_files_start(n) ?: kddm_link(n->sets.services, &own, n) ?: kddm_link(n->sets.apps, &other, n) ?: kddm_link(n->sets.volumes, &other, n) ?: kddm_link(kddm_set_by_id(n->kddm, NODES_TYPE_ID), &other, n);
}

void services_stop(struct netd *n)
{
	services.netd = NULL;
	uv_timer_stop(&services.timer);
	beat_stop(&services.beat);
	service_cmd_stop();
	launch_stop();
	node_files_stop();
}
