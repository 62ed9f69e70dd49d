/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The `key rotate` command, built on member.h. This file handles only the name of the cluster key, never
 * the key itself. Runs on the event loop thread.
 */
#include <stdlib.h>

#include "cluster_cmd.h"
#include "userland/netd/netd.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/membership/member.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/messages/cluster.h"
#include "userland/netd/system/loop/later.h"
#include "userland/lib/util/json/error_kind.h"

#define OVERLAP_S     86400
#define OVERLAP_MIN_S 10
#define OVERLAP_MAX_S (30 * 86400)

static constexpr unsigned int POLL_MS = 20;
static constexpr unsigned int WAIT_MS = 15000;

/* ---- the rotation that follows a removal ---- */

struct waiter {
	struct netd *n;
	enum member_revocation awaited;
	uint64_t until_ms;
	void (*fn)(void *arg);
	void *arg;
};

static void poll_revocation(void *arg)
{
	struct waiter *w = arg;

	if (w->n->ctl && member_get_revocation(w->n->member) > w->awaited &&
	    uv_now(w->n->loop) < w->until_ms) {
		deferred_call_schedule(w->n->loop, POLL_MS, poll_revocation, w);
		return;
	}
	if (w->n->ctl)
		w->fn(w->arg);
	free(w);
}

void cluster_await_revocation(struct netd *n, enum member_revocation awaited, void (*fn)(void *arg),
			      void *arg)
{
	struct waiter *w = must(malloc(sizeof(*w)));

	*w = (struct waiter){n, awaited, uv_now(n->loop) + WAIT_MS, fn, arg};
	poll_revocation(w);
}

struct delayed {
	struct netd *n;
	struct ctl_request *r;
	json_t *args;
	void (*run)(void *netd, struct ctl_request *r, json_t *args);
};

static void run_delayed(void *arg)
{
	_free_ struct delayed *d = arg;
	json_auto_t *args = d->args;

	if (member_get_revocation(d->n->member) == REVOCATION_PENDING)
		ctl_fail(d->r, KIND_BUSY, "see `netctl status`, and try again",
			 "the cluster key is still being replaced");
	else
		d->run(d->n, d->r, args);
}

void cluster_run_with_new_key(struct netd *n, struct ctl_request *r, json_t *args,
			      void (*run)(void *netd, struct ctl_request *r, json_t *args))
{
	struct delayed *d = must(malloc(sizeof(*d)));

	*d = (struct delayed){n, r, json_incref(args), run};
	cluster_await_revocation(n, REVOCATION_CLOSING, run_delayed, d);
}

/* ---- key rotate ---- */

struct rotation {
	struct netd *n;
	struct ctl_request *r;
};

static json_t *key_json(struct netd *n)
{
	json_t *without = json_array(), *o;
	struct member_cluster_key_info key;

	member_get_cluster_key_info(n->member, &key);
	for (size_t i = 0; i < key.n_without; i++)
		json_array_append_new(without, json_string(member_node_name(n->member, key.without[i])));
	o = json_pack("{s:b, s:s, s:i, s:o}", "changed", 1, "key", key.name, "generation",
		      (int)key.generation, "without", without);
	ctl_json_set_time_field(o, "old_until", key.old_until_ms);
	return json_pack("[o]", o);
}

static void on_key_rotated(void *arg, const struct member_error *error)
{
	struct rotation *rot = arg;

	if (error)
		ctl_fail(rot->r, error->code, error->remedy, "%s", error->text);
	else
		ctl_reply_ok(rot->r, key_json(rot->n));
	free(rot);
}

static void rotate_key(void *arg, struct ctl_request *r, json_t *args)
{
	const int64_t overlap = given_or(DECODE(key_rotate_arguments, args).overlap_s, OVERLAP_S);
	struct rotation *rot;

	if (overlap && (overlap < OVERLAP_MIN_S || overlap > OVERLAP_MAX_S)) {
		ctl_fail(r, CTL_USAGE, "give 10s to 30d with --overlap, or 0",
			 "the overlap period for the previous key is out of range");
		return;
	}
	rot = must(malloc(sizeof(*rot)));
	*rot = (struct rotation){arg, r};
	member_rotate_cluster_key(rot->n->member, (unsigned int)overlap, ctl_request_note(r), on_key_rotated,
				  rot);
}

static void cmd_key_rotate(void *arg, struct ctl_request *r, json_t *args)
{
	cluster_run_with_new_key(arg, r, args, rotate_key);
}

int cluster_key_commands_register(struct netd *n)
{
	ctl_register_command(n->ctl, "key-rotate", CTL_ROOT | CTL_QUORUM, cmd_key_rotate, n);
	return 0;
}
