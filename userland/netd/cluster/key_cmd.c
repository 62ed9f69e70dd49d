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

#define OVERLAP_S     86400
#define OVERLAP_MIN_S 10
#define OVERLAP_MAX_S (30 * 86400)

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

static void cmd_key_rotate(void *arg, struct ctl_request *r, json_t *args)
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

int cluster_key_commands_register(struct netd *n)
{
	ctl_register_command(n->ctl, "key-rotate", CTL_ROOT | CTL_QUORUM, cmd_key_rotate, n);
	return 0;
}
