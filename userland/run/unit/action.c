// SPDX-License-Identifier: GPL-2.0
/*
 * What systemd runs for the proxy of a blocked unit (base/unit_block.h). systemd restarts a unit by stopping and
 * starting it, and some packages do the same in two steps. The stop therefore only leaves a mark, and a start that finds
 * the mark restarts the service.
 */
#include "userland/lib/util/child.h"
#include "userland/run/unit/unit.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/proto/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/installed.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/base/systemd.h"
#include "userland/run/base/unit_block.h"
#include "userland/run/unit/properties.h"

static bool is_locked(const char *path)
{
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
	struct flock lock = {.l_type = F_WRLCK};

	return fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

static bool is_upgrading_packages(void)
{
	return is_locked("/var/lib/dpkg/lock") || is_locked("/var/lib/rpm/.rpm.lock");
}

/* Returns the name of the application, or NULL. */
static const char *local_instance(json_t *service, const char *node)
{
	json_t *instance;
	size_t i;

	json_array_foreach(json_object_get(service, "instances"), i, instance)
	{
		if (field_equals(instance, "node", node) && field_equals(instance, "state", "running"))
			return field_string(instance, "app");
	}
	return NULL;
}

static json_t *ask_netd(const char *cmd, json_t *args)
{
	json_auto_t *answer = NULL, *owned = args;

	netdclient_call(cmd, args, NULL, NULL, &answer);
	return json_incref(json_object_get(answer, "result"));
}

/* An action other than these two is one of the init script, and concerns the log files of this node. */
static bool act_on_service(const char *action, const char *unit, json_t *service, const char *node,
			   bool only_here)
{
	const bool is_command = !strcmp(action, "reload") || !strcmp(action, "restart");
	const char *name = field_text(service, "service"), *app = local_instance(service, node);
	const char *netctl = installed_helper("netctl");
	char script[NAME_MAX + 16];

	if (!app && (only_here || !is_command)) {
		log_notice("service %s does not run on this node, and is left alone", name);
		return true;
	}
	snprintf(script, sizeof(script), "/etc/init.d/%.*s", (int)(strrchr(unit, '.') - unit), unit);
	return is_command ? !child_run((const char *[]){netctl, "service", action, name, NULL}, NULL, 0)
			  : !child_run((const char *[]){netctl, "enter", app, "--", script, action, NULL},
				       NULL, 0);
}

/*
 * A package upgrade restarts the unit on every node, but has changed the program on this one only. It must not fail
 * because of the cluster.
 */
static int act_on_services(const char *action, const char *unit)
{
	json_auto_t *services = ask_netd("services", json_pack("{sb}", "given", true)),
		    *status = ask_netd("status", NULL);
	const char *node = field_text(json_array_get(status, 0), "node");
	const bool is_upgrade = is_upgrading_packages();
	int found = 0, failed = 0;
	json_t *service;
	size_t i;

	json_array_foreach(services, i, service)
	{
		if (!field_equals(json_object_get(json_object_get(service, "definition"), "unit"), "name",
				  unit))
			continue;
		found++;
		failed += !act_on_service(action, unit, service, node, is_upgrade);
	}
	if (!found)
		log_err("%s is run by netssi, but netd names no service for it; see `netctl services`, and "
			"use `netctl service restart NAME` or `reload`",
			unit);
	return !is_upgrade && (failed || !found);
}

/* A drop-in that sorts after netssi's could give the unit its own program again. */
static bool is_proxy(const char *unit)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = NULL;
	json_auto_t *properties = manager_open(&bus) < 0 ? NULL : unit_properties(bus, unit);
	json_t *commands = json_object_get(properties, "ExecStartEx");

	return json_array_size(commands) == 1 &&
	       !strcmp(json_string_value(json_array_get(json_array_get(commands, 0), 0)) ?: "",
		       UNIT_PROXY_PROGRAM);
}

int unit_action_main(const char *action, const char *unit)
{
	const struct unit_path mark = unit_stop_mark(unit);

	if (!strcmp(action, "resume"))
		return unit_remove_guard(unit) ||
		       child_run((const char *[]){"systemctl", "start", "--", unit, NULL}, NULL, 0);
	if (strcmp(action, "start") && strcmp(action, "stop"))
		return act_on_services(action, unit);
	if (!strcmp(action, "stop")) {
		log_notice("the service keeps running in the cluster; to stop it, use `netctl service stop "
			   "NAME`");
		return mknod(mark.text, S_IFREG | 0600, 0) < 0 && errno != EEXIST && errno != ENOENT;
	}
	if (!is_proxy(unit)) {
		log_err("a drop-in overrides " UNIT_BLOCK_FILE
			", and would start a second copy of the service; rename it");
		return 1;
	}
	if (access(mark.text, F_OK) < 0)
		return 0;
	return act_on_services("restart", unit) || unlink(mark.text) < 0;
}

int unit_block_main(char *const *units)
{
	int err = unit_block_only(units);

	if (err < 0)
		log_err("cannot block packaged units: %s; check that " UNIT_DIR
			" is writable, and see: systemctl list-jobs",
			strerror(-err));
	return err < 0;
}
