/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that concern services; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_SERVICES_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_SERVICES_H
/* clang-format off */
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/messages/begin.h"

/* ---- Listing and changing services; options/service.h describes a definition ---- */

MESSAGE(services_arguments,
	FIELD(text, name, "name", "One service. The default is all services.")
	FIELD(bool, missing_ok, "missing_ok", "An unknown name gives an empty result.")
	FIELD(bool, definitions, "given", "The rows include the definitions, and omit services that are being deleted.")
	FIELD(bool, secrets, "secrets", "The definitions include the values of the environment. Only root may ask.")
	NUMBER(events, "events", 0, INT32_MAX, "The number of the named service's latest events to include."))
CTL_OP(services, "services", services_arguments, "Lists the services and their instances.")

MESSAGE(service_change,
	FIELD(text, name, "name", "The service.")
	FIELD(bool, no_wait, "no_wait", "The reply follows as soon as the change is stored.")
	MAYBE_NUMBER(patience_ms, "patience_ms", 0, INT64_MAX, "The longest wait, or 0 for no limit. The caller then judges the state.")
	FIELD(bool, missing_ok, "missing_ok", "Deleting an unknown service succeeds.")
	FIELD(bool, pull, "pull", "A restart takes the image that the tag names now.")
	FIELD(bool, abandons_files, "abandons_files", "service-start gives up the undeclared files.")
	FIELD(bool, retry, "retry", "service-await first ends the back-off of failing instances.")
	FIELD(json, definition, "definition", "The new definition, or the one that service-await expects.")
	FIELD(u64, instances, "instances", "The number of instances.")
	FIELD(bool, share, "share", "The definition has --share.")
	FIELD(json, rules, "rules", "The placement rules of the definition; see options/app_rules.h.")
	FIELD(bool, stopped, "stopped", "The service is not to run.")
	FIELD(json, resolved, "resolved", "The values of --resolved.")
	FIELD(text, examined_on, "examined_on", "The node that has the unit's data, unless --node names one.")
	FIELD(json, takeover, "takeover", "Its field nodes lists the nodes on which the unit is running.")
	FIELD(json, given, "given", "Its keys are the options that `service set` has named.")
	FIELD(json, base, "base", "The definition that `service set` has read, with its instances.")
	FIELD(json, replaces, "replaces", "The definition that a restart with a new one has read.") /* COMPAT(0.6): its netctl sends it */
	FIELD(json, earlier, "earlier", "For a command file, the --after of each service of the earlier lines; null if deleted.")
	FIELD(json, vips, "vips", "For a command file, the VIPs after the earlier lines.")
	FIELD(bool, volume_follows, "volume_follows", "An earlier line of the command file creates the volume."))
CTL_OP(service_add, "service-add", service_change, "Stores a definition, and waits for the instances.")
CTL_OP(service_rollback, "service-rollback", service_change, "Returns to the previous definition.")
CTL_OP(service_await, "service-await", service_change, "Waits for the instances of a definition that is stored already.")
CTL_OP(service_start, "service-start", service_change, "Starts a stopped service, or retries a failing one.")
CTL_OP(service_stop, "service-stop", service_change, "Stops a service.")
CTL_OP(service_restart, "service-restart", service_change, "Restarts the instances in turn.")
CTL_OP(service_del, "service-del", service_change, "Stops a service and deletes it.")
CTL_OP(service_add_check, "service-add-check", service_change, "Checks service-add, and says whether a restart would follow.")
CTL_OP(service_rollback_check, "service-rollback-check", service_change, "Does the same for service-rollback.")
CTL_OP(service_del_check, "service-del-check", service_change, "Checks service-del.")
CTL_OP(catch_up, "catch-up", empty, "Replies when this node has applied all committed changes.")

/* ---- Single instances ---- */

MESSAGE(service_reload_request, FIELD(text, app, "app", "The instance."))
CTL_OP(service_reload, "service-reload", service_reload_request, "Makes one instance reload its configuration.")
PEER_OP(service_reload, "service-reload", service_reload_request, empty, "Passes that command to the instance's node.")

MESSAGE(service_try_request,
	FIELD(name, app, "app", "The instance.")
	FIELD(text, definition, "definition", "The input of ssi-run, as JSON text. It contains secrets."))
MESSAGE(service_try_reply, FIELD(text, failure, "failure", "Why the instance could not start. It is absent if the trial has passed."))
PEER_OP(service_try, "service-try", service_try_request, service_try_reply, "Runs `ssi-run --try` on the node that would start an instance.")

MESSAGE(service_relocate_arguments,
	FIELD(text, app, "app", "The application. The result is empty unless it is an instance of a service.")
	FIELD(text, reason, "reason", "Why it cannot migrate.")
	FIELD(bool, dry_run, "dry_run", "The instance is not stopped.")
	FIELD(bool, no_trial, "no_trial", "A dry run only chooses the node."))
