// SPDX-License-Identifier: GPL-2.0
/* Decision rules for application names, as pure functions. */
#include "apps_rules.h"

#include <errno.h>
#include <string.h>

/* ---- application start ---- */

bool app_name_is_valid(const char *name)
{
	size_t len = strlen(name);

	return len && len < APP_NAME_MAX && *name != '.' && *name != '-' &&
	       strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") == len;
}

bool app_name_is_balanced_backend(const char *name, const char *node)
{
	const char *at = strchr(name, '@');
	char own[APP_NAME_MAX] = "";

	if (!at || strcmp(at + 1, node) || strlen(name) >= sizeof(own))
		return false;
	memcpy(own, name, (size_t)(at - name));
	return app_name_is_valid(own);
}

enum start_verdict app_start_check_preconditions(const struct app_start_preconditions *f)
{
	if (f->witness)
		return START_ON_WITNESS;
	if (f->drained && !f->may_wait) /* a restart waits for `netctl resume` */
		return START_ON_DRAINED;
	return f->pending ? START_TWICE : START_MAY;
}

int app_start_next_state(enum start_state state, enum start_event event)
{
	bool claims = state == START_CLAIMS || state == START_CLAIMS_AGAIN;

	switch (event) {
	case START_TRIES:
		return state == START_AWAITS_HELLO ? START_CLAIMS
		       : state == START_WAITS	   ? START_CLAIMS_AGAIN
						   : -1;
	case START_GRANTED:
		if (state == START_CLAIM_ABANDONED)
			return START_RELEASES;
		/* A waiting start may learn late that a claim with an unknown outcome succeeded. */
		return claims || state == START_WAITS ? START_PREPARES : -1;
	case START_POSTPONED:
		if (state == START_CLAIM_ABANDONED)
			return START_ENDED;
		/* On a drained node a restart is postponed without making a claim. */
		if (state == START_AWAITS_HELLO || state == START_WAITS)
			return START_WAITS;
		return claims ? START_WAITS : -1;
	case START_REFUSED:
		return state == START_CLAIMS || state == START_CLAIM_ABANDONED ? START_ENDED : -1;
	case START_PREPARED:
		return state == START_PREPARES ? START_LAUNCHES : state == START_RELEASES ? (int)state : -1;
	case START_LEFT:
		if (claims)
			return START_CLAIM_ABANDONED;
		if (state == START_PREPARES)
			return START_RELEASES;
		/* the program may already be running, so the supervisor's reply decides */
		if (state == START_LAUNCHES)
			return START_LAUNCHES;
		return state == START_AWAITS_HELLO || state == START_WAITS ? START_ENDED : -1;
	}
	return -1;
}

bool app_start_state_owns_name(enum start_state state)
{
	return state == START_PREPARES || state == START_LAUNCHES || state == START_RELEASES;
}

/*
 * -EEXIST may be caused by an abandoned claim from this node: an earlier attempt by the same start, or
 * one by a request that has ended. Treat that as granted.
 */
enum start_event app_start_event_from_claim_result(const struct app_start_name_claim_result *c)
{
	if (c->status == 0 || (c->status == -EEXIST && c->ours))
		return START_GRANTED;
	return c->may_wait ? START_POSTPONED : START_REFUSED;
}

/* ---- names owned by this node ---- */

enum name_does app_name_decide_keep_start_or_release(enum name_event event,
						     const struct app_name_claim_state *f)
{
	switch (event) {
	case NAME_GRANTED:
		if (f->restores)
			return NAME_STAYS;
		return !f->wanted ? NAME_ENDS : f->waits ? NAME_STARTS : NAME_STAYS;
	case NAME_NO_HELLO:
		if (f->restores)
			return NAME_STAYS;
		[[fallthrough]];
	case NAME_SUPERVISOR_GONE:
		if (f->has) /* the start releases the name if it fails */
			return NAME_STAYS;
		[[fallthrough]];
	case NAME_EXITED:
	case NAME_FORGOTTEN:
		break;
	}
	/*
	 * During a migration another copy may exist and the ports are held, so the migration's outcome
	 * decides.
	 */
	return f->moves ? NAME_STAYS : NAME_ENDS;
}

/* ---- applications that ran on another node ---- */

uint32_t app_find_node_that_took_over(uint32_t self, const struct migration_record *m,
				      const struct app_record *v)
{
	if (!self)
		return 0;
	if (m && m->src == self && (m->step == MOVE_IMAGE_COMPLETE || m->step == MOVE_FLIPPED))
		return m->dst;
	return v && v->node != self ? v->node : 0;
}

enum name_loss app_classify_remote_exit(enum supervisor_state left, uint32_t node, bool alive)
{
	if (left != SUPERVISOR_MOVED)
		return LOSS_UNREPORTED;
	return !node ? LOSS_ELSEWHERE : alive ? LOSS_ENDED : LOSS_DIED;
}
