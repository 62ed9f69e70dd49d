// SPDX-License-Identifier: GPL-2.0
/* `netctl volume revert`. Only the node of the remaining copy knows whether that copy is complete, so that node decides. */
#include "userland/netd/apps/supervisor/ask.h"
#include "volumes_int.h"

struct revert {
	struct peer_call *call;
	json_t *result;
	struct volume_local_copy *local;
};

/* The operator may prefer the owner's older snapshot to a mirror that is stale too. */
static bool has_current_copy(struct netd *n, const struct volume_table_record *v,
			     const struct volume_decision_inputs *f)
{
	if (f->health == HEALTH_DAMAGED && v->owner.node == f->self && v->phase != VOLUME_MIRRORED)
		return false;
	return volume_copy_is_usable(n, v->owner.node == f->self ? &v->mirror : &v->owner) ||
	       f->drbd.primary ||
	       (v->phase == VOLUME_MIRRORED && f->drbd.disk == DRBD_UP_TO_DATE &&
		f->health != HEALTH_DAMAGED);
}

static json_t *refuse_revert(struct netd *n, const struct volume_table_record *v)
{
	struct volume_decision_inputs f;
	const struct volume_local_copy *l = volume_find_local_copy(v, &f);
	const struct volume_copy *own = l ? volume_copy_on_node(v, f.self) : nullptr;

	if (!own || l->activity != VOLUME_IDLE)
		return answer_error_of(KIND_BUSY, "try again", "the copy on %s is not ready",
				       member_own_node_name(n->member));
	if (!f.doubtful && has_current_copy(n, v, &f))
		return answer_error(SEE_VOLUMES,
				    "a current copy is available, so nothing has to be given up");
	if (own->bytes && f.drbd.disk >= DRBD_OUTDATED && f.drbd.link != DRBD_SYNCING)
		return nullptr;
	if (v->former[0])
		return answer_error(
			"bring the other node back, or save that image before you delete the volume",
			"the copy on %s is incomplete; %s still has an earlier copy in " VOLUME_STATE_DIR,
			member_own_node_name(n->member), member_node_name(n->member, v->former[0]));
	return answer_error("bring the other node back, or delete the volume and restore a backup",
			    "the copy on %s is incomplete", member_own_node_name(n->member));
}

static void on_reverted(void *arg, const struct kddm_batch_result *result)
{
	_free_ struct revert *revert = arg;
	json_auto_t *done = revert->result;
	const int err = kddm_result_error(result);

	if (!err && *revert->local->damage) {
		*revert->local->damage = '\0';
		volume_health_monitor_stop(revert->local);
	}
	peer_call_send_reply(revert->call, err ? answer_error_of(KIND_BUSY, "try again", "%s",
								 rpc_reply_describe_failure(err, nullptr))
					       : json_incref(done));
}

static void peer_revert(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const struct volume_choice_arguments given = DECODE(volume_choice_arguments, request);
	const struct kddm_object *obj = volume_find(&n->sets, given.volume);
	const uint32_t self = member_own_node_number(n->member);
	json_t *answer = refuse_revert(n, volume_record_of_object(obj));
	struct revert *revert;
	struct volume_table_record v;

	if (!answer) {
		v = *volume_record_of_object(obj);
		answer = json_pack(
			"{ss ss ss so}", "volume", given.volume, "node", member_own_node_name(n->member),
			"from", member_node_name(n->member, volume_peer_copy_node(&v, self)), "since",
			ctl_time_to_json(v.owner.node == self || v.phase == VOLUME_MIRRORED ? 0
											    : v.since_ms));
	}
	if (json_object_get(answer, "error") || given.dry_run) {
		peer_call_send_reply(call, answer);
		return;
	}
	volume_record_set_sole_current_copy(&v, self, VOLUME_ALONE, (uint64_t)realtime_ms());
	v.generation = volume_get_cluster_generation(n);
	volume_mark_mirror_for_recreation(&v); /* DRBD would take that copy for the newer one */
	v.owner.report = (struct volume_copy_status){0};
	v.owner.generation = 0;
	revert = must(malloc(sizeof(*revert)));
	*revert = (struct revert){call, answer,
				  volume_find_local_copy(&v, &(struct volume_decision_inputs){0})};
	volume_submit_record_change(n, obj, &v, on_reverted, revert);
}

static void ctl_revert(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct volume_choice_arguments given = DECODE(volume_choice_arguments, args);
	const struct volume_table_record *v = volume_record_of_object(volume_find(&n->sets, given.volume));
	const char *named = given.node;
	uint32_t nodes[2], count = 0;

	for (int i = 0; v && i < 2; i++) {
		const struct volume_copy *copy = i ? &v->mirror : &v->owner;
		/* The generations of a recovered log can be out of date too. */
		const bool may_be_chosen = copy->report.failed == COPY_DAMAGED &&
					   member_node_is_alive(n->member, copy->node) &&
					   (named || volume_record_predates_recovery(n, v));

		if ((may_be_chosen || volume_copy_is_usable(n, copy)) &&
		    (!named || copy->node == member_find_node_by_name(n->member, named)))
			nodes[count++] = copy->node;
	}
	if (!count)
		ctl_fail(r, CTL_FAILED, "start or repair a node that has a copy; " SEE_VOLUMES,
			 "%s has no usable copy of volume %s", named ?: "the cluster", given.volume ?: "");
	else if (count > 1 && volume_record_predates_recovery(n, v))
		ctl_fail(r, CTL_FAILED, "name the node on which the application ran last",
			 "either copy may be the current one");
	else
		ask_node(n, r, nodes[0], volume_revert_call.name,
			 ENCODE(volume_choice_arguments, .volume = given.volume, .dry_run = given.dry_run),
			 ASK_MS);
}

int volume_revert_command_register(struct netd *n)
{
	ctl_register_command(n->ctl, "volume-revert", CTL_ROOT | CTL_QUORUM, ctl_revert, n);
	return peer_register_call_handler(n->peers, volume_revert_call.name, peer_revert, n);
}