CTL_OP(service_relocate, "service-relocate", service_relocate_arguments,
	"Stops an instance on a drained node, after a trial has passed on another node.")

/* ---- Data ---- */

MESSAGE(courier_request, FIELD(text, name, "name", "The service."))
MESSAGE(courier_reply, FIELD(bool, carried, "carried", "The courier is running."))
CTL_OP(courier_start, "service-carry", courier_request, "Starts the courier of a service that has data directories and is not running.")
CTL_OP(courier_end, "service-carry-end", courier_request, "Stops the courier. The result is empty once the courier is gone.")
PEER_OP(courier_start, "service-carry", courier_request, courier_reply, "Passes that command to the node with the data.")
PEER_OP(courier_end, "service-carry-end", courier_request, empty, "Passes that command to the courier's node.")

MESSAGE(only_copies_arguments, FIELD(text, node, "node", "The name of the node."))
CTL_OP(only_copies, "only-copies", only_copies_arguments, "Lists the data that would stay on a node after its drain.")

/* ---- Packaged units; options/unit.h describes a description ---- */

MESSAGE(unit_request,
	FIELD(text, unit, "unit", "The unit, with or without its suffix.")
	FIELD(text, service, "service", "The name of the service.")
	FIELD(text, node, "node", "The node with the data. The default is the node of the command.")
	FIELD(bool, no_sandbox, "no_sandbox", "The service has --no-sandbox. COMPAT(0.6): its ssi-run needs this field.")
	FIELD(array, given, "given", "The directories of --data, or none with --no-data.")
	FIELD(array, kept, "kept", "The directories that an earlier command has found for this service.")
	FIELD(array, volume, "volume", "The place of --volume.")
	FIELD(bool, shares, "shares", "The service has --share, so each instance has its own files.")
	FIELD(bool, confirms, "confirms", "The service has just started with assumed directories, so a doubt is no error.")
	FIELD(bool, surveys, "surveys", "The service exists. No probe runs, and the description has current instead of unit.")
	FIELD(json, definition, "definition", "The options of the service, or for a survey its stored definition.")
	FIELD(bool, cached, "cached", "A survey may repeat an earlier description.")
	FIELD(text, since, "since", "When the instance has started. It is part of the cache's key.")
	FIELD(bool, all, "all", "Every node describes only contents and the fields after it.")
	FIELD(json, paths, "paths", "For all, that field of another node's description.")
	FIELD(json, writable, "writable", "For all, that field of another node's description.")
	FIELD(array, covered, "covered", "For all, the directories that follow the service."))
CTL_OP(unit_describe, "unit-describe", unit_request, "Returns the description of a unit from one node or from all.")
PEER_OP(unit_describe, "unit-describe", unit_request, empty, "Runs `ssi-run --describe-unit`, whose output is the reply.")

MESSAGE(unit_resume_request,
	FIELD(text, unit, "unit", "The full name of the unit.")
	FIELD(text, node, "node", "The node on which it starts.")
	FIELD(bool, only_waits, "only_waits", "The unit is not started."))
CTL_OP(unit_resume, "unit-resume", unit_resume_request, "Starts a unit again after a failed takeover.")
CTL_OP(unit_await_free, "unit-await-free", unit_resume_request, "Waits until all nodes have unblocked a unit.")
PEER_OP(unit_resume, "unit-resume", unit_resume_request, empty, "Waits until the node has unblocked the unit, and starts the unit.")
CTL_OP(unit_changed, "unit-changed", empty, "Makes netd give the proxy units their services' states again.")
PEER_OP(unit_follow, "unit-follow", empty, empty, "Replies when the node's proxy units have their services' states.")

/* ---- The shutdown of the cluster ---- */

MESSAGE(shutdown_arguments,
	FIELD(bool, poweroff, "poweroff", "The nodes are powered off afterwards.")
	FIELD(bool, cancel, "cancel", "The shutdown ends instead.")
	NUMBER(timeout_s, "timeout_s", 1, INT32_MAX, "The time after which the remaining applications are killed."))
CTL_OP(shutdown, "shutdown", shutdown_arguments, "Stops all applications in order, with an event for each.")
MESSAGE(shutdown_released_reply, FIELD(bool, released, "released", "The node knows of the shutdown, and has no volume mounted."))
PEER_OP(shutdown_released, "shutdown-released", empty, shutdown_released_reply, "Asks whether the node may be powered off.")
MESSAGE(power_off_reply, FIELD(bool, off, "off", "The node knows of the shutdown, and obeys."))
PEER_OP(power_off, "power-off", empty, power_off_reply, "Powers the node off after a second.")

#include "userland/lib/proto/messages/end.h"
#endif
