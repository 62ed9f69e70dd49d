// SPDX-License-Identifier: GPL-2.0
/* Answers whether a command would restart an instance. */
#include "command.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/ctl/ctl.h"

static bool instance_would_restart(const struct service_command *c, const struct service_instance_record *v,
				   const struct service_record *was, const struct service_record *is)
{
	const struct app_status app = app_status(c->netd, v->app);
	struct service_record wanted;

	if (!instance_is_outdated(is, v))
		return false;
	/* A new process also counts between two attempts of a failing instance. */
	if (generation_of_process(v->generation) != generation_of_process(is->generation))
		return true;
	if (!app_status_has_record(&app))
		return false;
	wanted = service_command_record_for_instance(c, was, is, v->app);
	return v->state == INSTANCE_STOPPING || update_rules_displace(c->netd, v->app, &app.record, &wanted);
}

static bool would_restart(struct service_command *c, const struct kddm_object *service)
{
	struct kddm_batch *unused = kddm_batch_new(c->netd->kddm, true);
	struct service_record v;

	service_command_add_to_batch(c, unused, &v);
	kddm_batch_free(unused);
	for (unsigned int i = 0; instance_should_be_running(&v, i); i++) {
		const struct kddm_object *obj = service_find_instance(&c->netd->sets, c->name, i);

		if (obj && instance_would_restart(c, obj->value, service->value, &v))
			return true;
	}
	return false;
}

void service_command_reply_with_forecast(struct service_command *c)
{
	const struct kddm_object *service = service_find(&c->netd->sets, c->name);

	ctl_reply_ok(c->request,
		     json_pack("[{sb sb}]", "restart", service && c->definition && would_restart(c, service),
			       "ends_override", service_command_ends_override(c)));
}
