/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The requests to the supervisor, and the messages of migrations and checkpoints; begin.h describes the macros.
 * run/request_rules.h defines the permitted states and the effects. The handler of a request is op_<IDENTIFIER>().
 */
/* clang-format off */
#include "userland/lib/proto/messages/begin.h"

MESSAGE(empty, )
MESSAGE(error_reply, /* can replace any reply; error_new() builds it */
	FIELD(prose, text, "error", "The object and the cause. A successful reply lacks this field.")
	FIELD(prose, remedy, "remedy", "What the user can do; it may be empty.")
	FIELD(int, code, "code", "The code of the kind.")
	FIELD(kind, kind, "kind", "If it is absent, it is derived from the code."))

/* ---- The supervisor's hello; supervisor.h has the fields that describe the application ---- */

MESSAGE(supervisor_features,
	FIELD(int, options, "options_release", "Its option_table_release(). It is absent before release 0.6.")
	FIELD(int, workers, "workers", "Its WORKERS_FORMAT."))
MESSAGE(supervisor_hello,
	FIELD(text, name, "name", "The name of the socket.")
	FIELD(text, state, "state", "See SUPERVISOR_STATES.")
	FIELD(int, pid, "pid", "The host PID of the root process, or 0.")
	FIELD(int, main_pid, "main", "The host PID of the program, or 0.")
	FIELD(text, cgroup, "cgroup", "The path relative to the cgroup2 mount.")
	FIELD(u64, cgroup_id, "cgroup_id", "The ID of that cgroup.")
	FIELD(text, origin, "origin", "The node on which ssi-run started the application.")
	FIELD(text, home, "home", "The home node.")
	FIELD(u64, submission, "submission", "Identifies a start from another node; see run/remote.h.")
	FIELD(u64, since_ms, "since", "The start time in Unix milliseconds.")
	FIELD(json, health, "health", "The health check and its state; see supervisor.h.")
	FIELD(bool, starting, "starting", "The program is not ready, or --post runs. See the event stage.")
	FIELD(bool, undecided, "undecided", "It was killed in a freeze, and awaits thaw or discard.")
	FIELD(json, shadow, "shadow", "A shadow_status, if the supervisor sends, wants or keeps a shadow.")
	PART(supervisor_features, can))

/* ---- Requests that start and control the application ---- */

MESSAGE(namespaces_reply,
	FIELD(text, cgroup, "cgroup", "As in the hello.")
	FIELD(u64, cgroup_id, "cgroup_id", "As in the hello.")
	FIELD(bool, takes_data_node, "takes_data_node", "COMPAT(0.6): its netd expects true."))
MESSAGE(namespaces_request,
	FIELD(bool, checks_command, "checks_command", "Fail now if the command cannot be executed."))
SUPERVISOR_OP(prepare, "prepare", namespaces_request, namespaces_reply,
	NEEDS_ANY, 0,
	"Creates the namespaces and the cgroup before the start.")
MESSAGE(go_request,
	FIELD(text, node, "node", "The name of this node.")
	FIELD(text, home, "home", "The home node, if that is another node.")
	FIELD(text, data_node, "data_node", "Replaces that of the hello.")
	FIELD(maybe, home_up, "home_up", "Whether ssi-streams can reach the home node.")
	FIELD(bool, streams, "streams", "The user has named the home, which overrides the mode stay.")
	FIELD(bool, local_tcp, "local_tcp", "The default of --local-tcp.")
	FIELD(bool, ports_full, "ports_full", "No further port can be load-balanced."))
MESSAGE(go_reply,
	FIELD(int, pid, "pid", "As in the hello.")
	FIELD(int, main_pid, "main", "As in the hello.")
	FIELD(text, cgroup, "cgroup", "As in the hello.")
	FIELD(u64, cgroup_id, "cgroup_id", "As in the hello.")
	FIELD(text, home, "home", "As in the hello.")
	FIELD(text, origin, "origin", "As in the hello.")
	FIELD(json, flags, "flags", "As in the hello."))
SUPERVISOR_OP(go, "go", go_request, go_reply,
	NEEDS_STARTING, 0,
	"Starts the application, whose name this node now owns. The reply to a repetition has only pid.")
MESSAGE(admit_request,
	FIELD(text, node, "node", "The node that runs the job.")
	FIELD(u64, ticket, "ticket", "Must be above that of the last admit or job-submit."))
SUPERVISOR_OP(admit, "admit", admit_request, empty,
	NEEDS_ANY, 0,
	"Starts a job if it is queued.")

MESSAGE(text_request, FIELD(prose, text, "text", "One line for the user."))
SUPERVISOR_OP(say, "say", text_request, empty,
	NEEDS_ANY, 0,
	"Shows the text on stderr of a foreground supervisor, and otherwise in the log.")
SUPERVISOR_OP(refuse_app, "refuse", text_request, empty,
	NEEDS_ANY, 0,
	"Shows the text as an error and terminates a running application. The supervisor exits with 125.")
SUPERVISOR_OP(stop, "stop", empty, empty,
	NEEDS_LIVE, OP_PAUSES_CHECKS,
	"Terminates the application, and kills it if it does not exit in time. Repetitions have no effect.")
MESSAGE(signal_request, FIELD(u64, sig, "sig", "The signal number."))
MESSAGE(signal_reply,
	FIELD(text, app, "app", "The application.")
	FIELD(int, sig, "signal", "The signal number.")
	FIELD(maybe, cancelled, "cancelled", "The signal has ended a job before its start."))
SUPERVISOR_OP(signal, "signal", signal_request, signal_reply,
	NEEDS_ANY, 0,
	"Sends a signal to a running or paused application, or to a job that has not started.")
SUPERVISOR_OP(reload, "reload", empty, empty,
	NEEDS_ANY, 0,
	"Runs the commands of --reload and sends the reload signal. Replies when they have finished.")
SUPERVISOR_OP(pause, "pause", empty, empty,
	NEEDS_PAUSABLE, OP_NEEDS_PROGRAM | OP_PAUSES_CHECKS,
	"Freezes all processes or none, and keeps their connections open.")
SUPERVISOR_OP(unpause, "unpause", empty, empty,
	NEEDS_UNPAUSABLE, 0,
	"Resumes a paused application.")
MESSAGE(session_request,
	FIELD(json, cmd, "cmd", "The command; the default is a shell.")
	FIELD(text, term, "term", "The value of TERM, if the session has a terminal.")
	FIELD(int, rows, "rows", "The height of the terminal.")
	FIELD(int, columns, "columns", "The width of the terminal."))
SUPERVISOR_OP(enter, "enter", session_request, empty,
	NEEDS_ENTERABLE, 0,
	"With an fd: Starts a session; see enter.h.")

