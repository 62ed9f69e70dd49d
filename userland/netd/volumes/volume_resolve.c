// SPDX-License-Identifier: GPL-2.0
/* `netctl volume resolve`. The owner's node carries it out, because only that node can write to both copies. */
#include <sys/param.h>

#include "userland/netd/apps/supervisor/ask.h"
#include "userland/netd/system/loop/spawn.h"
#include "volumes_int.h"

#define RESOLVE_MS 600000
#define TRIES_MAX  20

struct resolution {
	struct volume_local_copy *local;
	struct peer_call *call;
	struct volume_order order;
	bool whole;
	unsigned int restored, changed, tries;
};

static void finish(struct resolution *r, json_t *error)
{
	struct volume_local_copy *l = r->local;

	l->resolves = false;
	peer_call_send_reply(r->call,
			     error
				     ?: ENCODE(resolve_reply, .volume = l->name,
					       .node = member_node_name(l->netd->member, r->order.chosen),
					       .restored = (uint64_t)r->restored * VOLUME_BLOCK,
					       .changed = (uint64_t)r->changed * VOLUME_BLOCK));
	free(r);
}

static json_t *refuse_mounted(const struct volume_local_copy *l)
{
	const struct volume_table_record *v = volume_record_of_object(volume_find_record_of_local_copy(l));

	return answer_error("stop that service or application, and repeat the command",
			    "the content of volume %s cannot be replaced while it is in use by %s", l->name,
			    v ? v->app : "");
}

/* Makes the chosen copy the source of a new mirror. */
static json_t *choose_whole(struct resolution *r, struct volume_table_record *v,
			    const struct volume_decision_inputs *f)
{
	const struct volume_copy *chosen = volume_copy_on_node(v, r->order.chosen);

	if (!chosen || !volume_copy_is_usable(r->local->netd, chosen))
		return answer_error(SEE_VOLUMES, "that node has no usable copy of volume %s", r->local->name);
	if (volume_unreadable_blocks(v, chosen->node))
		return answer_error("choose the other copy, or restore a backup",
				    "that copy has unreadable blocks");
	if (chosen == &v->mirror && (f->user || f->mounted))
		return refuse_mounted(r->local);
	if (chosen == &v->mirror)
		volume_record_set_sole_current_copy(v, chosen->node, VOLUME_ALONE, (uint64_t)realtime_ms());
	v->mirror.report =
		(struct volume_copy_status){.failed = COPY_DAMAGED, .error = "the other copy was chosen"};
	volume_forget_unsaved(v);
	return nullptr;
}

static void record(struct resolution *r);

static void on_recorded(void *arg, const struct kddm_batch_result *result)
{
	const int err = kddm_result_error(result);
	struct resolution *r = arg;

	if (err && !result->status && r->tries++ < TRIES_MAX)
		record(r);
	else
		finish(r, err ? answer_error_of(KIND_BUSY, "try again", "%s",
						rpc_reply_describe_failure(err, nullptr))
			      : nullptr);
}

/* The writes of a node that has lost the volume meanwhile are discarded. */
static void record(struct resolution *r)
{
	const struct kddm_object *obj = volume_find_record_of_local_copy(r->local);
	struct volume_table_record v = obj ? *volume_record_of_object(obj) : (struct volume_table_record){0};
	struct volume_decision_inputs f;
	json_t *error = nullptr;

	if (!obj || !volume_find_local_copy(&v, &f) || v.owner.node != f.self ||
	    !v.findings.undecided != !r->whole)
		error = answer_error_of(KIND_BUSY, "try again", "the state of volume %s has changed",
					r->local->name);
	else if (r->whole)
		error = choose_whole(r, &v, &f);
	else if (v.findings.epoch == r->order.epoch)
		v.findings.settled = MIN(r->order.saved, v.findings.saved);
	if (error)
		finish(r, error);
	else
		volume_submit_record_change(r->local->netd, obj, &v, on_recorded, r);
}

static void on_chosen(void *arg, const struct spawn_result *result)
{
	struct resolution *r = arg;

	if (!r->local->netd->apps)
		free(r);
	else if (result->status == VOLUME_EXIT_MOUNTED)
		finish(r, refuse_mounted(r->local));
	else if (result->failure || sscanf(result->output, "%u %u", &r->restored, &r->changed) != 2)
		finish(r, answer_error(SEE_VOLUMES, "volume %s: %s", r->local->name,
				       volume_helper_error_text(result)));
	else
		record(r);
}

static void peer_resolve(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const struct resolve_request args = DECODE(resolve_request, request);
	const struct volume_table_record *v = volume_record_of_object(volume_find(&n->sets, args.volume));
	struct volume_decision_inputs f;
	struct volume_local_copy *l = volume_find_local_copy(v, &f);
	struct resolution *r;

	if (!l || l->resolves || f.doubtful || (!args.whole && !volume_is_writable_on_this_node(v, &f))) {
		peer_call_send_reply(call, answer_error_of(KIND_BUSY, "try again",
							   "the owner's copy is not ready"));
		return;
	}
	r = must(malloc(sizeof(*r)));
	*r = (struct resolution){l, call, volume_build_helper_request(l, v, VOLUME_CHOOSE), args.whole};
	r->order.chosen = args.node;
	if (r->order.settled == r->order.saved) /* the operator revises the last decision */
		r->order.settled = 0;
	l->resolves = true;
	if (args.whole || v->findings.undecided)
		record(r);
	else if (volume_spawn_helper(
			 n, &r->order,
			 (struct spawn_options){.output = SPAWN_CAPTURE, .done = on_chosen, .arg = r},
			 nullptr))
		finish(r, answer_error("run `netctl check` on the owner's node", "cannot run ssi-volume"));
}

static void ctl_resolve(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct volume_choice_arguments given = DECODE(volume_choice_arguments, args);
	const char *name = given.volume ?: "", *chosen = given.node ?: "";
	const struct volume_table_record *v = volume_record_of_object(volume_find(&n->sets, name));
	const uint32_t node = member_find_node_by_name(n->member, chosen);

	if (!v || !v->owner.node)
		ctl_fail(r, CTL_FAILED, "`netctl volumes` lists the volumes",
			 "volume %s: there is no such volume", name);
	else if (!node)
		ctl_fail(r, CTL_FAILED, "`netctl nodes` lists the nodes", "there is no node '%s'", chosen);
	else if (!v->findings.saved && !v->findings.undecided)
		ctl_fail(r, CTL_FAILED,
			 "a verification saves new differences, and discards those that you have resolved",
			 "volume %s has no saved differences", name);
	else
		ask_node(n, r, v->owner.node, volume_resolve_call.name,
			 ENCODE(resolve_request, .volume = name, .node = node, .whole = given.whole),
			 RESOLVE_MS);
}

int volume_resolve_register(struct netd *n)
{
	ctl_register_command(n->ctl, "volume-resolve", CTL_ROOT | CTL_QUORUM, ctl_resolve, n);
	return peer_register_call_handler(n->peers, volume_resolve_call.name, peer_resolve, n);
}
