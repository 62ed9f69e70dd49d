/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that concern applications, their supervisors and their data directories; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_APPS_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_APPS_H
/* clang-format off */
#include "userland/lib/proto/options/option_limits.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/messages/begin.h"

/* ---- Starts ---- */

MESSAGE(start_arguments,
	FIELD(text, name, "name", "The application, whose supervisor already listens.")
	FIELD(text, cmd, "cmd", "The command line as one string.")
	FIELD(int, uid, "uid", "The application's user.")
	FIELD(text, origin, "origin", "The node of the user's ssi-run, if that is another node.")
	FIELD(text, home, "home", "The value of --home, or empty.")
	FIELD(text, former_home, "former_home", "The home node before a restart, or empty.")
	FIELD(text, listen, "listen", "The value of --listen.")
	FIELD(text, source, "source", "The VIP in --source.")
	FIELD(json, rules, "rules", "See lib/proto/options/app_rules.h.")
	FIELD(array, data, "data", "The data directories, which change the default of --move.")
	NUMBER(share, "share", 0, OPTS_WEIGHT_MAX + 1, "For a backend, its weight plus 1.")
	FIELD(bool, by_client, "by_client", "The option --affinity client.")
	FIELD(bool, detach, "detach", "The option --detach.")
	FIELD(bool, checked, "checked", "The application has a health check.")
	FIELD(bool, again, "again", "This is a restart after a failed health check.")
	FIELD(u64, exited_ms, "exited", "With again: the Unix time at which the previous run ended.")
	FIELD(bool, service, "service", "The application is an instance of a service.")
	FIELD(bool, courier, "carrier", "It only carries the data directories of a service."))
CTL_OP(app_start, "app-start", start_arguments,
	"From a supervisor: claims the name, and replies after the request go. Events say why the start waits.")
MESSAGE(hello_arguments,
	FIELD(text, app, "app", "The application.")
	FIELD(text, node, "node", "The node whose supervisor is meant, even if its program has exited (run/remote.h)."))
CTL_OP(app_hello, "app-hello", hello_arguments,
	"Returns a supervisor's hello; without node, only if the application's foreground supervisor was here (run/attach.h).")

/* ---- Running applications ---- */

MESSAGE(app_arguments, FIELD(text, app, "app", "The application."))
MESSAGE(apps_arguments,
	FIELD(bool, outdated, "outdated", "Waits until all nodes have listed the replaced program files.")
	FIELD(bool, waiting, "standbys", "Appends the starts that wait.")
	FIELD(bool, suspended, "suspended", "Appends the applications of dead nodes."))
CTL_OP(apps, "apps", apps_arguments, "Lists the applications.")
CTL_OP(app_absent, "app-absent", app_arguments, "Fails with the reason if the cluster knows a name that apps does not list.")
MESSAGE(waiting_starts, FIELD(array, rows, "waiting", "Rows for the command apps."))
PEER_OP(apps_waiting, "apps-waiting", empty, waiting_starts, "To any node: lists its starts that wait.")
PEER_OP(apps_outdated, "apps-outdated", empty, empty, "To any node: returns {APP: [replaced program files]}.")

MESSAGE(app_op_request,
	FIELD(text, app, "app", "The application.")
	FIELD(text, op, "op", "One of hello, signal, logs and probe. The fields of that supervisor request are added."))
PEER_OP(app_op, "app-op", app_op_request, empty, "To the application's node: returns its supervisor's hello or reply.")
MESSAGE(signal_arguments,
	FIELD(text, app, "app", "The application.")
	MAYBE_NUMBER(sig, "sig", INT64_MIN, INT64_MAX, "The signal number, which is required."))
CTL_OP(signal, "signal", signal_arguments, "Sends a signal to an application, or stores it for a suspended one.")

CTL_OP(freeze, "freeze", app_arguments, "Freezes an application.")
CTL_OP(thaw, "thaw", app_arguments, "Thaws an application.")
MESSAGE(freeze_request,
	FIELD(name, app, "app", "The application.")
	FIELD(bool, frozen, "frozen", "The wanted state."))
