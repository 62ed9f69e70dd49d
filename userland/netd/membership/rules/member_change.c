// SPDX-License-Identifier: GPL-2.0
/* Computes the next change that brings the Raft configuration in line with the member list. */
#include <stdio.h>

#include "member_change.h"
#include "member_no_vote.h"

static const struct member_server *server_of(const struct member_server *servers, size_t n_servers,
					     uint64_t id)
{
	for (size_t i = 0; i < n_servers; i++)
		if (servers[i].raft_id == id)
			return &servers[i];
	return nullptr;
}

static bool is_member(const struct node_info *info)
{
	return info && info->state != NODE_LEFT;
}

static bool is_up(const struct node_info *info)
{
	return info && info->state == NODE_UP;
}

static bool is_witness(const struct node_info *info)
{
	return info && (info->flags & NODE_WITNESS);
}

/* Prefer a witness as voter, because voting is its only purpose. */
static bool is_better_candidate(const struct node_info *info, const struct node_info *than)
{
	return !than || (is_witness(info) && !is_witness(than));
}

/* Use 1, 3 or 5 voters. An even number adds a point of failure without adding fault tolerance. */
static unsigned int voters_for(unsigned int members, unsigned int max)
{
	unsigned int n = members < max ? members : max;

	return n ? n - (n % 2 ? 0 : 1) : 1;
}

struct survey {
	unsigned int members, joining, voters, live_voters;
	/* live non-voter to promote: a witness, else the lowest number */
	const struct node_info *candidate;
	const struct member_server *dead_voter;	 /* voter whose node is dead, other than `self` */
	const struct member_server *spare_voter; /* last live voter that is neither `self` nor a witness */
	const struct member_server *unfit_voter; /* voter that joined with --no-vote, other than `self` */
	const struct member_server *orphan;	 /* server that belongs to no member */
	const struct member_server *spare;	 /* added, but not replicating yet */
	const struct node_info *missing;	 /* member not yet in the configuration */
};

static void survey_nodes(struct survey *s, struct kddm_set *nodes, const struct member_server *servers,
			 size_t n_servers)
{
	const struct kddm_object *obj;

	kddm_for_each(nodes, obj)
	{
		const struct node_info *info = obj->value;
		const struct member_server *server = server_of(servers, n_servers, info->raft_id);

		if (!server && is_member(info) && info->state != NODE_DEAD)
			s->missing = s->missing ? s->missing : info;
		if (member_raft_id_is_permanent_nonvoter(info->raft_id))
			continue;
		s->members += info->state == NODE_UP || info->state == NODE_DEAD;
		s->joining += info->state == NODE_JOINING;
		if (server && server->role == MEMBER_STANDBY && is_up(info) &&
		    is_better_candidate(info, s->candidate))
			s->candidate = info;
	}
}

static void survey_servers(struct survey *s, struct kddm_set *nodes, const struct member_server *servers,
			   size_t n_servers, uint64_t self)
{
	for (size_t i = 0; i < n_servers; i++) {
		const struct member_server *server = &servers[i];
		const struct node_info *info = nodes_find_by_raft_id(nodes, server->raft_id);

		if (!is_member(info) && server->raft_id != self)
			s->orphan = server;
		if (is_member(info) && server->role == MEMBER_SPARE)
			s->spare = server;
		if (server->role != MEMBER_VOTER)
			continue;
		if (member_raft_id_is_permanent_nonvoter(server->raft_id)) {
			if (server->raft_id != self)
				s->unfit_voter = server;
			continue;
		}
		s->voters++;
		if (is_up(info)) {
			s->live_voters++;
			if (server->raft_id != self && !is_witness(info))
				s->spare_voter = server;
		} else if (is_member(info) && server->raft_id != self) {
			s->dead_voter = server;
		}
	}
}

static struct member_change change_of(enum member_change_kind kind, uint64_t id, enum member_role role)
{
	return (struct member_change){.kind = kind, .raft_id = id, .role = role};
}

/*
 * Returns one step towards the target configuration: every member is at least a non-voter, there are as
 * many voters as the member count allows (live nodes and witnesses first), and there are no other servers.
 *
 * A dead voter is replaced before it is demoted, and is kept if there is no replacement, because fewer
 * voters would only shift the risk to another node. A reinstalled node is not a member until it is up, but
 * the number of voters is not reduced in the meantime.
 */
struct member_change member_next_change(struct kddm_set *nodes, const struct member_server *servers,
					size_t n_servers, uint64_t self, unsigned int max_voters)
{
	struct survey s = {0};
	unsigned int want, keep;

	survey_nodes(&s, nodes, servers, n_servers);
	survey_servers(&s, nodes, servers, n_servers, self);
	want = voters_for(s.members, max_voters);
	keep = voters_for(s.members + s.joining, max_voters);
	/* A reinstalled machine has the address of its predecessor, so remove the predecessor first. */
	if (s.missing && s.orphan)
		return change_of(MEMBER_REMOVE, s.orphan->raft_id, 0);
	if (s.missing) {
		struct member_change c = change_of(MEMBER_ADD, s.missing->raft_id, 0);

		snprintf(c.address, sizeof(c.address), "%s", s.missing->address);
		return c;
	}
	if (s.spare)
		return change_of(MEMBER_ASSIGN, s.spare->raft_id, MEMBER_STANDBY);
	if ((s.live_voters < want || (want > 1 && is_witness(s.candidate) && s.spare_voter)) && s.candidate)
		return change_of(MEMBER_ASSIGN, s.candidate->raft_id, MEMBER_VOTER);
	/* Such a node has a vote after it has rebuilt the cluster, and keeps the vote while the quorum needs it. */
	if (s.unfit_voter && s.live_voters * 2 > s.voters)
		return change_of(MEMBER_ASSIGN, s.unfit_voter->raft_id, MEMBER_STANDBY);
	/*
	 * A leaving node votes until it is removed. Demote dead voters first, or they would count towards
	 * the remaining quorum.
	 */
	if (s.dead_voter && s.voters > keep && !(s.orphan && s.orphan->role != MEMBER_VOTER))
		return change_of(MEMBER_ASSIGN, s.dead_voter->raft_id, MEMBER_STANDBY);
	if (s.orphan)
		return change_of(MEMBER_REMOVE, s.orphan->raft_id, 0);
	/*
	 * A leader that is leaving demotes no live voter. That could leave the vote to itself and a node that
	 * has just failed, and the cluster without a quorum once it is gone.
	 */
	if (s.live_voters > keep && s.spare_voter && is_member(nodes_find_by_raft_id(nodes, self)))
		return change_of(MEMBER_ASSIGN, s.spare_voter->raft_id, MEMBER_STANDBY);
	return change_of(MEMBER_NO_CHANGE, 0, 0);
}