MESSAGE(weight_value, FIELD(int, weight, "weight", "As in the hello."))
SUPERVISOR_OP(weight, "weight", weight_value, weight_value,
	NEEDS_ANY, 0,
	"Sets the weight with which the backend is restarted.")
MESSAGE(rules_value, FIELD(json, rules, "rules", "See lib/proto/options/app_rules.h."))
SUPERVISOR_OP(rules, "rules", rules_value, rules_value,
	NEEDS_ANY, 0,
	"Replaces the placement rules, which the hello also has.")
MESSAGE(usage_reply, FIELD(int, used_percent, "used_percent", "It is 0 if the usage is unknown."))
SUPERVISOR_OP(volume, "volume", empty, usage_reply,
	NEEDS_ANY, 0,
	"Measures the volume, and terminates the application if the volume is no longer mounted.")
MESSAGE(passed_request, FIELD(u64, within_ms, "within_ms", "The greatest age of the check's start."))
MESSAGE(passed_reply, FIELD(bool, passed, "passed", "Such a health check has passed."))
SUPERVISOR_OP(probe_health, "probe", passed_request, passed_reply,
	NEEDS_ANY, 0,
	"Starts a health check unless a recent one has passed.")
MESSAGE(logs_request, FIELD(u64, lines, "lines", "The greatest number of lines; 1000 if it is absent."))
MESSAGE(logs_reply,
	FIELD(json, lines, "lines", "An array of strings.")
	FIELD(text, file, "file", "Only for a job: the path of its log.")
	NUMBER(bytes, "bytes", 0, INT64_MAX, "The size of that file."))
SUPERVISOR_OP(logs, "logs", logs_request, logs_reply,
	NEEDS_ANY, 0,
	"Returns the last output of a detached application.")

/* ---- New options for a running instance of a service ---- */

MESSAGE(update_request,
	FIELD(json, options, "options", "The result of update_describe() for the new definition.")
	FIELD(bool, has_turn, "has_turn", "The health check and the limits may change too."))
MESSAGE(update_reply,
	FIELD(bool, needs_turn, "needs_turn", "Nothing has changed, because has_turn is required.")
	FIELD(json, updated, "updated", "The new generation, settings and health of the hello, or none to ask again."))
SUPERVISOR_OP(update, "update", update_request, update_reply,
	NEEDS_ANY, 0,
	"Applies all options or none. A new health check must pass first. See run/update.c.")

/* ---- The plan: netd decides it, and the supervisor and its workers receive it as a whole ---- */

MESSAGE(migration_plan,
	FIELD(text, dir, "dir", "The image directory, which is the same in all requests.")
	FIELD(text, criu, "criu", "The CRIU executable.")
	FIELD(u32, rounds, "rounds", "The pre-copy iterations that the directory already has.")
	FIELD(bool, conns_apart, "conns", "ssi_core migrates the TCP connections instead of CRIU.")
	FIELD(bool, without_init, "alone", "The images omit ssi-init, because the target starts its own.")
	FIELD(bool, shadow, "shadow", "A round of a shadow, or its restore. Connections to others come back closed.")
	FIELD(array, temporary, "temporary", "The data stream also has temporary files, for these staging directories.")
	/* The remaining fields are set only on the source. */
	FIELD(bool, overcommits, "overcommits", "With shadow: as in shadow_offer.")
	FIELD(text, to, "to", "The target node.")
	FIELD(bool, checkpoint, "save", "A checkpoint: the freeze ends if the requester disconnects.")
	FIELD(bool, closed, "close", "The checkpoint omits the TCP connections.")
	FIELD(bool, fastpath, "fastpath", "Every possible target can restore the images of the fast path.")
	FIELD(bool, queues, "queues", "Connections that wait for accept() can be migrated.")
	FIELD(bool, awaits, "able", "The target restores thread priorities and has a fresh IPC namespace.")
	FIELD(bool, streams, "streams", "ssi-streams may split connections to local programs.")
	FIELD(bool, pending, "pending", "Unaccepted localhost connections can be split too.")
	FIELD(bool, fast_relayed, "fast_relayed", "Split connections may take the fast path.")
	FIELD(bool, memory_stream, "memory_stream", "The tracker copies the large mappings.")
	FIELD(bool, data_stream, "data_stream", "A stream copies the data directories, not the images.")
	FIELD(bool, verify, "verify", "The target compares both streams with the frozen source.")
	FIELD(bool, workers, "workers", "The tracker also takes worker processes from CRIU.")
	FIELD(bool, same_kernel, "same_kernel", "With workers: both nodes run the same kernel build.")
	FIELD(json, external, "external", "CRIU's keys for the program files that were unlinked."))
MESSAGE(plan_request, PART(migration_plan, plan))
MESSAGE(restore_hints,
	FIELD(json, pipes, "pipes", "As in ready_reply. With it, CRIU starts before the images arrive.")
	FIELD(json, sockets, "sockets", "The sockets to create for the fast path, as [IPv4, IPv6].")
	FIELD(json, executed, "executed", "The files to load into the page cache.")
	FIELD(int, free_pids, "free_pids", "Starts a range of PIDs that the application does not use.")
	FIELD(bool, forks_workers, "forks_workers", "The restore will fork worker processes."))
MESSAGE(bytes_reply, FIELD(u64, bytes, "bytes", "The size of the images."))

/* ---- Requests to the supervisor of the source ---- */

MESSAGE(check_request,
	FIELD(bool, notes, "notes", "Also lists the losses and costs.")
	FIELD(maybe, streams, "streams", "As in the plan. It is absent for a checkpoint, and only then.")
	FIELD(text, target, "target", "The name of the target node.")
	FIELD(bool, shadow, "shadow", "Finds the blockers of a shadow instead.")
	FIELD(bool, workers, "workers", "Looks for worker processes."))
MESSAGE(footprint, /* the bytes that a restore needs; a migration keeps its images in a tmpfs */
	FIELD(u64, resident, "resident", "The restored application. A page that stays shared counts once.")
	FIELD(u64, dumped, "dumped", "The pages in the images if CRIU copies all memory.")
	FIELD(u64, untracked, "untracked", "The pages in the images if the target takes the memory stream.")
	FIELD(u64, deleted, "deleted", "The deleted files in the images.")
	FIELD(u64, tmpfs_data, "tmpfs_data", "As in prepare_reply, once that is known."))
