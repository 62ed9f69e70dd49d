// SPDX-License-Identifier: GPL-2.0
/*
 * What systemd runs for the proxy of a blocked unit (system/unit_block.h), and how the proxy follows the state of its
 * services. README.md explains which starts and stops concern the service.
 */
#include "userland/lib/util/system/child.h"
#include "userland/run/unit/unit.h"

#include <errno.h>
#include <signal.h>
#include <systemd/sd-daemon.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/installed.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/init_protocol.h"
#include "userland/run/system/systemd.h"
#include "userland/run/system/unit_block.h"
#include "userland/run/unit/cause.h"
#include "userland/run/unit/properties.h"

struct proxy {
	const char *unit;
	sd_bus *bus;
	json_t *services; /* the rows of those that run the unit */
	json_t *status;
	const char *node;
	enum cause cause;
};

/* Returns the instance in any state, or NULL. */
static json_t *local_instance(json_t *service, const char *node)
{
	json_t *instance;
	size_t i;

	json_array_foreach(json_object_get(service, "instances"), i, instance)
	{
		if (field_equals(instance, "node", node))
			return instance;
	}
	return nullptr;
}

static json_t *ask_netd(const char *cmd, json_t *args)
{
	json_auto_t *answer = nullptr, *owned = args;

	netdclient_call(cmd, args, nullptr, nullptr, &answer);
	return json_incref(json_object_get(answer, "result"));
}

static void read_services(struct proxy *p)
{
	json_auto_t *all = ask_netd("services", json_pack("{sb}", "given", true));
	json_t *service;
	size_t i;

	json_decref(p->services);
	p->services = json_array();
	json_array_foreach(all, i, service)
	{
		if (field_equals(json_object_get(json_object_get(service, "definition"), "unit"), "name",
				 p->unit))
			json_array_append(p->services, service);
	}
}

static void proxy_close(struct proxy *p)
{
	sd_bus_flush_close_unref(p->bus);
	json_decref(p->services);
	json_decref(p->status);
}

/* Returns true only if no process can be running, and none will be started. */
static bool is_stopped(const struct proxy *p)
{
	json_t *service;
	size_t i;

	json_array_foreach(p->services, i, service)
	{
		if (!field_equals(service, "state", "stopped") || field_true(service, "stale"))
			return false;
	}
	return json_array_size(p->services);
}

/* ---- actions on one service, which return true on success ---- */

typedef bool action_fn(const struct proxy *p, json_t *service, const char *verb);

#define run_netctl(...) \
	(!child_run((const char *[]){installed_helper("netctl"), __VA_ARGS__, nullptr}, nullptr, 0))

static bool run_verb(const struct proxy *p, json_t *service, const char *verb)
{
	return run_netctl("service", verb, field_text(service, "service"));
}

/* A package upgrade restarts the unit on every node, but has changed the program on this one only. */
static bool refresh(const struct proxy *p, json_t *service, const char *verb)
{
	if (field_int(service, "wanted") && (p->cause == CAUSE_COMMAND || local_instance(service, p->node)))
		return run_verb(p, service, verb);
	log_notice("service %s does not run on this node, and is left alone", field_text(service, "service"));
	return json_array_size(p->services) > 1 && !is_stopped(p);
}

/* Instances on other nodes must continue, so a package's start then restarts the service instead. */
static bool stop_locally(const struct proxy *p, json_t *service, const char *verb)
{
	const bool is_here = local_instance(service, p->node);

	if (is_here && !field_int(service, "wanted"))
		return run_verb(p, service, verb);
	if (is_here && field_int(service, "wanted") == 1 && json_array_size(p->services) == 1)
		return (p->cause != CAUSE_PACKAGE || !proxy_set_mark(p->unit, PROXY_UPGRADES)) &&
		       run_verb(p, service, verb);
	if (p->cause == CAUSE_PACKAGE)
		return !is_here || !proxy_set_mark(p->unit, PROXY_RESTARTS);
	log_notice("service %s continues, because this stop concerns only this node; to stop it everywhere, "
		   "run `systemctl stop %s`",
		   field_text(service, "service"), p->unit);
	return true;
}

static bool send_signal(const struct proxy *p, json_t *service, const char *number)
{
	json_t *instance;
	bool is_sent = true;
	size_t i;

	json_array_foreach(json_object_get(service, "instances"), i, instance)
		is_sent &= run_netctl("signal", field_text(instance, "app"), number);
	return is_sent;
}

/* These actions concern the log files of this node. */
static bool run_init_script(const struct proxy *p, json_t *service, const char *verb)
{
	json_t *instance = local_instance(service, p->node);
	char script[NAME_MAX + 16];

	snprintf(script, sizeof(script), "/etc/init.d/%.*s", (int)(strrchr(p->unit, '.') - p->unit), p->unit);
	return !field_equals(instance, "state", "running") ||
	       run_netctl("enter", field_text(instance, "app"), "--", script, verb);
}

