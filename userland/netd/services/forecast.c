// SPDX-License-Identifier: GPL-2.0
/* Answers whether a command would restart an instance. That depends on the instance's supervisor, which is asked. */
#include "command.h"
#include "update_method.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/peers/peer.h"

#define HELLO_MS 2000

struct forecast {
	struct service_command *command;
	unsigned int pending;
	bool ends_override, adds_shadow;
	bool restarts;
	json_t *notes;	  /* one sentence for each instance whose supervisor is too old */
	json_t *obstacle; /* why the first running instance among them would restart, or NULL */
};

struct inquiry {
	struct forecast *forecast;
	struct update_query query;
	struct app_record app;
	bool had_old_start; /* its first supervisor was too old */
};

/* A shadow is meant to preserve the memory that the restart would discard. */
static void forecast_put(struct forecast *f)
{
	struct service_command *c = f->command;
	char remedy[APP_NAME_MAX + 96];

	if (--f->pending)
		return;
	snprintf(remedy, sizeof(remedy),
		 "migrate it, or run `netctl service restart %s`; then add the shadow", c->name);
	if (f->adds_shadow && f->obstacle)
		ctl_fail(c->request, CTL_FAILED, remedy, "%s: --shadow would discard the memory: %s", c->name,
			 json_string_value(f->obstacle));
	else
		ctl_reply_ok(c->request, json_pack("[{sb sb sO*}]", "restart", f->restarts, "ends_override",
						   f->ends_override, "forecast",
						   json_array_size(f->notes) ? f->notes : NULL));
	json_decref(f->notes);
	json_decref(f->obstacle);
	service_command_free(c);
	free(f);
}

static void end_inquiry(struct inquiry *i)
{
	forecast_put(i->forecast);
	free(i);
}

static void note_restart(struct inquiry *i, const char *why)
{
	struct forecast *f = i->forecast;
	json_auto_t *note =
		json_sprintf("%s has a supervisor of an earlier release, and does not migrate to a "
			     "new one: %s",
			     i->query.app, why);

	f->restarts = true;
	json_array_append(f->notes, note);
	if (!f->obstacle && !i->query.is_starting)
		f->obstacle = json_incref(note);
}

static void on_target(void *arg, const struct target_result *result)
{
	struct inquiry *i = arg;

	if (result->node || result->is_transient)
		json_array_append_new(
			i->forecast->notes,
			json_sprintf("%s migrates to another node, to replace its supervisor of an "
				     "earlier release",
				     i->query.app));
	else
		note_restart(i, result->why);
	end_inquiry(i);
}

static void on_hello(void *arg, int status, json_t *answer)
{
	json_t *hello = status || json_object_get(answer, "error") ? NULL : answer;
	struct inquiry *i = arg;

	switch (i->query.netd->apps ? update_choose_method(&i->query, &i->app, hello) : UPDATE_IN_PLACE) {
	case UPDATE_IN_PLACE:
		if (!hello && i->had_old_start)
			note_restart(i, "its node does not respond");
		break;
	case UPDATE_AFTER_MIGRATION:
		update_find_target(&i->query, on_target, i);
		return;
	case UPDATE_BY_NEW_START:
		note_restart(i, i->query.is_starting ? "it is still starting"
						     : "its node has yet to be upgraded");
		break;
	case UPDATE_ON_OTHER_NODE:
		i->forecast->restarts = true;
	}
	end_inquiry(i);
}

static void ask_supervisor(struct forecast *f, const struct service_instance_record *v,
			   const struct service_record *wanted, const struct app_record *app)
{
	json_auto_t *request = json_pack("{ss ss}", "app", v->app, "op", "hello");
	struct inquiry *i = must(malloc(sizeof(*i)));
	struct netd *n = f->command->netd;

	*i = (struct inquiry){f, update_query_of(n, v, wanted, f->command->definition), *app};
	i->had_old_start = v->state == INSTANCE_RUNNING &&
			   v->level < service_level_of_release(i->query.release);
	f->pending++;
	peer_call(n->peers, app->node, "app-op", request, HELLO_MS, on_hello, i);
}

static void examine(struct forecast *f, const struct service_instance_record *v,
		    const struct service_record *was, const struct service_record *is)
{
	const struct app_status app = app_status(f->command->netd, v->app);
	struct service_record wanted;

	if (!instance_is_outdated(is, v))
		return;
	/* A new process also counts between two attempts of a failing instance. */
	if (generation_of_process(v->generation) != generation_of_process(is->generation) ||
	    (app_status_has_record(&app) && v->state == INSTANCE_STOPPING)) {
		f->restarts = true;
	} else if (app_status_has_record(&app)) {
		wanted = service_command_record_for_instance(f->command, was, is, v->app);
		ask_supervisor(f, v, &wanted, &app.record);
	}
}

static void examine_instances(struct forecast *f, const struct kddm_object *service)
{
	struct service_command *c = f->command;
	struct kddm_batch *unused = kddm_batch_new(c->netd->kddm, true);
	json_auto_t *old = service_parse_definition(service);
	struct service_record v;

	service_command_add_to_batch(c, unused, &v);
	kddm_batch_free(unused);
	f->adds_shadow = option_value(c->definition, "shadow") && !option_value(old, "shadow");
	for (unsigned int i = 0; instance_should_be_running(&v, i); i++) {
		const struct kddm_object *obj = service_find_instance(&c->netd->sets, c->name, i);

		if (obj)
			examine(f, obj->value, service->value, &v);
	}
}

void service_command_reply_with_forecast(struct service_command *c)
{
	const struct kddm_object *service = service_find(&c->netd->sets, c->name);
	struct forecast *f = must(malloc(sizeof(*f)));

	*f = (struct forecast){.command = c,
			       .pending = 1,
			       .ends_override = service_command_ends_override(c),
			       .notes = json_array()};
	if (service && c->definition)
		examine_instances(f, service);
	forecast_put(f);
}
