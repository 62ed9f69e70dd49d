// SPDX-License-Identifier: GPL-2.0
/* Queries about the cluster and its nodes. */
#include <stdio.h>
#include <string.h>

#include "member_int.h"
#include "userland/lib/util/array.h"

#define IDLE_MS	      10000 /* time a node may take to set up its data path */
#define LEADERLESS_MS 1000  /* time an election may take before it is reported */

const char *member_status_name(enum member_status s)
{
	static const char *const names[] = {"idle", "joining", "up", "fenced"};

	return (size_t)s < ARRAY_SIZE(names) ? names[s] : "?";
}

uint32_t member_own_node_number(const struct member *m)
{
	return m->self;
}

const char *member_own_node_name(const struct member *m)
{
	return member_belongs_to_cluster(m) ? m->id.name : "";
}

const char *member_node_name(const struct member *m, uint32_t node)
{
	const struct node_info *info = node ? nodes_find_by_number(m->nodes, node) : nullptr;

	return info ? info->name : node ? "?" : "-";
}

uint32_t member_find_node_by_name(const struct member *m, const char *name)
{
	const struct node_info *info = nodes_find_by_name(m->nodes, name);

	return info && info->state != NODE_LEFT ? info->number : 0;
}

bool member_node_is_alive(const struct member *m, uint32_t node)
{
	const struct node_info *info = nodes_find_by_number(m->nodes, node);

	return info && info->state == NODE_UP;
}

bool member_node_is_witness(const struct member *m, uint32_t node)
{
	const struct node_info *info = nodes_find_by_number(m->nodes, node);

	return info ? info->flags & NODE_WITNESS : node == m->self && m->id.witness;
}

static uint64_t own_lease_left_ms(const struct member *m)
{
	uint64_t now = member_now_ns(), expiry = member_lease_expiry_ns(m);

	return expiry > now ? (expiry - now) / 1000000 : 0;
}

static const char *role_name(struct member *m, const struct node_info *info)
{
	switch (m->raft ? kddm_raft_role(m->raft, info->raft_id) : -1) {
	case RAFT_VOTER:
		return "voter";
	case RAFT_STANDBY:
		return "standby";
	default:
		return "-";
	}
}

void member_for_each_node(struct member *m, void (*fn)(void *arg, const struct member_node_status *node),
			  void *arg)
{
	const struct kddm_object *obj;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;
		struct member_node_status n = {.info = info, .latency_us = -1};

		if (info->state == NODE_LEFT)
			continue;
		n.role = role_name(m, info);
		n.leader = info->raft_id == member_leader_raft_id(m);
		n.suspect = member_node_is_suspected(m, info);
		n.refusal = member_why_node_is_refused(m, info);
		n.idle = info->state == NODE_UP && !(info->flags & (NODE_SERVES | NODE_WITNESS)) &&
			 llabs((int64_t)(member_unix_time_ms() - info->changed_ms)) > IDLE_MS;
		n.latency_us = peers_latency_us(m->peers, info->number);
		if (member_is_leader(m)) {
			n.applied = member_leader_node_applied_index(m, info->number);
			n.lease_left_ms = member_leader_node_lease_left_ms(m, info);
		}
		if (info->number == m->self) {
			n.applied = kddm_get_state_machine(m->kddm)->index;
			n.lease_left_ms = own_lease_left_ms(m);
			n.latency_us = 0;
		}
		fn(arg, &n);
	}
}

static void count_nodes(struct member *m, struct member_cluster_status *out)
{
	const struct kddm_object *obj;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;
		bool voter = m->raft && kddm_raft_role(m->raft, info->raft_id) == RAFT_VOTER;
		bool up = info->state == NODE_UP && !member_why_node_is_refused(m, info);

		if (info->state == NODE_LEFT)
			continue;
		out->nodes++;
		out->up += up;
		out->voters += voter;
		out->voters_up += voter && up;
	}
}

void member_get_cluster_status(struct member *m, struct member_cluster_status *out)
{
	uint64_t granted_ns = member_get_own_lease(m)->granted_ns;

	memset(out, 0, sizeof(*out));
	out->transport = member_belongs_to_cluster(m) ? m->id.transport : "";
	out->insecure = m->insecure;
	if (!member_belongs_to_cluster(m))
		return;
	snprintf(out->id, sizeof(out->id), "%s", m->id.cluster);
	count_nodes(m, out);
	out->leader = member_get_leader(m);
	out->generation = m->id.generation.number;
	out->nodes_min = member_get_setting_uint(m, "nodes_min");
	out->lease_ms = member_lease_duration_ms(m);
	out->lease_left_ms = own_lease_left_ms(m);
	out->quorum = member_holds_lease(m);
	out->leaderless = out->quorum && !member_hears_leader(m) && granted_ns &&
			  member_now_ns() - granted_ns > LEADERLESS_MS * 1000000ull;
	out->ready = member_has_caught_up(m);
	out->one_death_from_loss = out->voters_up < 1 || (out->voters_up - 1) * 2 <= out->voters;
	out->applied_index = kddm_get_state_machine(m->kddm)->index;
	out->failure = member_disk_describe_failure(m, &out->failure_remedy);
	if (!out->failure)
		out->failure = member_clone_describe_conflict(m, &out->failure_remedy);
	if (!out->failure)
		out->failure = member_cluster_generation_describe_conflict(m, &out->failure_remedy);
	if (!out->failure)
		out->failure = member_version_describe_failure(m, &out->failure_remedy);
	if (!m->raft)
		return;
	out->term = kddm_raft_term(m->raft);
	out->last_index = kddm_raft_last_index(m->raft);
	out->commit_index = kddm_raft_commit_index(m->raft);
}
