// SPDX-License-Identifier: GPL-2.0
/*
 * The leader keeps the Raft configuration in sync with the `nodes` table, one change at a time
 * (member_change.h).
 */
#include <errno.h>
#include <string.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/log.h"

#define HAND_OVER_MS 2000

struct member_voters {
	bool changing; /* a configuration change is in progress */
	struct retry hand_over;
};

void member_voter_reconfig_init(struct member *m)
{
	m->voters = must(calloc(1, sizeof(*m->voters)));
}

void member_voter_reconfig_stop(struct member *m)
{
	m->voters->changing = false;
}

static void on_changed(void *arg, int status)
{
	struct member *m = arg;

	m->voters->changing = false;
	if (status && status != -EAGAIN && status != -ESHUTDOWN)
		log_info("Raft configuration change failed: %s; retrying", strerror(-status));
}

static int raft_role_of(enum member_role role)
{
	return role == MEMBER_VOTER ? RAFT_VOTER : RAFT_STANDBY;
}

static size_t list_servers(struct member *m, struct member_server *out)
{
	const struct raft_configuration *conf = kddm_raft_members(m->raft);
	size_t n = 0;

	for (unsigned int i = 0; i < conf->n && n < NODES_MAX; i++) {
		int role = conf->servers[i].role;

		out[n].raft_id = conf->servers[i].id;
		out[n++].role = role == RAFT_VOTER     ? MEMBER_VOTER
				: role == RAFT_STANDBY ? MEMBER_STANDBY
						       : MEMBER_SPARE;
	}
	return n;
}

static void change_configuration(struct member *m)
{
	struct member_server servers[NODES_MAX];
	struct member_change c;
	size_t n;
	int r = 0;

	if (m->voters->changing || !member_leader_is_caught_up(m)) /* `nodes` may lag the configuration */
		return;
	n = list_servers(m, servers);
	c = member_next_change(m->nodes, servers, n, m->id.raft_id, member_get_setting_uint(m, "voters"));
	if (c.kind == MEMBER_NO_CHANGE)
		return;
	m->voters->changing = true;
	if (c.kind == MEMBER_ADD)
		r = kddm_raft_add(m->raft, c.raft_id, c.address, on_changed, m);
	else if (c.kind == MEMBER_ASSIGN)
		r = kddm_raft_assign(m->raft, c.raft_id, raft_role_of(c.role), on_changed, m);
	else
		r = kddm_raft_remove(m->raft, c.raft_id, on_changed, m);
	if (r < 0)
		m->voters->changing = false;
}

static void on_handed_over(void *arg, int status)
{
}

void member_start_leadership_transfer(struct member *m)
{
	kddm_raft_transfer(m->raft, on_handed_over, m);
}

static bool another_could_lead(struct member *m)
{
	const struct kddm_object *obj;
	bool other = false;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		other |= info->raft_id != m->id.raft_id && info->state == NODE_UP &&
			 !(info->flags & (NODE_WITNESS | NODE_AWAY)) &&
			 !member_raft_id_is_permanent_nonvoter(info->raft_id) &&
			 kddm_raft_role(m->raft, info->raft_id) == RAFT_VOTER &&
			 member_leader_has_node_renewed_lease(m, info->number);
	}
	return other;
}

bool member_try_transfer_leadership(struct member *m)
{
	if (!member_is_leader(m) || !another_could_lead(m))
		return false;
	if (!m->voters->changing &&
	    retry_step(&m->voters->hand_over, HAND_OVER_MS, member_now_ms()) == RETRY_TRY)
		member_start_leadership_transfer(m);
	return true;
}

void member_voter_reconfig_tick(struct member *m)
{
	if (member_fail_other_nodes_after_recovery(m))
		change_configuration(m);
	if (m->id.witness || m->id.no_vote) /* these lead only while no other node can */
		member_try_transfer_leadership(m);
}