MESSAGE(check_reply,
	FIELD(json, refusals, "refusals", "The blockers; see blocker_new().")
	FIELD(json, parted, "parted", "Likewise, what would block the migration without streams.")
	FIELD(json, notes, "notes", "Likewise, the losses and costs.")
	FIELD(json, files, "files", "What the target must have; see ckpt_list_target_requirements().")
	FIELD(json, cpu, "cpu", "The CPU features that the application may use.")
	FIELD(json, placement, "placement", "The CPUs, NUMA nodes and peer credentials that it uses.")
	FIELD(json, size, "size", "The counts from which the freeze is estimated.")
	FIELD(json, executed, "executed", "For the restore hints.")
	FIELD(json, fast_sockets, "fast_sockets", "For the restore hints.")
	FIELD(int, free_pids, "free_pids", "For the restore hints.")
	FIELD(bool, fastpath, "fastpath", "The fast path pays.")
	FIELD(int, conns, "conns", "The format in which ssi_core can export the connections, or 0.")
	FIELD(prose, conns_why, "conns_why", "The reason if it cannot.")
	FIELD(u32, notices, "notices", "The processes that have subscribed to notices (notice.h).")
	FIELD(bool, tracks, "tracks", "CRIU can track dirty pages, so its pre-dumps are possible.")
	FIELD(u64, memory, "memory", "Bytes of memory; for a migration, with unmapped shared memory.")
	FIELD(json, footprint, "footprint", "A footprint, which is also kept in the manifest of a checkpoint.")
	FIELD(json, memory_stream, "memory_stream", "A memory_offer, if the memory stream pays.")
	FIELD(u64, frozen_memory, "frozen_memory", "Otherwise, the bytes that pre-dumps leave to the freeze.")
	FIELD(json, workers, "workers", "The processes that are expected to be workers, and the format.")
	FIELD(json, redundant, "redundant", "PIDs of workers that use only files which other processes use too.")
	FIELD(bool, workers_pay, "workers_pay", "The tracker should take the workers."))
SUPERVISOR_OP(check, "check", check_request, check_reply,
	NEEDS_RUNNING_HERE, OP_NEEDS_PROGRAM | OP_AVOIDS_ROUND | OP_INSPECTS,
	"Finds the blockers, and the requirements on the target.")

MESSAGE(notice_request,
	FIELD(text, what, "what", "Either moving or saving.")
	FIELD(text, node, "node", "The target node.")
	FIELD(u32, limit_ms, "limit_ms", "The longest wait for processes that have asked for time."))
MESSAGE(notice_reply,
	FIELD(u32, told, "told", "The processes that were notified.")
	FIELD(u32, ready, "ready", "The processes that have answered.")
	FIELD(u64, ms, "ms", "The time that they took."))
SUPERVISOR_OP(notice, "notice", notice_request, notice_reply,
	NEEDS_NOTICE, OP_TAKES_TRACKING | OP_PAUSES_CHECKS,
	"Notifies the subscribed processes. A thaw or a failed dump withdraws the notice.")

MESSAGE(round_request,
	PART(migration_plan, plan)
	FIELD(bool, memory, "memory", "CRIU pre-dumps the memory.")
	FIELD(bool, keep, "keep", "For a checkpoint: there is no fd, and the images stay.")
	FIELD(u32, limit_ms, "limit_ms", "How long CRIU may hold the application without progress."))
SUPERVISOR_OP(round, "round", round_request, bytes_reply,
	NEEDS_SOURCE, OP_FREEZES | OP_TAKES_TRACKING | OP_PAUSES_CHECKS,
	"With an fd: Sends the changes since the last iteration. Pre-copy ends with dump, with thaw, or "
	"after 11 minutes without a request.")

SUPERVISOR_OP(memory_track, "memory-track", plan_request, empty,
	NEEDS_SOURCE, OP_NEEDS_PROGRAM | OP_TAKES_TRACKING | OP_PAUSES_CHECKS,
	"With an fd: Starts the tracker, which writes the memory stream. It ends with the migration, or when "
	"the requester disconnects before the freeze.")
MESSAGE(memory_round_reply,
	FIELD(u64, bytes, "bytes", "The bytes that were sent.")
	FIELD(u64, left, "left", "The bytes that have changed meanwhile.")
	FIELD(u64, untracked, "untracked", "The memory that is left to CRIU.")
	FIELD(bool, comparison_due, "comparison_due", "Another round would save the freeze a long comparison.")
	FIELD(u32, lanes, "lanes", "The lanes in use, or 0 for the relay.")
	FIELD(u64, ms, "ms", "The duration."))
SUPERVISOR_OP(memory_round, "memory-round", empty, memory_round_reply,
	NEEDS_ANY, OP_PAUSES_CHECKS,
	"Sends the changed pages, and may overlap with round. After ready, the tracker needs no requests.")

SUPERVISOR_OP(data_send, "data-send", plan_request, empty,
	NEEDS_DATA_SOURCE, OP_TAKES_TRACKING | OP_PAUSES_CHECKS,
	"With an fd: Starts to track the data directories. The request send waits for the end of this stream.")
MESSAGE(data_round_request, FIELD(bool, follow, "follow", "Keeps sending the changes until the freeze."))
MESSAGE(data_round_reply,
	FIELD(u64, bytes, "bytes", "The bytes that were sent since the last reply.")
	FIELD(u64, left, "left", "The bytes that the freeze would send.")
	FIELD(u64, compared, "compared", "The bytes that the freeze would compare.")
	FIELD(u64, walked, "walked", "The entries that the freeze would examine."))
SUPERVISOR_OP(data_round, "data-round", data_round_request, data_round_reply,
	NEEDS_ANY, OP_PAUSES_CHECKS,
	"Sends the changes of the data directories, and may overlap with other requests.")

MESSAGE(throttle_request, FIELD(u32, percent, "percent", "A share of the CPU time that was used before."))
SUPERVISOR_OP(throttle, "throttle", throttle_request, empty,
	NEEDS_THROTTLE, OP_PAUSES_CHECKS,
	"Slows the application until the migration ends or this connection closes.")

MESSAGE(ready_reply,
	FIELD(json, pipes, "pipes", "The inodes of the three stdio pipes.")
	FIELD(json, notes, "notes", "As in check_reply, from a new scan.")
	FIELD(bool, without_init, "alone", "ssi-init can be omitted. This corrects the plan."))
MESSAGE(memory_offer,
	PART(ready_reply, ready)
	FIELD(u64, untracked, "untracked", "The memory that would be left to CRIU."))
SUPERVISOR_OP(ready, "ready", plan_request, ready_reply,
	NEEDS_SOURCE, OP_FREEZES | OP_TAKES_TRACKING | OP_ENDS_SESSIONS | OP_PAUSES_CHECKS,
	"Starts CRIU, so that a dump can freeze at once. This lasts until dump or thaw, or for 30 s.")
SUPERVISOR_OP(sockets_send, "sockets-send", empty, bytes_reply,
	NEEDS_SOURCE, OP_PAUSES_CHECKS,
	"With an fd: After ready, pre-copies the connections. A broken stream only ends the pre-copy.")
