// SPDX-License-Identifier: GPL-2.0
/* The `start-on` command and the stream that it opens; see start_on.h. */
#include "start_on.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/placement.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/history/actor.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"

/* ---- the user's node ---- */

struct opening {
	struct ctl_request *request;
	char node[NODE_NAME_MAX], origin[NODE_NAME_MAX]; /* copied because netd may shut down first */
};

static void answer(struct ctl_request *r, const char *node, const char *origin)
{
	ctl_reply_ok(r, json_pack("[{ss ss}]", "node", node, "origin", origin));
}

static void on_opened(void *arg, int status, int fd)
{
	_free_ struct opening *o = arg;
	_close_ int stream = fd;

	if (status < 0) {
		ctl_reply_table_write_error(o->request, status, o->node);
	} else {
		ctl_attach_fd_to_reply(o->request, stream);
		answer(o->request, o->node, o->origin);
	}
}

static void open_stream(struct netd *n, struct ctl_request *r, uint32_t node)
{
	struct opening *o = must(calloc(1, sizeof(*o)));
	json_t *hello;

	o->request = r;
	snprintf(o->node, sizeof(o->node), "%s", member_node_name(n->member, node));
	snprintf(o->origin, sizeof(o->origin), "%s", member_own_node_name(n->member));
	hello = actor_add_to_hello(json_object(), ctl_caller_pid(r));
	peer_stream_open(n->peers, node, "start", hello, on_opened, o);
	json_decref(hello);
}

static void ctl_start_on(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const char *name = DECODE(start_on_arguments, args).node ?: "";
	uint32_t node = placement_find_eligible_node_or_reply_error(n, r, name);

	if (!node)
		return;
	if (node == member_own_node_number(n->member))
		answer(r, name, name);
	else if (!member_node_is_alive(n->member, node))
		ctl_fail(r, CTL_FAILED, "choose another node, or use --node auto", "node %s is not up", name);
	else
		open_stream(n, r, node);
}

/* ---- the application's node ---- */

/* The child forks and exits at once, so that the supervisor outlives netd. */
static void peer_start(void *arg, uint32_t from, json_t *hello, int fd)
{
	struct netd *n = arg;
	_close_ int stream = fd;
	char *argv[] = {"ssi-run", "--remote", strcmp(n->conf.exec, "yes") ? "--no-enter" : nullptr, nullptr};
	char actor[ACTOR_SETTING_SIZE];
	const struct spawn_options run = {argv, .input_fd = stream,
					  .setting = actor_setting_of_hello(hello, actor)};
	int err = spawn_child_process(n->loop, &run, nullptr);

	if (err)
		log_err("cannot run ssi-run for %s: %s", member_node_name(n->member, from), strerror(-err));
}

int start_on_start(struct netd *n)
{
	ctl_register_command(n->ctl, "start-on", CTL_ROOT | CTL_MEMBER, ctl_start_on, n);
	return peer_register_stream_handler(n->peers, "start", peer_start, n);
}