/* ---- the commands of the proxy, which return an exit status ---- */

/* A package upgrade must not fail because of the cluster, unless the server keeps using the files of this node. */
static int act_on_services(struct proxy *p, action_fn *act, const char *verb)
{
	bool has_failed = false;
	json_t *service;
	size_t i;

	read_services(p);
	p->status = ask_netd("status", nullptr);
	p->node = field_text(json_array_get(p->status, 0), "node");
	json_array_foreach(p->services, i, service) has_failed |= !act(p, service, verb);
	if (!json_array_size(p->services))
		log_err("%s is run by netssi, but netd names no service for it; see `netctl services`",
			p->unit);
	return p->cause == CAUSE_PACKAGE ? has_failed && act == stop_locally
					 : has_failed || !json_array_size(p->services);
}

/* A drop-in that sorts after netssi's could give the unit its own program again. */
static bool is_proxy(const struct proxy *p)
{
	json_auto_t *properties = unit_properties(p->bus, p->unit);
	json_t *commands = json_object_get(properties, "ExecStartEx");

	return json_array_size(commands) == 1 &&
	       !strcmp(json_string_value(json_array_get(json_array_get(commands, 0), 0)) ?: "",
		       UNIT_PROXY_PROGRAM);
}

static bool system_is(sd_bus *bus, const char *wanted)
{
	_free_ char *state = nullptr;

	sd_bus_get_property_string(bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "SystemState", nullptr, &state);
	return state && !strcmp(state, wanted);
}

/* "maintenance" begins with the request for the rescue or emergency mode. */
static bool is_going_down(sd_bus *bus)
{
	return system_is(bus, "stopping") || system_is(bus, "maintenance");
}

/* netd corrects the state of the proxy once the current job has ended. */
static void request_correction(void)
{
	json_decref(ask_netd("unit-changed", nullptr));
}

/* systemd skips the stop of a failed unit. Without its job, systemctl fails but the proxy still becomes active. */
static int fail_start(struct proxy *p)
{
	json_auto_t *properties = unit_properties(p->bus, p->unit);
	const uint32_t job =
		(uint32_t)json_integer_value(json_array_get(json_object_get(properties, "Job"), 0));

	read_services(p);
	return is_stopped(p) || sd_bus_call_method(p->bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "CancelJob",
						   nullptr, nullptr, "u", job) < 0;
}

static void end_upgrade_if_wanted(const struct proxy *p)
{
	json_t *service = json_array_get(p->services, 0);

	if (field_int(service, "wanted") && !field_true(service, "stale"))
		proxy_take_mark(p->unit, PROXY_UPGRADES);
}

static int start_services(struct proxy *p)
{
	const int status = act_on_services(p, run_verb, "start");

	read_services(p);
	end_upgrade_if_wanted(p);
	return status && fail_start(p);
}

static int start_only_proxy(struct proxy *p)
{
	read_services(p);
	if (is_stopped(p))
		log_err("a boot or a change of the target does not start a stopped service; use "
			"`systemctl start %s`",
			p->unit);
	return is_stopped(p);
}

static int start_proxy(struct proxy *p)
{
	const bool is_only_proxy = proxy_take_mark(p->unit, PROXY_ONLY_START);
	const bool restarts = proxy_take_mark(p->unit, PROXY_RESTARTS);
	const bool boots = system_is(p->bus, "initializing") || system_is(p->bus, "starting");
	bool resumes;

	proxy_take_mark(p->unit, PROXY_ONLY_STOP); /* its writer may have been killed */
	if (!is_only_proxy)
		request_correction();
	if (!is_proxy(p)) {
		log_err("a drop-in overrides " UNIT_BLOCK_FILE
			", and would start a second copy of the service; rename it");
		return 1;
	}
	if (is_only_proxy)
		return 0;
	p->cause = unit_find_cause(p->bus, p->unit, restarts ? CHANGE_RESTART : CHANGE_START);
	resumes = p->cause == CAUSE_PACKAGE && proxy_has_mark(p->unit, PROXY_UPGRADES);
	if (restarts && !resumes)
		return act_on_services(p, refresh, "restart") && fail_start(p);
	if (resumes || (p->cause == CAUSE_COMMAND && !boots))
		return start_services(p);
	return p->cause != CAUSE_PACKAGE && start_only_proxy(p);
}

/* systemctl ignores a failure of this command, but fails if another job replaces its own. */
static int cancel_stop(const struct proxy *p)
{
	log_err("the service may still be running, so %s stays active; see `netctl status`", p->unit);
	return proxy_set_mark(p->unit, PROXY_ONLY_START) ||
	       sd_bus_call_method(p->bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "StartUnit", nullptr, nullptr,
				  "ss", p->unit, "ignore-dependencies") < 0;
}

