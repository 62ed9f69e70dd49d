// SPDX-License-Identifier: GPL-2.0
#include "shadow_verdict.h"

#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/records/shadow_table.h"

#define CLAIM_MS 500 /* from the end of the lease until a takeover judges the shadow */

static const char *why_too_old(const struct shadow_record *v, int64_t age_ms, unsigned int lease_ms)
{
	if (!v->max_age_ms)
		return nullptr;
	if (age_ms == SHADOW_AGE_UNKNOWN) /* otherwise the primary node records a problem */
		return v->filling.node ? "the last round may be older than --shadow-max-age" : nullptr;
	if ((uint64_t)age_ms > v->max_age_ms)
		return "the last round is older than --shadow-max-age";
	if (v->state == SHADOW_FOLLOWS && (uint64_t)age_ms + lease_ms + CLAIM_MS > v->max_age_ms)
		return "the last round would be older than --shadow-max-age at the end of the lease";
	return nullptr;
}

struct shadow_verdict shadow_judge(struct netd *n, const struct shadow_record *v, int64_t age_ms)
{
	struct member_cluster_status cluster;
	const char *why;

	member_get_cluster_status(n->member, &cluster);
	if (!v->usable.node)
		return (struct shadow_verdict){SHADOW_INCOMPLETE, "no live node has a complete round"};
	if ((why = why_too_old(v, age_ms, cluster.lease_ms)))
		return (struct shadow_verdict){SHADOW_TOO_OLD, why};
	if (v->generation != cluster.generation)
		return (struct shadow_verdict){SHADOW_OBSOLETE, "the shadow is from before `netctl recover`"};
	if (shadow_has_failed_check(v))
		return (struct shadow_verdict){SHADOW_BLOCKED, v->problem};
	return (struct shadow_verdict){SHADOW_USABLE};
}