SUPERVISOR_OP(still, "still", empty, empty,
	NEEDS_SOURCE, OP_FREEZES | OP_TAKES_TRACKING | OP_ENDS_SESSIONS | OP_PAUSES_CHECKS,
	"After ready, freezes the cgroup until the dump has begun, or until thaw.")

MESSAGE(dump_reply,
	FIELD(u64, frozen_at_ms, "frozen_at_ms", "The start of the freeze in Unix milliseconds.")
	FIELD(u64, bytes, "bytes", "The bytes to be sent in the freeze.")
	FIELD(int, sockets, "sockets", "The connections in the images.")
	FIELD(int, fast_sockets, "fast_sockets", "The connections that take the fast path.")
	FIELD(json, notes, "notes", "As in ready_reply, with those that were found in the freeze.")
	FIELD(json, workers, "workers", "The processes that were taken as workers."))
MESSAGE(dump_memory, /* is added to dump_reply only with the memory stream */
	FIELD(u64, bytes, "memory_stream_bytes", "The total of the stream.")
	FIELD(u64, followed, "followed_bytes", "The part between the last memory-round and the freeze.")
	FIELD(u64, compared, "compared_bytes", "The bytes that the tracker has read in the freeze."))
SUPERVISOR_OP(dump, "dump", plan_request, dump_reply,
	NEEDS_SOURCE, OP_FREEZES | OP_TAKES_TRACKING | OP_ENDS_SESSIONS | OP_PAUSES_CHECKS,
	"With an optional fd: Writes the images, and leaves the application frozen. All but the end of the "
	"transfer is sent as soon as it is available.")
SUPERVISOR_OP(send, "send", plan_request, bytes_reply,
	NEEDS_DUMPED, OP_PAUSES_CHECKS,
	"With an optional fd: Sends the images, or completes the stream of dump. Replies when all have arrived.")

MESSAGE(thaw_request, FIELD(bool, keep, "keep", "Keeps the images for seal."))
SUPERVISOR_OP(thaw, "thaw", thaw_request, empty,
	NEEDS_ANY, OP_ABORTS | OP_PAUSES_CHECKS,
	"Resumes the application after a checkpoint, or after an abort has been committed.")

/* ---- Requests to the supervisor of the target. It is waiting, or moved if the application returns. ---- */

MESSAGE(recv_request,
	PART(migration_plan, plan)
	PART(restore_hints, hints)
	FIELD(bool, more, "more", "The transfer is a pre-copy iteration, not the final images.")
	FIELD(json, program, "program", "The program files that have another path here, as {name: path}."))
SUPERVISOR_OP(recv, "recv", recv_request, bytes_reply,
	NEEDS_TARGET, 0,
	"With an fd: Receives images.")
SUPERVISOR_OP(memory_recv, "memory-recv", recv_request, empty,
	NEEDS_TARGET, 0,
	"With an fd: Starts CRIU, which reads the memory stream and reports failures through it. The final recv "
	"must repeat the plan.")
MESSAGE(sockets_reply, FIELD(u64, cgroup_id, "cgroup_id", "The cgroup of the pre-copied sockets."))
SUPERVISOR_OP(sockets_recv, "sockets-recv", empty, sockets_reply,
	NEEDS_ANY, 0,
	"With an fd: Starts to create the pre-copied connections, if CRIU is waiting for the images.")
SUPERVISOR_OP(data_recv, "data-recv", plan_request, empty,
	NEEDS_DATA_TARGET, 0,
	"With an fd: Starts to receive the data directories into their staging copies.")

MESSAGE(restore_request,
	PART(migration_plan, plan)
	FIELD(bool, reconnect, "connect", "Also restores the connections of a checkpoint.")
	FIELD(text, node, "node", "The name of this node.")
	FIELD(bool, streams_expected, "streams_expected", "netd starts ssi-streams unless this node is the home.")
	FIELD(bool, data_recorded, "data_recorded", "After the reply, only netd may roll back the data."))
MESSAGE(restore_reply,
	FIELD(u32, precopied, "precopied_sockets", "The pre-copied connections that had not changed.")
	FIELD(json, data_identities, "data_identities", "{DIR: data_place_identity()}; only in the reply to restore.")
	FIELD(int, pid, "pid", "As in the hello.")
	FIELD(int, main_pid, "main", "As in the hello.")
	FIELD(text, cgroup, "cgroup", "As in the hello.")
	FIELD(u64, cgroup_id, "cgroup_id", "As in the hello.")
	FIELD(text, home, "home", "As in the hello; only in the reply to resume."))
SUPERVISOR_OP(restore, "restore", restore_request, restore_reply,
	NEEDS_RECEIVED, OP_ENDS_SHADOW,
	"Restores the processes, and leaves them stopped.")

MESSAGE(resume_request,
	FIELD(text, node, "node", "The name of this node, which is reported to the processes.")
	FIELD(text, token, "permit", "A file to unlink first. If it is gone, the processes never run."))
SUPERVISOR_OP(resume, "resume", resume_request, restore_reply,
	NEEDS_RESTORED, 0,
	"Resumes the application, and replies once it runs.")

/* ---- Requests after a migration ---- */

MESSAGE(discard_request,
	FIELD(text, node, "node", "The node that runs it now. The data directories become symlinks to it.")
	FIELD(prose, why, "why", "Is shown to the user of an application that was running."))
SUPERVISOR_OP(discard, "discard", discard_request, empty,
	NEEDS_ANY, OP_ENDS_SHADOW | OP_PAUSES_CHECKS,
	"Kills the local copy without letting it send a packet, and removes the images. A foreground "
	"supervisor stays, in the state moved. Any other exits after the reply.")
SUPERVISOR_OP(stdio, "stdio", empty, empty,
	NEEDS_ANY, 0,
	"With an optional fd: Relays fds 0 to 2 over this stream from now on, or else writes the output to the log.")
MESSAGE(moved_request, FIELD(text, node, "node", "The application's node; absent if it has exited."))
SUPERVISOR_OP(moved, "moved", moved_request, empty,
	NEEDS_MOVED, 0,
	"With an fd: The foreground supervisor relays its own stdio over the stream.")
MESSAGE(handover_request,
	FIELD(text, node, "node", "The application's node. This one is drained, so SIGTERM is not forwarded.")
	FIELD(bool, left, "left", "Likewise, because this node has left the cluster.")
	FIELD(prose, text, "text", "A checkpoint has stopped it. The supervisor exits with 0, for a job 125."))
SUPERVISOR_OP(handover, "handover", handover_request, empty,
	NEEDS_MOVED, 0,
	"Releases the foreground supervisor. After a drain, it keeps relaying.")
SUPERVISOR_OP(undrain, "undrain", empty, empty,
	NEEDS_ANY, 0,
	"The supervisor forwards SIGTERM again.")
