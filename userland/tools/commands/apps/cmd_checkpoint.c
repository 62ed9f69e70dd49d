/* SPDX-License-Identifier: GPL-2.0 */
/* netctl checkpoint and restore: save an application to a directory and restore it from there. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/commands/apps/cmd_moves.h"
#include "userland/tools/netctl.h"

/* Return the directory as an absolute path, which netd requires. */
static json_t *dir_json(const char *dir)
{
	char path[PATH_MAX] = "", whole[2 * PATH_MAX + 2];

	if (*dir == '/' || !getcwd(path, sizeof(path)))
		return json_string(dir);
	snprintf(whole, sizeof(whole), "%s/%s", path, dir);
	return json_string(whole);
}

static int run_checkpoint(struct netctl *c)
{
	const char *keep = netctl_option(c, "keep-connections"), *versions = netctl_option(c, "keep");
	json_t *args = json_object(), *result = nullptr, *o;
	char size[32], since[64] = "";
	int r;

	json_object_set_new(args, "app", json_string(c->arg[0]));
	json_object_set_new(args, "dir", dir_json(c->arg[1]));
	json_object_set_new(args, "leave_running",
			    json_boolean(netctl_option(c, "leave-running") != nullptr));
	if (versions)
		json_object_set_new(args, "versions", json_integer(atoll(versions)));
	if (keep)
		json_object_set_new(args, "keep_s", json_integer(netctl_seconds(keep)));
	netctl_slow(c, "netctl: checkpointing %s to %s ...", c->arg[0], c->arg[1]);
	netctl_notice_on_interrupt(
		c, "netctl: the checkpoint continues and will appear in %s when it is complete", c->arg[1]);
	r = netctl_request(c, "checkpoint", args, nullptr, &result);
	if (r != EXIT_OK)
		return r;
	o = json_array_get(result, 0);
	if (!netctl_json(c, result)) {
		print_bytes((double)field_int(o, "bytes"), size, sizeof(size));
		if (json_object_get(o, "since"))
			snprintf(since, sizeof(since), " changed since version %lld", field_int(o, "since"));
		printf("checkpointed %s to %s/%lld on %s: %s%s, frozen %.0f ms; the application %s",
		       field_or_dash(o, "app"), field_or_dash(o, "dir"), field_int(o, "version"),
		       field_or_dash(o, "node"), size, since, field_number(o, "frozen_ms"),
		       field_true(o, "running") ? "is still running" : "was stopped");
		if (keep)
			printf(", %lld %s kept until %s", field_int(o, "connections"),
			       field_int(o, "connections") == 1 ? "connection is" : "connections are",
			       field_or_dash(o, "kept_until"));
		printf("\n");
		print_notes(o);
	}
	json_decref(result);
	return EXIT_OK;
}

const struct netctl_command cmd_checkpoint = {
	.name = "checkpoint",
	.summary = "save a running application to a directory on its node and stop it",
	.args = {{.value = "APP", .kind = VALUE_APP}, {.value = "DIR", .kind = VALUE_FILE}},
	.options =
		{{"leave-running", nullptr, VALUE_NONE, nullptr,
		  "freeze the application only for the final changes, and resume it; required for a service"},
		 {"keep", "N", VALUE_NUMBER, nullptr, "afterwards, delete all but the latest N versions"},
		 {"keep-connections", "TIME", VALUE_PERIOD, nullptr,
		  "keep client connections for a restore within TIME (at most 10m)"},
		 ACCEPT_OPTION},
	.run = run_checkpoint,
};

static int run_restore(struct netctl *c)
{
	const char *node = netctl_option(c, "node");
	json_t *args, *result = nullptr, *o;
	int r;

	if (!node && access(c->arg[0], F_OK) < 0 && errno == ENOENT)
		return print_error(EXIT_FAILED, "use --node NODE to name the node that wrote the checkpoint",
				   "the checkpoint directory %s does not exist on this node", c->arg[0]);
	args = json_pack("{s:o}", "dir", dir_json(c->arg[0]));
	if (node)
		json_object_set_new(args, "node", json_string(node));
	netctl_slow(c, "netctl: restoring from %s ...", c->arg[0]);
	netctl_notice_on_interrupt(c, "netctl: the restore continues; check its result with `netctl apps`");
	r = netctl_request(c, netctl_option(c, "service") ? "service-restore" : "restart", args, nullptr,
			   &result);
	if (r != EXIT_OK)
		return r;
	o = json_array_get(result, 0);
	if (!netctl_json(c, result)) {
		printf("restored %s on %s from %s, version %lld%s\n", field_or_dash(o, "app"),
		       field_or_dash(o, "node"), field_or_dash(o, "dir"), field_int(o, "version"),
		       !json_object_get(o, "connections") ? ""
		       : field_int(o, "connections")
			       ? ", with its saved connections"
			       : ", without its connections: they had expired, or one was lost");
		print_notes(o);
	}
	json_decref(result);
	return EXIT_OK;
}

const struct netctl_command cmd_restore = {
	.name = "restore",
	.summary = "restore an application from a checkpoint",
	.args = {{.value = "DIR", .kind = VALUE_FILE}},
	.options = {{"node", "NODE", VALUE_NODE, nullptr,
		     "restore on NODE, which must have the directory (default: this node)"},
		    {"service", nullptr, VALUE_NONE, nullptr,
		     "restore it as the stopped service of its name"},
		    ACCEPT_OPTION},
	.run = run_restore,
};
