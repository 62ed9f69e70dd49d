// SPDX-License-Identifier: GPL-2.0
#include "update_method.h"

#include <string.h>

#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/supervisor/message.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/membership/state/member_level.h"

struct update_query update_query_of(struct netd *n, const struct service_instance_record *v,
				    const struct service_record *wanted, json_t *definition)
{
	const struct run_option *newest = options_find_newest(definition);
	struct update_query q = {.netd = n,
				 .is_starting = v->state == INSTANCE_STARTING,
				 .wanted = *wanted,
				 .release = newest ? newest->since : 0};

	strcpy(q.app, v->app);
	return q;
}

bool update_rules_displace(struct netd *n, const char *name, const struct app_record *app,
			   const struct service_record *service)
{
	struct app_rules changed = service->rules;

	if (!strcmp(changed.nodes, app->rules.nodes))
		*changed.nodes = '\0';
	if (!strcmp(changed.apart, app->rules.apart) || service->flags & (SERVICE_DATA | SERVICE_VOLUME))
		*changed.apart = '\0';
	return placement_rules_check_node(n, name, &changed, RULES_START, app->node, 0) != RULES_ALLOW;
}

enum update_method update_choose_method(const struct update_query *q, const struct app_record *app,
					json_t *hello)
{
	const struct supervisor_features can = DECODE(supervisor_hello, hello).can;
	const unsigned int level = member_node_feature_level(q->netd->member, app->node);

	if (update_rules_displace(q->netd, q->app, app, &q->wanted))
		return UPDATE_ON_OTHER_NODE;
	if (level >= LEVEL_0_5 && (!hello || (can.updates && can.options >= q->release)))
		return UPDATE_IN_PLACE;
	/* The netd of an earlier release restarts such an instance. */
	return level < LEVEL_0_6 || q->is_starting ? UPDATE_BY_NEW_START : UPDATE_AFTER_MIGRATION;
}

struct target_search {
	struct update_query query;
	void (*done)(void *arg, const struct target_result *result);
	void *arg;
};

static bool is_suitable(void *arg, uint32_t node)
{
	const struct update_query *q = &((struct target_search *)arg)->query;

	return member_node_has_feature_level(q->netd->member, node, service_level_of_release(q->release)) &&
	       !placement_node_has_sibling(q->netd, q->app, node, 0) &&
	       placement_rules_check_node(q->netd, q->app, &q->wanted.rules, RULES_START, node, 0) ==
		       RULES_ALLOW;
}

static void on_searched(void *arg, const struct target_result *result)
{
	_free_ struct target_search *s = arg;

	s->done(s->arg, result);
}

void update_find_target(const struct update_query *q,
			void (*done)(void *arg, const struct target_result *result), void *arg)
{
	struct target_search *s = must(malloc(sizeof(*s)));

	*s = (struct target_search){*q, done, arg};
	migrate_find_target(q->netd, &(struct target_query){q->app, is_suitable, on_searched, s});
}