MESSAGE(lost_request, FIELD(prose, text, "text", "The reason, which is shown to the user."))
SUPERVISOR_OP(lost, "lost", lost_request, empty,
	NEEDS_MOVED, 0,
	"The application was lost. Exits with 125.")

/* ---- Requests for checkpoints ---- */

MESSAGE(dir_request, FIELD(text, dir, "dir", "The absolute path of the checkpoint directory."))
MESSAGE(place_reply, FIELD(u32, number, "number", "The next version."))
SUPERVISOR_OP(place, "place", dir_request, place_reply,
	NEEDS_RUNNING_HERE, 0,
	"Checks that the directory can hold a checkpoint.")

MESSAGE(share_reply,
	FIELD(u32, rounds, "rounds", "The pre-copy iterations that are reused.")
	FIELD(u32, since, "since", "The version that they come from, or 0.")
	FIELD(bool, links, "links", "The directory supports iterations."))
SUPERVISOR_OP(share, "share", plan_request, share_reply,
	NEEDS_SOURCE, OP_TAKES_TRACKING | OP_PAUSES_CHECKS,
	"Creates the image directory with the images that it has in common with the previous version.")

MESSAGE(seal_request,
	FIELD(text, to, "to", "The path of the version. If it is taken, the next free one is used.")
	FIELD(json, about, "about", "The fields of the manifest.")
	FIELD(u32, versions, "versions", "The versions to keep, or 0 for all."))
MESSAGE(seal_reply,
	FIELD(u64, bytes, "bytes", "The size of the version.")
	FIELD(u32, number, "number", "Its number.")
	FIELD(u32, crc, "crc", "The CRC of its manifest."))
SUPERVISOR_OP(seal, "seal", seal_request, seal_reply,
	NEEDS_DUMPED_OR_THAWED, OP_PAUSES_CHECKS,
	"Turns the complete images into a checkpoint.")

MESSAGE(load_request,
	PART(migration_plan, plan)
	FIELD(text, from, "from", "The path of the version.")
	FIELD(json, program, "program", "As for recv."))
MESSAGE(load_reply,
	FIELD(u64, bytes, "bytes", "The size of the images.")
	FIELD(u32, rounds, "rounds", "Their pre-copy iterations."))
SUPERVISOR_OP(load, "load", load_request, load_reply,
	NEEDS_WAITING, 0,
	"Copies a checkpoint to the image directory, for restore.")

/* ---- Shadows; see docs/internals/shadows.md ---- */

MESSAGE(shadow_status,
	FIELD(u64, id, "shadow_id", "The shadow that is sent or kept, or 0.")
	FIELD(bool, keeps, "keeps", "This supervisor keeps the shadow, and does not run the application.")
	FIELD(bool, usable, "usable", "That shadow has a complete round.")
	FIELD(u64, frozen_boot_ms, "frozen_boot_ms", "The freeze of that round, on this node's CLOCK_BOOTTIME.")
	FIELD(prose, problem, "problem", "Why the last round was skipped or, with keeps, why the shadow is lost.")
	/* The remaining fields are set only on the primary node. */
	FIELD(u64, wanted_ms, "wanted_ms", "The value of --shadow, or 0.")
	FIELD(u64, max_age_ms, "max_age_ms", "The value of --shadow-max-age, or 0.")
	FIELD(u64, interval_ms, "interval_ms", "The actual interval, which long freezes extend.")
	FIELD(bool, needs_stream, "needs_stream", "netd must check the shadow's node again, and repeat shadow-send.")
	FIELD(u64, unchecked, "unchecked", "The number of a round that awaits shadow-approve, or 0.")
	FIELD(json, notes, "notes", "What the last confirmed round does not restore; as in check_reply.")
	FIELD(u64, rounds, "rounds", "The confirmed rounds.")
	FIELD(u64, skipped, "skipped", "The skipped rounds.")
	FIELD(u64, freeze_us, "freeze_us", "The duration of the last freeze.")
	FIELD(u64, bytes, "bytes", "The size of the last round.")
	FIELD(u64, changing, "changing", "The field left of the last memory-round.")
	FIELD(u64, memory, "memory", "The application's memory at the last round."))
SUPERVISOR_EVENT(shadow, "shadow", shadow_status, "The field shadow of the hello has changed.")
MESSAGE(shadow_request,
	FIELD(u64, id, "shadow_id", "The ID in the table shadows.")
	PART(migration_plan, plan)
	FIELD(json, program, "program", "As for recv.")
	FIELD(bool, checks_rounds, "checks_rounds", "COMPAT(0.6): its supervisor needs true.")
	FIELD(bool, carries_program, "carries_program", "COMPAT(0.6): likewise.")
	FIELD(u32, freeze_percent, "freeze_percent", "The setting shadow_freeze_percent."))
SUPERVISOR_OP(shadow_send, "shadow-send", shadow_request, empty,
	NEEDS_RESIDENT, OP_AVOIDS_ROUND,
	"With an fd: Makes rounds until shadow-stop. The same ID continues on the new stream, and another one begins again.")
MESSAGE(round_number, FIELD(u64, round, "round", "As in unchecked, or 0 for the last confirmed round."))
MESSAGE(round_needs,
	FIELD(json, files, "files", "As in check_reply.")
	FIELD(json, cpu, "cpu", "As in check_reply.")
	FIELD(json, notes, "notes", "As in check_reply.")
	FIELD(json, listed, "listed", "For a confirmed round: as in round_approval.")
	FIELD(u64, bytes, "bytes", "The memory that a takeover needs in addition to the shadow."))
SUPERVISOR_OP(shadow_needs, "shadow-needs", round_number, round_needs,
	NEEDS_ANY, 0,
	"Lists what a round requires of the shadow's node.")
MESSAGE(round_approval,
	FIELD(u64, round, "round", "As in unchecked.")
	FIELD(prose, refusal, "refusal", "Why the round cannot resume. It is then skipped.")
	FIELD(json, program, "program", "As for recv.")
	FIELD(json, spares, "spares", "The copies of the other program files; see ckpt/files/round_files.h.")
	FIELD(json, listed, "listed", "The program files, as in a dry run of move-prepare.")
	FIELD(json, contents, "contents", "The entries of files that have got a digest.")
	FIELD(json, notes, "notes", "The notes of both nodes."))
SUPERVISOR_OP(shadow_approve, "shadow-approve", round_approval, empty,
	NEEDS_ANY, 0,
	"Commits or skips the round that awaits its check.")
MESSAGE(held_files, FIELD(json, paths, "paths", "An array of files in the file store."))
SUPERVISOR_OP(shadow_hold, "shadow-hold", held_files, empty,
	NEEDS_ANY, 0,
	"Keeps the sweep away from these files, until later rounds have replaced the one that needs them.")
SUPERVISOR_OP(shadow_stop, "shadow-stop", empty, empty,
	NEEDS_ANY, OP_AVOIDS_ROUND,
	"Ends the rounds and the tracking.")