/* This also runs after a start that has failed. */
static int stop_proxy(struct proxy *p)
{
	const bool restarts = unit_has_job(p->bus, p->unit, "restart");

	proxy_take_mark(p->unit, PROXY_ONLY_START);
	if (proxy_take_mark(p->unit, PROXY_ONLY_STOP) || is_going_down(p->bus) ||
	    (!restarts && !unit_has_job(p->bus, p->unit, "stop")))
		return 0;
	request_correction();
	if (restarts)
		return proxy_set_mark(p->unit, PROXY_RESTARTS) < 0;
	p->cause = unit_find_cause(p->bus, p->unit, CHANGE_STOP);
	if (p->cause == CAUSE_ISOLATION || unit_stops_by_binding(p->bus, p->unit))
		return 0;
	return act_on_services(p, p->cause == CAUSE_COMMAND ? run_verb : stop_locally, "stop") &&
	       cancel_stop(p);
}

/* Leaves a process in the proxy's cgroup, which receives the signals of `systemctl kill`. */
static int listen_for_signals(const char *unit)
{
	_free_ char *self = must(strdup(installed_helper("ssi-run")));
	sigset_t all;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, nullptr);
	if (fork() == 0)
		execl(installed_helper("ssi-init"), FORWARD_TO_COMMAND, self, UNIT_ACTION_OPTION, "signal",
		      unit, nullptr);
	return 0;
}

/* A masked or removed unit has lost the proxy's settings, so systemd stops it with a signal and waits for the listener. */
static int forward_signal(struct proxy *p)
{
	const pid_t listener = getppid();

	if (manager_open(&p->bus) < 0 || !unit_has_state(p->bus, p->unit, "deactivating"))
		return act_on_services(p, send_signal, getenv(FORWARD_SIGNAL) ?: "");
	stop_proxy(p);
	return listener > 1 && kill(listener, SIGKILL) < 0;
}

int unit_action_main(const char *action, const char *unit)
{
	_cleanup_(proxy_close) struct proxy p = {.unit = unit};

	if (!strcmp(action, "resume"))
		return unit_remove_guard(unit) ||
		       child_run((const char *[]){"systemctl", "start", "--", unit, nullptr}, nullptr, 0);
	if (!strcmp(action, "start"))
		return manager_open(&p.bus) < 0 || start_proxy(&p);
	if (!strcmp(action, "stop"))
		return manager_open(&p.bus) < 0 || stop_proxy(&p);
	if (!strcmp(action, "listen"))
		return listen_for_signals(unit);
	p.cause = unit_is_upgrading(unit) ? CAUSE_PACKAGE : CAUSE_COMMAND;
	if (!strcmp(action, "signal"))
		return forward_signal(&p);
	return act_on_services(&p, strcmp(action, "reload") ? run_init_script : refresh, action);
}

/* ---- following the services ---- */

static bool is_in_use(const struct proxy *p)
{
	return unit_has_job(p->bus, p->unit, nullptr) ||
	       (proxy_has_mark(p->unit, PROXY_RESTARTS) && unit_is_upgrading(p->unit));
}

/* Returns false if the call must be repeated. The proxy is read twice, because systemctl may be changing both states. */
static bool follow_services(const char *unit, bool *has_changed)
{
	_cleanup_(proxy_close) struct proxy p = {.unit = unit};
	bool was_active;

	if (manager_open(&p.bus) < 0 || is_going_down(p.bus) || is_in_use(&p))
		return false;
	was_active = unit_has_state(p.bus, unit, "active");
	read_services(&p);
	if (is_in_use(&p) || was_active != unit_has_state(p.bus, unit, "active"))
		return false;
	end_upgrade_if_wanted(&p);
	if (!json_array_size(p.services)) /* the service has just been deleted, or netd is exiting */
		return true;
	if (!unit_has_state(p.bus, unit, is_stopped(&p) ? "inactive" : "active"))
		proxy_set_active(p.bus, unit, !is_stopped(&p));
	*has_changed |= was_active != unit_has_state(p.bus, unit, "active");
	return !field_true(json_array_get(p.services, 0), "stale");
}

int unit_block_main(char *const *units)
{
	const int err = unit_block_only(units);
	bool is_busy = false, has_changed = !err && sd_booted() > 0;

	if (err < 0)
		log_err("cannot block packaged units: %s; check that " UNIT_DIR
			" is writable, and see: systemctl list-jobs",
			strerror(-err));
	/* A change of one proxy can affect those that are bound to it. One round for each unit is enough. */
	for (size_t round = 0; has_changed && units[round]; round++) {
		has_changed = false;
		for (char *const *unit = units; *unit; unit++)
			is_busy |= !follow_services(*unit, &has_changed);
	}
	return is_busy ? UNIT_EXIT_BUSY : err < 0;
}
