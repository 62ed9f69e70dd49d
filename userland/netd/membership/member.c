// SPDX-License-Identifier: GPL-2.0
/*
 * Creation, boot and teardown of the membership subsystem, and its handling of changes in the `nodes`
 * table. See member.h and member_int.h.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/membership/state/member_drain.h"
#include "member_int.h"
#include "userland/lib/util/log.h"

/* Log state changes, and drop the connections to a node that was declared dead. */
static void nodes_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	const struct node_info *was = old->value, *is = obj->value;
	struct member *m = arg;

	if (is->flags & ~was->flags & NODE_AWAY) {
		member_on_peer_shutdown(m);
		if (is->number == m->self)
			member_lease_mark_renewal_due(m); /* the extended lease can be granted now */
	}
	if (was->state == is->state && was->incarnation == is->incarnation)
		return;
	/* Until this node has caught up, these are old entries being replayed. */
	log_line(member_has_caught_up(m) ? LOG_NOTICE : LOG_DEBUG, "node %s %s %s%s", is->name,
		 is->state == NODE_LEFT ? "has" : "is", node_state_to_string(is->state),
		 is->state == NODE_UP && was->state == NODE_UP ? " (again)" : "");
	if (is->state == NODE_LEFT && is->number != m->self && member_has_caught_up(m)) {
		member_key_rotation_on_removal(m);
		secure_end_relays_of_node(is->number);
	}
	if (is->state == NODE_DEAD && is->number != m->self)
		member_disconnect_peer_deferred(m, is->number);
}

static void nodes_insert(void *arg, const struct kddm_object *obj)
{
	const struct node_info *info = obj->value;
	struct member *m = arg;

	log_line(member_has_caught_up(m) ? LOG_NOTICE : LOG_DEBUG, "node %s joined as node number %u",
		 info->name, info->number);
}

static const struct kddm_observer_ops nodes_linker = {
	.insert = nodes_insert,
	.update = nodes_update,
};

int member_new(const struct member_params *p, struct member **out)
{
	struct member *m = must(calloc(1, sizeof(*m)));
	int r;

	m->params = *p;
	m->insecure = p->insecure;
	snprintf(m->state_dir, sizeof(m->state_dir), "%s", p->state_dir);
	snprintf(m->keys.path, sizeof(m->keys.path), "%s", p->key_path);
	snprintf(m->keys.state_dir, sizeof(m->keys.state_dir), "%s", p->state_dir);
	snprintf(m->run_dir, sizeof(m->run_dir), "%s", p->run_dir);
	member_consensus_init(m);
	member_settings_init(m);
	r = member_peer_links_init(m);
	if (r < 0)
		return r;
	kddm_add_observer(m->nodes, &nodes_linker, m);
	member_feature_level_init(m);
	member_credential_init(m);
	member_raft_transport_init(m);
	member_cluster_generation_init(m);
	r = member_clone_detection_init(m);
	if (r < 0)
		return r;
	member_own_node_state_init(m);
	member_leader_state_init(m);
	member_prev_term_lease_init(m);
	member_voter_reconfig_init(m);
	member_failure_detector_init(m);
	member_register_join_request_handler(m);
	member_leave_init(m);
	member_quorum_recovery_init(m);
	member_disk_monitor_init(m);
	member_known_addresses_init(m);
	member_key_rotation_init(m);
	member_drain_init(m);
	member_shutdown_state_init(m);
	member_event_loop_init_handles(m);
	*out = m;
	return 0;
}

void member_free(struct member *m)
{
	if (!m)
		return;
	kddm_free(m->kddm);
	peers_free(m->peers);
	free(m->parts);
	free(m->loop);
	free(m->links);
	free(m->levels);
	free(m->wires);
	free(m->own);
	free(m->lead);
	free(m->succession);
	free(m->voters);
	free(m->suspicion);
	free(m->departure);
	free(m->recovery);
	free(m->ending);
	free(m->known);
	free(m->disk);
	free(m->rotating);
	free(m->credential);
	free(m->former_lease);
	free(m->twins);
	free(m->generations);
	free(m->job);
	free(m);
}

struct kddm *member_get_replicated_tables(struct member *m)
{
	return m->kddm;
}

struct peers *member_get_peer_connections(struct member *m)
{
	return m->peers;
}

int member_rejoin_cluster_at_startup(struct member *m)
{
	int r = member_identity_load(m);

	if (r <= 0)
		return r;
	if (m->insecure && !m->params.insecure) {
		log_err("this cluster was created with --insecure; start netd with --insecure or leave the "
			"cluster");
		return -EPERM;
	}
	r = member_cluster_key_load(m);
	if (r < 0 || (!r && !m->insecure)) {
		log_err("the cluster key %s is missing; copy it from another node", m->keys.path);
		return r < 0 ? r : -ENOKEY;
	}
	if (m->id.rejoin[0])
		return 0; /* member_cluster_generation_tick() will rejoin */
	return member_consensus_start_from_disk(m);
}