SUPERVISOR_OP(shadow_recv, "shadow-recv", shadow_request, empty,
	NEEDS_ANY, 0,
	"With an fd: Keeps a shadow until discard or shadow-take. A repetition replaces the stream.")
SUPERVISOR_OP(shadow_take, "shadow-take", empty, bytes_reply,
	NEEDS_ANY, 0,
	"Completes the last confirmed round like a final recv, so that restore can follow.")
MESSAGE(shadow_id, FIELD(u64, id, "shadow_id", "The ID in the table shadows."))
MESSAGE(loan_request,
	FIELD(u64, id, "shadow_id", "The ID in the table shadows.")
	FIELD(json, program, "program", "As for recv. The dump carries it, like a round."))
MESSAGE(shadow_loan,
	FIELD(json, plan, "plan", "The plan of the epoch, whose methods the migration must use.")
	FIELD(u64, bytes, "bytes", "The size of the rounds since the request."))
SUPERVISOR_OP(shadow_lend, "shadow-lend", loan_request, shadow_loan,
	NEEDS_RUNNING_HERE, 0,
	"With an fd: Makes a round on this stream. A migration then continues the epoch, as if it had started the tracker "
	"and the data stream. The request send completes its dump on the same stream, and thaw ends the epoch.")
SUPERVISOR_OP(shadow_await, "shadow-await", shadow_id, bytes_reply,
	NEEDS_ANY, 0,
	"With an fd: Replaces the stream, and receives the dump of a migration on it like a final recv.")
SUPERVISOR_OP(shadow_keep, "shadow-keep", empty, empty,
	NEEDS_ANY, 0,
	"Withdraws shadow-await. Fails unless the supervisor still keeps the shadow.")
MESSAGE(shadow_order,
	FIELD(name, app, "app", "The application.")
	FIELD(u64, id, "id", "The ID in the table shadows.")
	PART(footprint, footprint)
	FIELD(json, desc, "desc", "The hello of the primary's supervisor.")
	FIELD(json, program, "program", "As for recv.")
	FIELD(bool, patient, "patient", "See peer_stream_open()."))
MESSAGE(shadow_offer, FIELD(bool, overcommits, "overcommits", "The node's vm.overcommit_memory is not 2."))
PEER_OP(shadow_prepare, "shadow-prepare", shadow_order, shadow_offer,
	"To the shadow's node: provides a supervisor for the shadow, unless it has one with this ID.")
PEER_OP(shadow_stream, "shadow-stream", shadow_order, empty, "A stream to the shadow's node, for shadow-recv.")
MESSAGE(shadow_list, FIELD(json, shadows, "shadows", "{APP: shadow_status, with age_ms}."))
PEER_OP(shadow_list, "shadow-list", empty, shadow_list, "To any node: lists the shadows of its applications.")

/* ---- Events from the supervisor ---- */

MESSAGE(transfer_progress,
	FIELD(text, what, "what", "One of send, recv, memory and data. Only data has more than bytes and of.")
	FIELD(u64, bytes, "bytes", "The bytes so far.")
	FIELD(u64, of, "of", "The expected total.")
	FIELD(u64, changed, "changed", "The bytes that the application has changed so far.")
	FIELD(bool, stalled, "stalled", "No work was done since the last event.")
	FIELD(u64, followed, "followed", "At the end: the bytes between the last data-round and the freeze.")
	FIELD(u64, frozen, "frozen", "At the end: the bytes that were sent in the freeze.")
	FIELD(u64, compared, "compared", "At the end: the bytes that were compared in the freeze.")
	FIELD(u64, examined, "examined", "At the end: the entries that were examined in the freeze."))
SUPERVISOR_EVENT(progress, "progress", transfer_progress, "A transfer is under way.")
SUPERVISOR_EVENT(seized, "seized", empty, "After sockets-send: the dump has stopped all processes.")
SUPERVISOR_EVENT(restorer, "restorer", empty,
	"The target's CRIU is waiting for the images, is slow to start, or has exited.")
MESSAGE(restore_failure,
	FIELD(prose, error, "error", "The reason.")
	FIELD(json, cause, "cause", "The same as an error_reply."))
SUPERVISOR_EVENT(unrestored, "unrestored", restore_failure,
	"The restored processes died before they ran.")
MESSAGE(written_record, FIELD(json, written, "written", "As in the hello; see supervisor.h."))
SUPERVISOR_EVENT(written, "written", written_record, "The field written of the hello has changed.")
MESSAGE(state_loss, FIELD(json, notes, "notes", "See loss_note.h."))
SUPERVISOR_EVENT(loss, "loss", state_loss, "State was lost, which the result of the operation must report.")
MESSAGE(stdio_loss, FIELD(text, node, "node", "That of the last moved; empty if it never replied."))
SUPERVISOR_EVENT(stdio_lost, "stdio-lost", stdio_loss,
	"The stdio stream broke. The event is repeated every second until stdio and moved bring a new one.")
SUPERVISOR_EVENT(signal, "signal", empty, "The user of a suspended job has given it up.")

/* ---- Calls and streams between nodes ---- */

MESSAGE(move_run_request,
	FIELD(name, app, "app", "The application.")
	FIELD(u32, node, "node", "The number of the target node.")
	FIELD(bool, dry_run, "dry_run", "Only reports the blockers and the estimate.")
	FIELD(u32, max_pause_ms, "max_pause_ms", "The limit for the estimated freeze, or 0.")
	FIELD(u64, bandwidth, "bandwidth", "The limit for pre-copy in bytes per second, or 0.")
	FIELD(losses, accept, "accept", "The kinds of losses that are allowed.")
	FIELD(bool, hurried, "hurried", "Does not wait for a transient loss to pass.")
	FIELD(text, actor, "actor", "For the history: the user who has ordered the migration.")
	FIELD(text, cause, "cause", "For the history: the reason."))
PEER_OP(move_run, "move-run", move_run_request, empty,
	"To the source: migrates an application. The reply is the result that netctl prints.")
MESSAGE(app_request, FIELD(name, app, "app", "The application."))
PEER_OP(move_cancel, "move-cancel", app_request, empty,
	"To the source: aborts the migration. The reply is the result that netctl prints.")

MESSAGE(checks_reply,
	FIELD(json, checks, "checks", "The migrations that have no record yet, as netctl moves lists them.")
	FIELD(json, progress, "progress", "The progress of the others, by application."))
PEER_OP(move_checks, "move-checks", empty, checks_reply, "To any node: lists its outgoing migrations.")

MESSAGE(move_id,
	FIELD(name, app, "app", "The application.")
	FIELD(u64, id, "id", "The ID in the migration record."))
