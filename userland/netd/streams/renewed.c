// SPDX-License-Identifier: GPL-2.0
/* Tells ssi-streams to reconnect when a node has left or a cluster key has expired. */
#include "renewed.h"

#include <stdio.h>
#include <time.h>

#include "userland/lib/proto/relay/streams.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/engine/nodes.h"

#define CHECK_MS  1000
#define SPREAD_MS 5000 /* grace period after a key expires, until all nodes have the new one */

static uint32_t mix(uint32_t mark, uint64_t with)
{
	return (mark ^ (uint32_t)(with ^ with >> 32)) * 16777619U;
}

/*
 * Return the newest key generation whose predecessors have all expired. member_rotate.c describes the
 * entry's format.
 */
static unsigned int oldest_valid_key(struct netd *n)
{
	unsigned long long until = 0;
	unsigned int generation = 0;
	char entry[256];

	if (!member_get_setting(n->member, "cluster_key", entry, sizeof(entry)) ||
	    sscanf(entry, "%u %*s %*s %llu", &generation, &until) != 2)
		return 0;
	return (unsigned long long)time(nullptr) * 1000 < until + SPREAD_MS ? generation - 1 : generation;
}

/*
 * Hash the expired keys and the departed nodes. ssi-streams compares the hash with the previous one, which
 * may have come from an earlier netd.
 */
static uint32_t revocation_hash(struct netd *n)
{
	uint32_t mark = mix(2166136261U, oldest_valid_key(n));
	const struct kddm_object *obj;

	kddm_for_each(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_LEFT)
			mark = mix(mix(mark, info->number), info->raft_id);
	}
	return mark;
}

static uint32_t sent_hash; /* last hash sent to the running ssi-streams */

void relay_revocation_mark_unsent(void)
{
	sent_hash = 0;
}

void relay_revocation_send_if_changed(struct netd *n)
{
	uint32_t mark;

	if (!apps_initial_reconcile_is_done(n))
		return;
	mark = revocation_hash(n);
	if (mark != sent_hash && streams_tell_kept_out(mark) == 0)
		sent_hash = mark;
}

static void send_revocations(void *arg)
{
	relay_revocation_send_if_changed(arg);
}

void relay_revocation_start_periodic_check(struct netd *n)
{
	static struct beat look = {.every_ms = CHECK_MS, .due = send_revocations};

	look.arg = n;
	beat_start(&look);
}