PEER_OP(app_freeze, "app-freeze", freeze_request, empty,
	"To the application's node: freezes or thaws it. The reply is the result that netctl prints.")

MESSAGE(weight_arguments,
	FIELD(text, app, "app", "The backend.")
	MAYBE_NUMBER(weight, "weight", INT64_MIN, INT64_MAX, "The new weight, which is required."))
CTL_OP(weight, "weight", weight_arguments, "Sets the weight of a backend.")
CTL_OP(rules, "rules", app_arguments, "Lists the placement rules of one application, or of all.")
MESSAGE(rules_arguments,
	FIELD(text, app, "app", "The application.")
	FIELD(json, rules, "rules", "The rules to change; see lib/proto/options/app_rules.h."))
CTL_OP(rules_set, "rules-set", rules_arguments, "Changes the placement rules of an application.")

/* ---- Logs ---- */

#define LOG_LINES_MAX 100000
MESSAGE(logs_arguments,
	FIELD(text, app, "app", "The application or the service.")
	MAYBE_NUMBER(lines, "lines", 0, LOG_LINES_MAX, "The greatest number of lines.")
	FIELD(json, after, "after", "For a service: a cursor; see netd/apps/commands/app_history.h.")
	FIELD(bool, stamps, "stamps", "For a service: also returns the time of each line."))
CTL_OP(logs, "logs", logs_arguments, "Returns the last output of an application or a service.")
MESSAGE(log_request,
	FIELD(text, app, "app", "The application or the service.")
	FIELD(u32, lines, "lines", "The greatest number of lines.")
	FIELD(json, after, "after", "For app-history: as in logs_arguments."))
MESSAGE(log_tail,
	FIELD(array, lines, "lines", "The last lines; absent if the node has no log.")
	FIELD(u64, time_ms, "time_ms", "The time of the last write.")
	FIELD(json, job, "job", "Only for a job: the further fields of the result of logs."))
PEER_OP(app_log, "app-log", log_request, log_tail, "To any node: reads the log that an application has left there.")
MESSAGE(history_tail,
	FIELD(array, lines, "lines", "Pairs of a time stamp and a line.")
	FIELD(u64, from, "from", "The lines before this stamp have been left out.")
	FIELD(bool, full, "full", "The node cannot store more lines."))
PEER_OP(app_history, "app-history", log_request, history_tail, "To any node: reads the stored output of a service.")

/* ---- Data directories ---- */

MESSAGE(data_arguments,
	FIELD(text, app, "app", "The application; the command data lists all.")
	FIELD(text, node, "node", "For data-revert and data-prune: selects a copy.")
	FIELD(text, dir, "dir", "For data-accept and data-forget: selects a directory.")
	FIELD(bool, dry_run, "dry_run", "For data-revert and data-prune: changes nothing.")
	FIELD(bool, sizes, "sizes", "For data: counts the bytes, if the caller is root."))
CTL_OP(data, "data", data_arguments, "Lists the copies of all data directories.")
CTL_OP(data_revert, "data-revert", data_arguments, "Makes an old copy the current one.")
CTL_OP(data_prune, "data-prune", data_arguments, "Deletes old copies.")
CTL_OP(data_accept, "data-accept", data_arguments, "Records a replaced directory as the current copy.")
CTL_OP(data_forget, "data-forget", data_arguments, "Removes the records of directories.")
CTL_OP(data_locate, "data-locate", app_arguments, "From a waiting supervisor: returns node, as in data_claim_fn.")
MESSAGE(data_survey_request,
	FIELD(array, paths, "paths", "The directories.")
	FIELD(bool, sizes, "sizes", "Also counts their bytes."))
PEER_OP(data_survey, "data-survey", data_survey_request, empty,
	"To any node: describes its copies; see data_dirs_survey_all_nodes().")

#include "userland/lib/proto/messages/end.h"
#endif