MESSAGE(prepare_request,
	PART(move_id, move)
	PART(footprint, footprint)
	FIELD(bool, dry_run, "dry_run", "Only checks the requirements. Every migration does this first.")
	FIELD(json, desc, "desc", "The hello of the source's supervisor.")
	FIELD(json, program, "program", "The program files to locate, or without dry_run as for recv.")
	FIELD(json, cpu, "cpu", "Dry run: as in check_reply.")
	FIELD(json, files, "files", "Dry run: as in check_reply.")
	FIELD(bool, shadow, "shadow", "Dry run: the check is for a shadow.")
	FIELD(bool, for_round, "for_round", "With shadow: the target also stores the program files that it has.")
	FIELD(u64, shadow_id, "shadow_id", "The shadow on the target that the migration continues, or 0.")
	FIELD(bool, from_home, "from_home", "Dry run: the source is the application's home node."))
MESSAGE(prepare_reply,
	FIELD(bool, queues, "queues", "The target can restore connections that wait for accept().")
	FIELD(bool, conntrack, "conntrack", "The target tracks connections.")
	/* The remaining fields answer a dry run. */
	FIELD(json, refusals, "refusals", "As in check_reply.")
	FIELD(json, notes, "notes", "As in check_reply.")
	FIELD(json, program, "program", "Where the program files are, and which must be sent.")
	FIELD(json, online, "online", "The target's CPUs and NUMA nodes.")
	FIELD(u64, tmpfs_data, "tmpfs_data", "The bytes of the data directories that it would keep in memory.")
	FIELD(json, speed, "speed", "The speeds of its CPU and its link.")
	FIELD(int, conns, "conns", "The format that its ssi_core can import, or 0.")
	FIELD(u32, memory_lanes, "memory_lanes", "The most lanes that it accepts.")
	FIELD(u64, shadow_id, "shadow_id", "The shadow that it keeps, if a migration can continue that shadow.")
	FIELD(json, workers, "workers", "Its format for worker processes, and its kernel build."))
PEER_OP(move_prepare, "move-prepare", prepare_request, prepare_reply,
	"To the target: provides a supervisor that waits for the images.")
MESSAGE(abandon_request,
	PART(move_id, move)
	FIELD(json, blocker, "blocker", "The reason and the remedy for the user."))
PEER_OP(move_abandon, "move-abandon", abandon_request, empty,
	"To the source: aborts the migration, because the target is running out of memory.")

MESSAGE(localhost_request, /* without a port or path, only the mode is requested */
	FIELD(text, home, "home", "The client's home.")
	FIELD(text, app, "app", "The client, if it is an application on this node.")
	FIELD(text, address, "address", "The loopback address; by default, either address of localhost.")
	NUMBER(port, "port", 1, 65535, "The port.")
	FIELD(bool, udp, "udp", "The protocol is UDP.")
	FIELD(text, path, "path", "The path of a UNIX socket, instead of a port."))
MESSAGE(localhost_reply,
	FIELD(text, mode, "mode", "The setting streams.")
	FIELD(bool, per_node, "per_node", "The name is that of a per-node service for the client.")
	FIELD(text, server, "server", "The application that serves the path away from the home, or empty for the home node.")
	FIELD(maybe, listens, "listens", "This node has a server that such a client can reach.")
	FIELD(text, app, "app", "The application of that server, or empty."))
PEER_OP(localhost, "localhost", localhost_request, localhost_reply, "To any node: finds its server for a local name.")

MESSAGE(bulk_reply,
	FIELD(text, address, "address", "The address at which the target now listens.")
	FIELD(bool, smc, "smc", "It accepts SMC."))
PEER_OP(move_bulk, "move-bulk", empty, bulk_reply, "To the target: offers its bulk network.")
MESSAGE(streams_ready,
	FIELD(bool, pending, "pending", "It can recreate unaccepted localhost connections.")
	FIELD(bool, fast_relayed, "fast_relayed", "COMPAT(0.6): Its fast path can restore split connections."))
PEER_OP(stream_ready, "stream-ready", empty, streams_ready, "To both nodes: waits until ssi-streams serves.")
PEER_OP(program_files, "program-files", app_request, empty, "A stream to the target; see program_stream.h.")
MESSAGE(fastpath_reply, FIELD(bool, agrees, "fastpath", "The test of the fast path has passed."))
PEER_OP(move_fastpath, "move-fastpath", app_request, fastpath_reply,
	"To the source and each possible target: agrees on the fast path.")

MESSAGE(move_stream,
	PART(move_id, move)
	PART(restore_hints, hints)
	FIELD(u32, round, "round", "The number of the pre-copy iteration, or 0.")
	FIELD(bool, conns_apart, "conns", "As in the plan.")
	FIELD(bool, without_init, "alone", "As in the plan.")
	FIELD(array, temporary, "temporary", "For move-data: as in the plan.")
	FIELD(u64, shadow_id, "shadow_id", "For move-shadow: as in prepare_request.")
	FIELD(bool, ahead, "ahead", "See peer_stream_open().")
	FIELD(u64, group, "group", "See peer_stream_open().")
	FIELD(bool, patient, "patient", "See peer_stream_open()."))
PEER_OP(move_image, "move-image", move_stream, empty, "A stream to the target, for recv.")
MESSAGE(lane_hello,
	PART(move_id, move)
	FIELD(u32, lane, "lane", "The number of the lane, from 0.")
	FIELD(bool, handed, "handed", "See peer_stream_open().")
	FIELD(bool, patient, "patient", "See peer_stream_open()."))
PEER_OP(move_lane, "move-lane", lane_hello, empty, "A stream to the target, which keeps it for move-memory.")
PEER_OP(move_memory, "move-memory", move_stream, empty, "A stream to the target, for memory-recv.")
PEER_OP(move_data, "move-data", move_stream, empty, "A stream to the target, for data-recv.")
PEER_OP(move_sockets, "move-sockets", move_stream, empty, "A stream to the target, for sockets-recv.")
PEER_OP(move_shadow, "move-shadow", move_stream, empty, "A stream to the target, for shadow-await.")
PEER_OP(move_round, "move-round", move_stream, empty, "To the target: waits for the iteration.")
PEER_OP(move_await, "move-await", move_id, empty, "To the target: waits for the event restorer.")
MESSAGE(connstate_request,
	PART(move_id, move)
	FIELD(text, records, "records", "The result of connstate_encode(), in base64."))
PEER_OP(move_connstate, "move-connstate", connstate_request, empty,
	"To the target: imports the tracking entries and ECN modes of connections.")

MESSAGE(move_outcome,
	FIELD(u64, held, "held_packets", "The packets that were held in the freeze.")
	FIELD(u64, duplicates, "held_duplicates", "The retransmissions among them.")
	FIELD(u64, dropped, "held_dropped", "The other packets that were dropped.")
	FIELD(u32, stall_ms, "stall_ms", "The longest wait of a packet."))
