// SPDX-License-Identifier: GPL-2.0
/* Answers whether a command would restart an instance, and refuses --data directories that the service could not use. */
#include "command.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/peers/peer.h"

constexpr unsigned int CHECK_MS = 3000;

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

/* Returns the input for `ssi-run --try`, or NULL if the command adds no directory that must exist now. */
static char *build_data_check(struct service_command *c, const struct kddm_object *service, bool restarts)
{
	json_auto_t *old = service ? service_parse_definition(service) : nullptr, *input = nullptr;
	bool adds = false;
	json_t *dir;
	size_t i;

	json_array_foreach(json_object_get(c->definition, "data"), i, dir)
		adds |= !field_contains(old, "data", json_string_value(dir) ?: "");
	/* The conversion of a unit reverses itself. The data of an export or a stopped service may be restored later. */
	if (!old &&
	    (json_object_get(c->definition, "unit") || c->args.stopped || json_object_size(c->args.resolved)))
		return nullptr;
	/* COMPAT(0.6): its ssi-run would try the whole start. */
	if (!adds || !member_node_has_feature_level(c->netd->member, c->wanted.first_node, LEVEL_0_7))
		return nullptr;
	input = json_copy(c->definition);
	json_object_set_new(input, "check_data",
			    json_string(!restarts && service_find_instance(&c->netd->sets, c->name, 0)
						? "adopt"
						: "start"));
	return must(json_dumps(input, JSON_COMPACT));
}

struct forecast {
	struct service_command *command;
	bool restarts, ends_override;
};

/* A service may be changed while its node is down, so only an answer can refuse the command. */
static void reply(void *arg, int status, json_t *answer)
{
	_free_ struct forecast *f = arg;
	struct service_command *c = f->command;
	const char *failure = status < 0 ? nullptr : DECODE(service_try_reply, answer).failure;

	if (failure) {
		const char *end = strstr(failure, "; ") ?: failure + strlen(failure);

		ctl_fail(c->request, CTL_FAILED, *end ? end + 2 : "name another directory",
			 "service %s %s: on %s, %.*s", c->name,
			 service_find(&c->netd->sets, c->name) ? "is unchanged" : "was not added",
			 member_node_name(c->netd->member, c->wanted.first_node), (int)(end - failure),
			 failure);
	} else {
		ctl_reply_ok(c->request, json_pack("[{sb sb}]", "restart", f->restarts, "ends_override",
						   f->ends_override));
	}
	service_command_free(c);
}

void service_command_reply_with_forecast(struct service_command *c)
{
	const struct kddm_object *service = service_find(&c->netd->sets, c->name);
	struct forecast *f = must(malloc(sizeof(*f)));
	_free_ char *input = nullptr;
	json_auto_t *request = nullptr;

	*f = (struct forecast){c, service && c->definition && would_restart(c, service),
			       service_command_ends_override(c)};
	input = build_data_check(c, service, f->restarts);
	if (!input) {
		reply(f, 0, nullptr);
		return;
	}
	request = ENCODE(service_try_request, .app = c->name, .definition = input);
	peer_call(c->netd->peers, c->wanted.first_node, "service-try", request, CHECK_MS, reply, f);
}
