// SPDX-License-Identifier: GPL-2.0
/* Raft configuration changes (one at a time) and leadership transfer. */
#include <errno.h>
#include <stdlib.h>

#include "kddm_raft_int.h"
#include "userland/lib/util/cleanup.h"

struct change {
	struct raft_change req;
	struct kddm_raft *kr;
	kddm_raft_done_fn *done;
	void *arg;
};

struct transfer {
	struct raft_transfer req;
	struct kddm_raft *kr;
	kddm_raft_done_fn *done;
	void *arg;
};

static void on_changed(struct raft_change *req, int status)
{
	struct change *c = req->data;

	c->kr->changing = false;
	c->done(c->arg, kddm_raft_error_to_errno(status));
	free(c);
}

/*
 * libraft considers a configuration pending for ever if a follower has received it as already committed, or after some
 * restarts. It then refuses all further changes, and writes the previous configuration into snapshots. It already uses
 * the new one, so only correct its bookkeeping.
 */
void kddm_raft_settle_configuration(struct kddm_raft *kr)
{
	struct raft *r = &kr->raft;
	struct raft_configuration copy;

	if (!r->configuration_uncommitted_index || r->last_applied < r->configuration_uncommitted_index)
		return;
	raft_configuration_init(&copy);
	for (unsigned int i = 0; i < r->configuration.n; i++)
		if (raft_configuration_add(&copy, r->configuration.servers[i].id,
					   r->configuration.servers[i].address,
					   r->configuration.servers[i].role)) {
			raft_configuration_close(&copy);
			return;
		}
	raft_configuration_close(&r->configuration_committed);
	r->configuration_committed = copy;
	r->configuration_committed_index = r->configuration_uncommitted_index;
	r->configuration_uncommitted_index = 0;
}

/*
 * Check the preconditions here, because libraft leaks memory when it refuses a change, and this is called
 * many times per second.
 */
static int may_change(struct kddm_raft *kr)
{
	const struct raft *r = &kr->raft;

	if (!kddm_raft_leads(kr) || r->leader_state.transferee)
		return -EAGAIN;
	if (kr->changing)
		return -EBUSY;
	kddm_raft_settle_configuration(kr);
	if (r->configuration_uncommitted_index || r->leader_state.promotee_id)
		return -EBUSY;
	return kr->log.refused ? -ENOSPC : 0;
}

static struct change *change_new(struct kddm_raft *kr, kddm_raft_done_fn *done, void *arg)
{
	struct change *c = must(calloc(1, sizeof(*c)));

	c->req.data = c;
	c->kr = kr;
	c->done = done;
	c->arg = arg;
	return c;
}

/* libraft keeps a pointer to some refused requests and would complete them later, so clear it. */
static int change_begun(struct change *c, int rv)
{
	struct kddm_raft *kr = c->kr;

	kr->changing = !rv;
	if (!rv)
		return 0;
	kr->log.refused = rv == RAFT_NOSPACE;
	if (kr->raft.legacy.change == &c->req)
		kr->raft.legacy.change = nullptr;
	free(c);
	return kddm_raft_error_to_errno(rv);
}

/*
 * A server that is being promoted first catches up, and then the change is appended to the log. If that
 * append is refused, libraft never completes the request, which would block all later changes. Fail the
 * request here.
 */
void kddm_raft_fail_stuck_config_change(struct kddm_raft *kr)
{
	struct raft *r = &kr->raft;
	struct raft_change *req = r->legacy.change;

	if (!kr->changing || r->state != RAFT_LEADER || !req || req->catch_up_id ||
	    r->configuration_uncommitted_index)
		return;
	r->legacy.change = nullptr;
	on_changed(req, RAFT_NOSPACE);
}

int kddm_raft_add(struct kddm_raft *kr, uint64_t id, const char *address, kddm_raft_done_fn *done, void *arg)
{
	int r = may_change(kr);
	struct change *c;

	if (r < 0)
		return r;
	c = change_new(kr, done, arg);
	return change_begun(c, raft_add(&kr->raft, &c->req, id, address, on_changed));
}

int kddm_raft_assign(struct kddm_raft *kr, uint64_t id, int role, kddm_raft_done_fn *done, void *arg)
{
	int r = may_change(kr);
	struct change *c;

	if (r < 0)
		return r;
	c = change_new(kr, done, arg);
	return change_begun(c, raft_assign(&kr->raft, &c->req, id, role, on_changed));
}

int kddm_raft_remove(struct kddm_raft *kr, uint64_t id, kddm_raft_done_fn *done, void *arg)
{
	int r = may_change(kr);
	struct change *c;

	if (r < 0)
		return r;
	c = change_new(kr, done, arg);
	return change_begun(c, raft_remove(&kr->raft, &c->req, id, on_changed));
}

static void on_transferred(struct raft_transfer *req)
{
	struct transfer *t = req->data;

	t->done(t->arg, kddm_raft_leads(t->kr) ? -EBUSY : 0);
	free(t);
}

int kddm_raft_transfer(struct kddm_raft *kr, kddm_raft_done_fn *done, void *arg)
{
	struct transfer *t = must(calloc(1, sizeof(*t)));
	int rv;

	t->req.data = t;
	t->kr = kr;
	t->done = done;
	t->arg = arg;
	rv = raft_transfer(&kr->raft, &t->req, 0, on_transferred);
	if (rv)
		free(t);
	return kddm_raft_error_to_errno(rv);
}
