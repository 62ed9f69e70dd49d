/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that concern migrations, checkpoints and shadows; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_MIGRATION_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_MIGRATION_H
/* clang-format off */
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/messages/begin.h"

#define MOVE_BANDWIDTH_MIN 100000 /* bytes per second; a slower stream would look stalled */

MESSAGE(migrate_arguments, /* the first of app, port and pid that is present selects the application */
	FIELD(text, app, "app", "The application.")
	NUMBER(port, "port", 1, 65535, "A port that only this application serves.")
	FIELD(text, vip, "vip", "With port: the VIP. The default is any VIP.")
	FIELD(text, proto, "proto", "With port: tcp, which is the default, or udp.")
	NUMBER(pid, "pid", 1, INT32_MAX, "The PID of its first process, or of a listener.")
	FIELD(text, pid_node, "pid_node", "With pid: the node of that process. The default is this node.")
	FIELD(text, node, "node", "The target node, or auto.")
	FIELD(bool, dry_run, "dry_run", "Only reports the blockers and the estimate.")
	NUMBER(max_pause_ms, "max_pause_ms", 1, INT32_MAX, "The limit for the estimated freeze.")
	NUMBER(bandwidth, "bandwidth", MOVE_BANDWIDTH_MIN, INT64_MAX, "The limit for pre-copy in bytes per second.")
	FIELD(losses, accept, "accept", "The kinds of losses that are allowed.")
	FIELD(text, cause, "cause", "For the history: the reason."))
CTL_OP(migrate, "migrate", migrate_arguments, "Migrates an application, and sends an event for each step.")
MESSAGE(cancel_arguments, FIELD(text, app, "app", "The application."))
CTL_OP(cancel, "cancel", cancel_arguments, "Aborts a migration before its switchover.")
CTL_OP(moves, "moves", empty, "Lists the migrations in progress.")

MESSAGE(checkpoint_arguments, /* the handler checks the numbers, in order to name netctl's options */
	FIELD(text, app, "app", "The application.")
	FIELD(text, dir, "dir", "The absolute path of the checkpoint directory.")
	FIELD(bool, leave, "leave_running", "Leaves the application running.")
	FIELD(losses, accept, "accept", "The kinds of losses that are allowed.")
	MAYBE_NUMBER(keep_s, "keep_s", INT64_MIN, INT64_MAX, "The seconds for which the connections are kept.")
	MAYBE_NUMBER(versions, "versions", INT64_MIN, INT64_MAX, "The versions to keep. The default is all."))
CTL_OP(checkpoint, "checkpoint", checkpoint_arguments, "Writes a checkpoint.")
MESSAGE(restore_arguments,
	FIELD(text, dir, "dir", "The absolute path of a version, or of a directory of versions.")
	FIELD(losses, accept, "accept", "The kinds of losses that are allowed.")
	FIELD(text, node, "node", "The node that restores it. The default is this node."))
CTL_OP(restore, "restart", restore_arguments, "Restores a checkpoint.")
CTL_OP(service_restore, "service-restore", restore_arguments, "Restores a checkpoint as the instance of its service.")

#include "userland/lib/proto/messages/end.h"
#endif
