/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that concern drains, the balancer and jobs; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_PLACEMENT_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_PLACEMENT_H
/* clang-format off */
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/messages/begin.h"

/* ---- Load and the balancer ---- */

MESSAGE(load_arguments, FIELD(bool, apps, "apps", "Lists the applications instead of the nodes."))
CTL_OP(load, "load", load_arguments, "Measures the load of all nodes.")
MESSAGE(sample_request, FIELD(u64, window_ms, "window_ms", "The greatest age of the previous sample."))
PEER_OP(load_sample, "load", sample_request, empty, "To any node: replies with a sample; see placement/load/load.h.")
MESSAGE(place_arguments,
	FIELD(name, name, "name", "The application.")
	FIELD(json, rules, "rules", "See lib/proto/options/app_rules.h."))
CTL_OP(place, "place", place_arguments, "Chooses a node for the start of an application.")
MESSAGE(balance_arguments,
	FIELD(bool, dry_run, "dry_run", "Only lists the migrations.")
	FIELD(bool, even, "even", "Evens out the load, even if no node is overloaded.")
	FIELD(losses, accept, "accept", "The kinds of losses that are allowed.")
	NUMBER(max_pause_ms, "max_pause_ms", 0, INT32_MAX, "The limit for each estimated freeze."))
CTL_OP(balance, "balance", balance_arguments, "Runs one cycle of the balancer.")
MESSAGE(balance_request,
	PART(balance_arguments, options)
	FIELD(text, actor, "actor", "For the history: the user who has given the command."))
PEER_OP(balance, "balance", balance_request, empty, "To the leader: runs the cycle. The reply is the result that netctl prints.")

/* ---- Drains ---- */

MESSAGE(drained_node, FIELD(text, node, "node", "The node. The default is this node."))
MESSAGE(drain_arguments,
	PART(drained_node, of)
	FIELD(bool, until_boot, "until_boot", "The node accepts applications again after its next boot.")
	FIELD(bool, rolling, "rolling", "A rolling operation has asked, not an administrator.")
	NUMBER(max_pause_ms, "max_pause_ms", 0, INT32_MAX, "The limit for each estimated freeze.")
	FIELD(losses, accept, "accept", "The kinds of losses that are allowed.")
	MAYBE_NUMBER(timeout_s, "drain_timeout_s", 0, INT64_MAX / 1000, "How long to wait for the clients of backends."))
CTL_OP(drain, "drain", drain_arguments, "Migrates all applications away, and sends an event for each.")
CTL_OP(drain_check, "drain-check", drain_arguments, "The dry run of drain.")
MESSAGE(needs_arguments,
	PART(drained_node, of)
	FIELD(json, leaving, "leaving", "For a dry run: the target of each application that would leave."))
CTL_OP(drain_needs, "drain-needs", needs_arguments, "Lists the connections that need the node; see placement/drain/needs.h.")
MESSAGE(native_list, FIELD(array, connections, "connections", "See placement/drain/native.h."))
PEER_OP(native_connections, "native-connections", empty, native_list, "To any node: lists the connections within it.")
MESSAGE(connection_count, MAYBE_NUMBER(connections, "connections", INT32_MIN, INT32_MAX, "The count, or a negative errno."))
PEER_OP(drain_count, "drain-count", app_request, connection_count, "To the drained node: counts the connections of a backend.")
PEER_OP(drain_handover, "drain-handover", empty, empty, "To the drained node: sends handover to its foreground supervisors.")
MESSAGE(resume_arguments,
	PART(drained_node, of)
	FIELD(bool, rolling, "rolling", "Keeps a drain that an administrator has asked for."))
CTL_OP(resume, "resume", resume_arguments, "Lets a drained node accept applications again.")
MESSAGE(return_arguments,
	PART(drained_node, of)
	FIELD(losses, accept, "accept", "The kinds of losses that are allowed.")
	NUMBER(max_pause_ms, "max_pause_ms", 1, INT32_MAX, "The limit for each estimated freeze."))
CTL_OP(return_apps, "return", return_arguments, "Migrates the applications of the last drain back.")
MESSAGE(return_at_boot_arguments,
	PART(drained_node, of)
	FIELD(bool, enable, "enable", "Without it, the command cancels the return."))
CTL_OP(return_at_boot, "return-at-boot", return_at_boot_arguments, "Makes the node begin the return after its next boot.")
CTL_OP(return_forget, "return-forget", drained_node, "Forgets the applications of the last drain, unless a return is scheduled.")

/* ---- Jobs, and starts on other nodes ---- */

MESSAGE(job_submit_arguments,
	FIELD(text, name, "name", "The job.")
	FIELD(text, cmd, "cmd", "Its command, for listings.")
	NUMBER(uid, "uid", INT32_MIN, UINT32_MAX, "Its user.")
	FIELD(text, node, "node", "The node that must run it, or empty.")
	FIELD(json, rules, "rules", "See lib/proto/options/app_rules.h.")
	FIELD(bool, data, "data", "It has data directories, so the default for node is this node.")
	FIELD(bool, again, "again", "It was submitted before, and keeps its place."))
CTL_OP(job_submit, "job-submit", job_submit_arguments, "From ssi-run: queues a job, and returns its ticket.")
MESSAGE(jobs_arguments, FIELD(text, job, "job", "Lists only this job."))
CTL_OP(jobs, "jobs", jobs_arguments, "Lists the jobs.")
MESSAGE(start_on_arguments, FIELD(text, node, "node", "The node that will run the application."))
CTL_OP(start_on, "start-on", start_on_arguments, "Returns a stream to a new ssi-run on another node; see run/remote.h.")
MESSAGE(start_hello, FIELD(text, actor, "actor", "For the history: the user who has given the command."))
PEER_OP(remote_start, "start", start_hello, empty, "The stream of start-on.")

#include "userland/lib/proto/messages/end.h"
#endif
