// SPDX-License-Identifier: GPL-2.0
/* Finds a node to which an application can migrate, also for `netctl migrate APP auto`. */
#include "migrate_auto.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/migration.h"
#include "userland/lib/proto/messages/message.h"
#include "place.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/migration_int.h"
#include "userland/netd/migration/migration.h"

#define TRIES	 8 /* further refusals are unlikely to depend on the target */
#define RETRY_MS 10000

struct search {
	struct netd *netd;
	struct target_query query;
	char app[APP_NAME_MAX];
	uint32_t tried[TRIES];
	size_t n_tried;
	char why[512];
	bool is_transient;
};

static void search_next(struct search *s);

static void search_end(struct search *s, uint32_t node, const char *reason)
{
	s->query.done(s->query.arg,
		      &(struct target_result){node, s->tried[0], *s->why ? s->why : reason, s->is_transient});
	free(s);
}

static bool is_transient(int status, json_t *answer)
{
	json_t *refusals = json_object_get(answer, "refusals"), *refusal;
	size_t i;

	json_array_foreach(refusals, i, refusal)
	{
		if (!error_is_transient(refusal))
			return false;
	}
	return status || refusals || error_is_transient(answer) || error_kind_of(answer) == KIND_IN_PROGRESS;
}

static void on_dry_run(void *arg, int status, json_t *answer)
{
	json_t *refusals = json_object_get(answer, "refusals");
	struct search *s = arg;

	if (refusals && !json_array_size(refusals)) {
		search_end(s, s->tried[s->n_tried - 1], nullptr);
		return;
	}
	s->is_transient |= is_transient(status, answer);
	if (!*s->why)
		snprintf(s->why, sizeof(s->why), "%s",
			 field_string(json_array_get(refusals, 0), "reason")
				 ?: field_string(answer, "error") ?: rpc_reply_describe_failure(status, nullptr));
	if (status || s->n_tried == TRIES)
		search_end(s, 0, nullptr);
	else
		search_next(s);
}

static void on_chosen(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	struct search *s = arg;
	struct app_record v;
	json_t *request;

	if (!node || !tables_read_app_record(&s->netd->sets, s->app, &v, nullptr)) {
		search_end(s, 0, node ? "the application has exited" : reason);
		return;
	}
	s->tried[s->n_tried++] = node;
	request = ENCODE(move_run_request, .app = s->app, .node = node, .dry_run = true,
			 .accept = s->query.accept, .hurried = s->n_tried > 1);
	peer_call(s->netd->peers, v.node, "move-run", request, MOVE_ROUND_MS, on_dry_run, s);
	json_decref(request);
}

static void close_tried(void *arg, struct placement_snapshot *p)
{
	struct search *s = arg;

	for (size_t i = 0; i < s->n_tried; i++)
		if (placement_find_node_by_number(p, s->tried[i]))
			placement_find_node_by_number(p, s->tried[i])->closed = true;
	for (size_t i = 0; s->query.permits && i < p->n_nodes; i++)
		p->nodes[i].closed |= !s->query.permits(s->query.arg, p->nodes[i].number);
}

static void search_next(struct search *s)
{
	placement_choose_node_by_policy_or_planner(
		s->netd, &(struct placement_query){.app = s->app,
						   .occasion = RULES_MIGRATE,
						   .age_ms = s->n_tried ? RETRY_MS : 0,
						   .adjust = close_tried,
						   .done = on_chosen,
						   .arg = s});
}

void migrate_find_target(struct netd *n, const struct target_query *query)
{
	struct search *s = must(malloc(sizeof(*s)));

	*s = (struct search){.netd = n, .query = *query};
	snprintf(s->app, sizeof(s->app), "%s", query->app);
	search_next(s);
}

/* ---- the command ---- */

struct command {
	struct netd *netd;
	struct ctl_request *request;
	json_t *args;
	char app[APP_NAME_MAX];
};

/* Continues as an ordinary migration, which also reports any blockers. */
static void on_found(void *arg, const struct target_result *result)
{
	const uint32_t node = result->node ?: result->best;
	struct command *c = arg;

	if (!c->netd->moves) {
		ctl_fail(c->request, CTL_FAILED, REMEDY_NETD_STOPS, "netd is shutting down");
	} else if (node) {
		json_object_set_new(c->args, "node", json_string(member_node_name(c->netd->member, node)));
		moves_on_migrate_command(c->netd, c->request, c->args);
	} else {
		ctl_fail(c->request, CTL_FAILED, "see `netctl load` and `netctl rules`", "%s: %s", c->app,
			 result->why);
	}
	json_decref(c->args);
	free(c);
}

static void ctl_migrate(void *arg, struct ctl_request *r, json_t *args)
{
	const struct migrate_arguments given = DECODE(migrate_arguments, args);
	const char *node = given.node ?: "";
	struct command first = {.netd = arg, .request = r}, *c;

	/* A node that is really called "auto" takes precedence. */
	if (strcmp(node, "auto") || member_find_node_by_name(first.netd->member, node) ||
	    !moves_resolve_app_name(first.netd, &given, first.app)) {
		moves_on_migrate_command(arg, r, args);
		return;
	}
	c = must(malloc(sizeof(*c)));
	*c = first;
	c->args = json_deep_copy(args);
	migrate_find_target(
		c->netd,
		&(struct target_query){.app = c->app, .accept = given.accept, .done = on_found, .arg = c});
}

void migrate_register_auto_target_command(struct netd *n)
{
	ctl_register_command(n->ctl, "migrate", CTL_ROOT | CTL_QUORUM, ctl_migrate, n);
}
