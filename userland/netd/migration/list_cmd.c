// SPDX-License-Identifier: GPL-2.0
/*
 * The `moves` command. A migration has no record until its checks have passed, and a dry run never has one.
 * Only the source knows about those, and about the progress of pre-copy, so the command also asks every node.
 */
#include "list_cmd.h"

#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/migration/source/source.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/membership/member.h"

#define ANSWER_MS 300 /* the checks of a node that answers later are not listed */

const char *move_step_name(unsigned int step)
{
	static const char *const names[] = {"?", "prepared", "image-complete", "flipped", "aborted"};

	return names[step < ARRAY_SIZE(names) ? step : 0];
}

json_t *move_list_record_to_json(struct netd *n, const char *app, const struct migration_record *m)
{
	json_t *o = json_pack("{s:s s:s s:s s:s s:s}", "app", app, "step", move_step_name(m->step), "from",
			      member_node_name(n->member, m->src), "to", member_node_name(n->member, m->dst),
			      "reason", m->reason);

	ctl_json_set_time_field(o, "since", m->since_ms);
	json_object_set_new(o, "round", json_integer(m->round));
	return o;
}

/* ---- on the source ---- */

static json_t *check_entry(const struct move_source *s)
{
	const struct migration_record m = {.src = (uint16_t)member_own_node_number(s->netd->member),
					   .dst = (uint16_t)s->dst,
					   .since_ms = datapath_unix_time_ms() -
						       (uv_hrtime() - s->t_start) / 1000000};
	json_t *o = move_list_record_to_json(s->netd, s->app, &m);

	json_object_set_new(o, "step", json_string(s->how == MOVE_DRY_RUN ? "dry-run" : "checking"));
	return o;
}

static void peer_checks(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const struct checks_reply reply = {.checks = json_array(), .progress = json_object()};

	for (struct move_source *s = n->moves ? n->moves->sources : nullptr; s; s = s->next)
		if (s->state == SOURCE_CHECKS && s->how != MOVE_SHADOW)
			json_array_append_new(reply.checks, check_entry(s));
		else if (s->state == SOURCE_MOVES && s->bulk.pace)
			json_object_set_new(reply.progress, s->app, move_progress_to_json(s));
	peer_call_send_reply(call, ENCODE_NEW(checks_reply, reply));
}

/* ---- on the node that received the command ---- */

struct listing {
	struct netd *netd;
	struct ctl_request *request;
};

static void add_records(struct netd *n, json_t *list, json_t *answers)
{
	const struct kddm_object *obj;
	char app[APP_NAME_MAX];
	json_t *entry, *progress;
	struct migration_record m;

	kddm_for_each(n->sets.moves, obj)
	{
		tables_key_to_app_name(obj, app);
		tables_copy_value_zero_padded(obj, &m, sizeof(m));
		entry = move_list_record_to_json(n, app, &m);
		progress = DECODE(checks_reply, json_object_get(answers, member_node_name(n->member, m.src)))
				   .progress;
		json_object_update_missing(entry, json_object_get(progress, app));
		json_array_append_new(list, entry);
	}
}

/* A migration may have got its record since the source answered. */
static void add_checks(struct netd *n, json_t *list, json_t *checks)
{
	json_t *check;
	size_t i;

	json_array_foreach(checks, i, check)
	{
		const char *app = field_string(check, "app");

		if (app && !kddm_find_object(n->sets.moves, app, strlen(app)))
			json_array_append(list, check);
	}
}

static void on_answers(void *arg, json_t *answers)
{
	struct listing *l = arg;
	json_t *list = json_array(), *answer;
	const char *node;

	if (l->netd->moves) { /* NULL during shutdown */
		add_records(l->netd, list, answers);
		json_object_foreach(answers, node, answer)
			add_checks(l->netd, list, DECODE(checks_reply, answer).checks);
	}
	ctl_reply_ok(l->request, list);
	free(l);
}

static void ctl_moves(void *arg, struct ctl_request *r, json_t *args)
{
	struct listing *l = must(malloc(sizeof(*l)));
	struct netd *n = arg;
	json_t *request;

	*l = (struct listing){n, r};
	request = json_object();
	datapath_ask(n->datapath, 0, "move-checks", request, ANSWER_MS, on_answers, l);
	json_decref(request);
}

int move_list_register_command(struct netd *n)
{
	ctl_register_command(n->ctl, "moves", CTL_MEMBER, ctl_moves, n);
	return peer_register_call_handler(n->peers, "move-checks", peer_checks, n);
}
