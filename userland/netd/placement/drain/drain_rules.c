// SPDX-License-Identifier: GPL-2.0
/* The losses that a drain itself causes, unlike its migrations. Each needs --accept. */
#include <string.h>

#include "drain_int.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"
#include "userland/netd/history/history.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/placement/planner/plan.h"
#include "userland/netd/tables/records/service_table.h"

bool drain_accepts(const struct drain *d, const char *app, enum error_kind kind)
{
	const struct kddm_object *service = kddm_find_object(d->netd->sets.services, app, strcspn(app, "@"));
	json_auto_t *definition = service ? service_parse_definition(service) : nullptr;
	json_auto_t *options = options_by_name(definition);

	return kind_is_accepted(kind, d->accept | loss_set_from_json(json_object_get(options, "accept")));
}

void drain_close_for_rules(struct drain *d, struct placement_snapshot *p)
{
	const struct placement_app *app = placement_find_app(p, d->app);

	d->last_resort = KIND_NONE;
	for (struct placement_node *to = p->nodes; to < p->nodes + p->n_nodes; to++) {
		if (placement_why_node_refuses_app(p, app, to, RULES_DRAIN))
			continue;
		if (placement_breaks_apart(app, to) && !drain_accepts(d, d->app, KIND_APART))
			d->last_resort = KIND_APART;
		else if (placement_overbooks(app, to) && !drain_accepts(d, d->app, KIND_RESERVATION))
			d->last_resort = KIND_RESERVATION;
		else
			continue;
		to->closed = true;
	}
}

void drain_refuse_last_resort(struct drain *d)
{
	const bool is_apart = d->last_resort == KIND_APART;
	_free_ char *remedy =
		must_format("%s, or pass --accept %s",
			    is_apart ? "add or resume a node" : "wait until other jobs have ended",
			    kind_name(d->last_resort));

	json_object_set_new(d->refusal, d->app, error_set_kind(json_object(), d->last_resort));
	drain_skip(d,
		   is_apart ? "the rule --apart excludes the remaining nodes"
			    : "no other node has enough unreserved CPUs and memory for the job",
		   remedy);
}

void drain_record_waiting_jobs(struct drain *d)
{
	const size_t prefix = strlen(JOB_PREFIX);
	const struct kddm_object *obj;
	_free_ char *first = nullptr, *cause = nullptr;
	size_t count = 0;

	kddm_for_each(kddm_find_set_by_id(d->netd->kddm, OBJECT_CONF), obj)
	{
		if (obj->owner == d->node && obj->key_len > prefix && !memcmp(obj->key, JOB_PREFIX, prefix) &&
		    !count++)
			first = must(strndup((const char *)obj->key + prefix, obj->key_len - prefix));
	}
	if (!count || !kind_is_accepted(KIND_WAITING_JOB, d->accept))
		return;
	cause = must_format("the jobs that were submitted on this node and still wait end when it stops: %zu",
			    count);
	history_record(&(struct event){.important = true,
				       .type = "job",
				       .object = first,
				       .event = "state-lost",
				       .node = member_node_name(d->netd->member, d->node),
				       .cause = cause,
				       .detail = "waiting-job, accepted"});
}
