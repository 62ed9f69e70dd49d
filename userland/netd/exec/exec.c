// SPDX-License-Identifier: GPL-2.0
/* Connects a client to a new `ssi-rsh --serve` on each of the requested nodes; see exec.h. */
#include "exec.h"

#include <stdio.h>
#include <string.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/history/actor.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/lib/proto/messages/cluster.h"
#include "userland/lib/proto/rolling.h"
#include "userland/netd/system/loop/beat.h"

#define RETRIES	 5
#define RETRY_MS 200
#define CHECK_MS 5000

/* ---- the user's node ---- */

struct fan_out {
	struct netd *netd;
	struct ctl_request *request;
	pid_t caller;
	size_t pending;
	struct opening {
		struct fan_out *all;
		uint32_t node;
		int retries;
		char name[NODES_NAME_SIZE];
	} nodes[];
};

static void fan_out_put(struct fan_out *f)
{
	if (--f->pending)
		return;
	ctl_reply_ok(f->request, nullptr);
	free(f);
}

static void report(struct opening *o, const char *error)
{
	ctl_send_event_to_client(o->all->request, json_pack("{ss ss*}", "node", o->name, "error", error));
	fan_out_put(o->all);
}

static void report_unreachable(struct opening *o, int status)
{
	char text[128];

	snprintf(text, sizeof(text), "cannot reach netd on the node: %s; see `netctl nodes`",
		 strerror(-status));
	report(o, text);
}

static void on_opened(void *arg, int status, int fd)
{
	struct opening *o = arg;
	_close_ int stream = fd;

	if (status < 0) {
		report_unreachable(o, status);
		return;
	}
	ctl_attach_fd_to_reply(o->all->request, stream);
	report(o, nullptr);
}

static void check_node(void *arg);

/*
 * A refused stream carries no reason, so the node is asked first. The first request to a node that has restarted may go
 * to a connection from before, and is then repeated.
 */
static void on_checked(void *arg, int status, json_t *answer)
{
	struct opening *o = arg;
	json_t *hello;

	if (status == -EHOSTDOWN && o->retries++ < RETRIES) {
		deferred_call_schedule(o->all->netd->loop, RETRY_MS, check_node, o);
	} else if (status < 0) {
		report_unreachable(o, status);
	} else if (!DECODE(exec_check_reply, answer).allowed) {
		report(o, "the node's netd.conf has exec = no");
	} else {
		hello = actor_add_to_hello(ENCODE(exec_hello, .handed = true), o->all->caller);
		peer_stream_open(o->all->netd->peers, o->node, exec_call.name, hello, on_opened, o);
		json_decref(hello);
	}
}

static void check_node(void *arg)
{
	struct opening *o = arg;
	json_auto_t *request = json_object();

	peer_call(o->all->netd->peers, o->node, exec_check_call.name, request, CHECK_MS, on_checked, o);
}

static void open_node(struct opening *o, const char *name)
{
	struct netd *n = o->all->netd;

	snprintf(o->name, sizeof(o->name), "%s", name);
	o->node = member_find_node_by_name(n->member, name);
	if (!o->node)
		report(o, "no such node; `netctl nodes` lists the nodes");
	else if (o->node != member_own_node_number(n->member) && !member_node_is_alive(n->member, o->node))
		report(o, "the node is not up");
	else
		check_node(o);
}

static void ctl_exec(void *arg, struct ctl_request *r, json_t *args)
{
	const struct exec_arguments given = DECODE(exec_arguments, args);
	json_t *names = given.nodes, *name;
	size_t i, count = json_array_size(names);
	bool bad = !count || count > NODES_MAX;
	struct fan_out *f;

	json_array_foreach(names, i, name) bad |= !node_name_is_valid(json_string_value(name) ?: "");
	if (bad) {
		ctl_fail(r, CTL_USAGE, "`netctl nodes` lists the nodes", "invalid node name");
		return;
	}
	f = must(calloc(1, sizeof(*f) + count * sizeof(*f->nodes)));
	log_notice("uid %u, pid %d: exec on %s%s: %s", (unsigned int)ctl_caller_uid(r),
		   (int)ctl_caller_pid(r), json_string_value(json_array_get(names, 0)),
		   count > 1 ? " and other nodes" : "", given.command ?: "");
	*f = (struct fan_out){.netd = arg, .request = r, .caller = ctl_caller_pid(r), .pending = count + 1};
	json_array_foreach(names, i, name)
	{
		f->nodes[i].all = f;
		open_node(&f->nodes[i], json_string_value(name));
	}
	fan_out_put(f);
}

/* ---- the command's node ---- */

static void peer_check(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	bool allowed = !strcmp(n->conf.exec, "yes");

	if (!allowed)
		log_notice("refused a command from %s, because netd.conf has exec = no",
			   member_node_name(n->member, from));
	peer_call_send_reply(call, ENCODE(exec_check_reply, .allowed = allowed));
}

/* The child forks and exits at once, so that the command outlives netd. */
static void peer_exec(void *arg, uint32_t from, json_t *hello, int fd)
{
	struct netd *n = arg;
	_close_ int stream = fd;
	char *origin = (char *)member_node_name(n->member, from),
	     *self = (char *)member_own_node_name(n->member);
	char *direct[] = {"ssi-rsh", "--serve", origin, self, nullptr};
	char *scoped[] = {"systemd-run", "--scope", "--quiet", "--collect", "--description=netctl exec",
			  "ssi-rsh",	 "--serve", origin,    self,	    nullptr};
	char **argv = sd_booted() > 0 ? scoped : direct;
	char actor[ACTOR_SETTING_SIZE];
	const struct spawn_options run = {argv, .input_fd = stream,
					  .setting = actor_setting_of_hello(hello, actor)};
	int err = spawn_child_process(n->loop, &run, nullptr);

	if (err)
		log_err("cannot run %s for %s: %s", argv[0], origin, strerror(-err));
}

/* The commands outlive netd, so a file tells them. A command that makes its own node leave goes on. */
static void end_commands_of_removed_nodes(void *arg)
{
	struct netd *n = arg;
	const struct kddm_object *obj;
	char path[sizeof(EXEC_ORIGIN_FILE) + NODES_NAME_SIZE];

	if (member_get_own_status(n->member) != MEMBER_LIVE)
		return;
	kddm_for_each(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (info->state != NODE_LEFT || info->number == member_own_node_number(n->member))
			continue;
		snprintf(path, sizeof(path), EXEC_ORIGIN_FILE "%s", info->name);
		unlink(path);
	}
}

int exec_start(struct netd *n)
{
	static struct beat removals = {.every_ms = 250, .due = end_commands_of_removed_nodes};
	int err = peer_register_call_handler(n->peers, exec_check_call.name, peer_check, n);

	removals.arg = n;
	beat_start(&removals);
	/* ctl_exec() logs the request with its command. */
	ctl_register_command(n->ctl, "exec", CTL_ROOT | CTL_MEMBER | CTL_OFTEN, ctl_exec, n);
	return err || strcmp(n->conf.exec, "yes")
		       ? err
		       : peer_register_stream_handler(n->peers, exec_call.name, peer_exec, n);
}
