// SPDX-License-Identifier: GPL-2.0
/* `netctl migrate APP auto` does dry runs against the nodes, best first, until one has no blockers. */
#include "migrate_auto.h"

#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/supervisor/message.h"
#include "place.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/move.h"
#include "userland/netd/migration/moves.h"

#define TRIES	 8 /* further refusals are unlikely to depend on the target */
#define RETRY_MS 10000

struct search {
	struct netd *netd;
	struct ctl_request *request;
	json_t *args;
	char app[APP_NAME_MAX];
	uint32_t tried[TRIES];
	size_t n_tried;
};

static void search_next(struct search *s);

/* Continues as an ordinary migration, which also reports any blockers. A `node` of 0 fails with `reason`. */
static void search_end(struct search *s, uint32_t node, const char *reason)
{
	if (!s->netd->moves) {
		ctl_fail(s->request, CTL_FAILED, REMEDY_NETD_STOPS, "netd is shutting down");
	} else if (node) {
		json_object_set_new(s->args, "node", json_string(member_node_name(s->netd->member, node)));
		moves_on_migrate_command(s->netd, s->request, s->args);
	} else {
		ctl_fail(s->request, CTL_FAILED, "see `netctl load` and `netctl rules`", "%s: %s", s->app,
			 reason);
	}
	json_decref(s->args);
	free(s);
}

static void on_dry_run(void *arg, int status, json_t *answer)
{
	json_t *refusals = json_object_get(answer, "refusals");
	struct search *s = arg;

	if (refusals && !json_array_size(refusals))
		search_end(s, s->tried[s->n_tried - 1], NULL);
	else if (status || s->n_tried == TRIES)
		search_end(s, s->tried[0], NULL);
	else
		search_next(s);
}

static void on_chosen(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	struct search *s = arg;
	struct app_record v;
	json_t *request;

	if (!node || !tables_read_app_record(&s->netd->sets, s->app, &v, NULL)) {
		search_end(s, s->tried[0] ?: node, reason);
		return;
	}
	s->tried[s->n_tried++] = node;
	request = ENCODE(move_run_request, .app = s->app, .node = node, .dry_run = true);
	peer_call(s->netd->peers, v.node, "move-run", request, MOVE_ROUND_MS, on_dry_run, s);
	json_decref(request);
}

static void close_tried(void *arg, struct placement_snapshot *p)
{
	struct search *s = arg;

	for (size_t i = 0; i < s->n_tried; i++)
		if (placement_find_node_by_number(p, s->tried[i]))
			placement_find_node_by_number(p, s->tried[i])->closed = true;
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

static void ctl_migrate(void *arg, struct ctl_request *r, json_t *args)
{
	const char *node = field_text(args, "node");
	struct search first = {.netd = arg, .request = r}, *s;
	bool bad = false;

	/* A node that is really called "auto" takes precedence. */
	if (strcmp(node, "auto") || member_find_node_by_name(first.netd->member, node) ||
	    !moves_resolve_app_name(first.netd, args, first.app, &bad)) {
		moves_on_migrate_command(arg, r, args);
		return;
	}
	s = malloc(sizeof(*s));
	if (!s) {
		ctl_fail(r, CTL_FAILED, REMEDY_MEMORY, "out of memory");
		return;
	}
	*s = first;
	s->args = json_deep_copy(args);
	search_next(s);
}

void migrate_register_auto_target_command(struct netd *n)
{
	ctl_register_command(n->ctl, "migrate", CTL_ROOT | CTL_QUORUM, ctl_migrate, n);
}