MESSAGE(move_failure, /* is added to the error reply */
	FIELD(bool, returned, "returned", "The copy never ran, so the source takes the application back.")
	FIELD(bool, later, "later", "netd has restarted, so the source must ask again."))
PEER_OP(move_restore, "move-restore", move_id, move_outcome,
	"To the target: waits until the copy runs or has failed. It starts nothing, and may be repeated.")
PEER_OP(stdio_stream, "stdio", app_request, empty, "A stream to the application's node, for stdio.")
PEER_OP(stdio_again, "stdio-again", app_request, empty, "To the origin node: asks for a new stdio stream.")

MESSAGE(checkpoint_request,
	FIELD(name, app, "app", "The application.")
	FIELD(text, dir, "dir", "The absolute path of the checkpoint directory.")
	FIELD(bool, leave, "leave", "Leaves the application running.")
	FIELD(u32, keep_s, "keep_s", "The seconds for which the connections are kept.")
	FIELD(losses, accept, "accept", "The kinds of losses that are allowed.")
	FIELD(u32, versions, "versions", "As for seal."))
PEER_OP(checkpoint_run, "checkpoint-run", checkpoint_request, empty,
	"To the application's node: writes a checkpoint. The reply is the result that netctl prints.")
MESSAGE(origin_notice,
	FIELD(name, app, "app", "The application.")
	FIELD(prose, text, "text", "As for handover."))
PEER_OP(origin_handover, "handover", origin_notice, empty, "To the origin node: a checkpoint has stopped it.")
MESSAGE(restart_request,
	PART(dir_request, of)
	FIELD(losses, accept, "accept", "The kinds of losses that are allowed."))
PEER_OP(restart_run, "restart-run", restart_request, empty,
	"To the target: restores a checkpoint. The reply is the result that netctl prints.")
PEER_OP(restore_service, "restore-service", restart_request, empty, "Like restart-run, for netctl restore --service.")

/* ---- Between the supervisor and its workers, which always have the same release ---- */

MESSAGE(job_order, /* ckpt/job.h explains the members */
	PART(migration_plan, plan)
	PART(restore_hints, hints)
	FIELD(u32, tcp, "tcp", "An enum ckpt_tcp.")
	FIELD(bool, copy_data, "data", "The target does not have the data directories yet.")
	FIELD(text, parent, "parent", "Dump, pre-copy: the previous images.")
	FIELD(u32, aio_counter, "aio_counter", "Dump, pre-copy: the ID of a BPF program.")
	FIELD(u32, flags_reader, "flags_reader", "Dump: the ID of a BPF program.")
	FIELD(bool, fresh_ipc, "fresh_ipc", "Dump: the images may omit the IPC namespace.")
	FIELD(bool, hides_conns, "hides_conns", "Dump: the fast path is allowed and has connections.")
	FIELD(bool, plain_fds, "plain_fds", "Dump: no fd needs a repair of its image.")
	FIELD(bool, memory, "memory", "Pre-copy: also dumps the memory.")
	FIELD(text, base, "base", "Pre-copy: the directory of all iterations.")
	FIELD(u32, upto, "upto", "Unpacking: the last iteration.")
	FIELD(bool, from_checkpoint, "from_checkpoint", "Restore: the images come from a checkpoint."))
MESSAGE(worker_command,
	FIELD(name, what, "do", "The next step. CRIU's worker knows go, undo and, in a held dump, unlock.")
	FIELD(u32, rounds, "rounds", "Restore, after ready: the iterations, which may have followed the order.")
	FIELD(text, sandbox, "sandbox", "Restore, after ready: the rules from the images.")
	FIELD(bool, without_shadow, "without_shadow", "Restore, after ready: the images are not those of a round.")
	FIELD(text, token, "permit", "Restore, after held: as for resume.")
	FIELD(u64, frozen_boot_ms, "frozen_boot_ms", "Outbox, commit: as in shadow_status.")
	FIELD(bool, follow, "follow", "Data round: as in the request.")
	FIELD(bool, may_pause, "may_pause", "Data round: the sender may stop the processes to wait for AIO.")
	FIELD(json, workers, "workers", "Tracker: the PIDs of the supervisor's workers."))
MESSAGE(link_report, /* from the two ends of a shadow's link */
	FIELD(json, epoch, "epoch", "Inbox: a recv_request. The line passes the streams for new receivers.")
	FIELD(bool, confirmed, "confirmed", "A round is complete on the shadow's node.")
	FIELD(u64, frozen_boot_ms, "frozen_boot_ms", "Inbox, with confirmed: as in shadow_status.")
	FIELD(u64, bytes, "bytes", "Outbox, with confirmed: the size of the round.")
	FIELD(bool, offered, "offered", "Inbox: the dump of a migration is staged.")
	FIELD(u32, stream, "stream", "Outbox, with broken: the number of the stream.")
	FIELD(prose, broken, "broken", "Outbox: why the stream has ended."))
MESSAGE(worker_report, /* a line that sets none of these fields is the reply to the current request */
	PART(error_reply, error)
	FIELD(bool, never_ran, "still", "With an error: no restored process has run.")
	FIELD(json, event, "event", "An event for netd.")
	FIELD(bool, prepared, "prepared", "CKPT_PREPARED.")
	FIELD(bool, ready, "ready", "CKPT_READY. The worker awaits a command.")
	FIELD(bool, frozen, "frozen", "CKPT_FROZEN.")
	FIELD(bool, unpacked, "unpacked", "CKPT_UNPACKED. The worker awaits a command.")
	FIELD(bool, held, "held", "CKPT_HELD. The worker awaits a command. A restore passes CRIU's socket.")
	FIELD(u64, frozen_at_ms, "frozen_at_ms", "A held dump: as in struct ckpt_job.")
	FIELD(u64, memory_before, "memory_before", "Likewise.")
	FIELD(u64, memory_frozen, "memory_frozen", "Likewise.")
	FIELD(u64, memory_compared, "memory_compared", "Likewise.")
	FIELD(u32, precopied, "precopied_sockets", "A held restore: as in restore_reply.")
	FIELD(prose, unlocked, "unlocked", "Answers unlock with an error message, which is empty on success.")
	FIELD(bool, resuming, "resuming", "CKPT_RESUMES. The worker awaits a command.")
	FIELD(bool, running, "running", "CKPT_RUNS.")
	FIELD(bool, done, "done", "The job is complete or undone.")
	FIELD(bool, complete, "complete", "The stream of the data directories has ended.")
	FIELD(text, data_node, "node", "A start: the node that has the data now; empty for this node.")
	FIELD(maybe, waits, "waits", "A start: that node is down. Only the first report is true."))

#include "userland/lib/proto/messages/end.h"
