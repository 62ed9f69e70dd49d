/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Protocol between netd and the supervisor.
 *
 * The supervisor is the ssi-run process that manages one application on one node: its namespaces, stdio and
 * cgroup. It listens on /run/netssi/apps/NAME and exchanges JSON lines (lib/util/jsonline.h) with netd.
 * Applications outlive netd, which may disconnect and reconnect at any time.
 *
 * The supervisor binds and listens under a name that starts with '.', then renames the socket into place,
 * so a visible socket always accepts connections. A supervisor that waits with --standby uses the name
 * NAME@. On `go` it renames the socket to NAME, and closes the requesting connection after the reply.
 *
 * Hello
 * -----
 *
 * The supervisor sends the first line, {"hello":{…}}, with these fields:
 *
 *   name       name of the socket
 *   state      see SUPERVISOR_STATES
 *   pid, main  host PIDs of the root process and of CMD; 0 while they do not exist
 *   cgroup     path relative to the cgroup2 mount; cgroup_id is its ID
 *   uid, gid   credentials of the application
 *   cmd, cwd   command line (an array) and working directory
 *   origin     node on which ssi-run started the application
 *   submission  identifies a start from another node; see run/remote.h
 *   home       home node
 *   hostname   only with --hostname: the application's host name
 *   settings   only if there are any: the options of run/app/options/settings.h
 *   unit_limits  in the same format, the limits of the unit that ran ssi-run. A node that cannot enforce
 *              these still takes the application.
 *   flags      array of "detached", "standby", "ipc-host", "source-node", "local-tcp",
 *              "local-tcp-spin", "calls-all", "by-client", "follows" and "service"
 *   weight     value of --weight, or of the last `weight` request
 *   data       array of --data directories
 *   data_node  node that has `data` while the application does not run there yet; "" for this node
 *   since      start time in Unix milliseconds
 *   health     only with --health: {"what","interval_ms","timeout_ms","failures","served","state"}.
 *              "served" is true once a check has passed. "state" is "ok", "failing", or "" before
 *              the first result. "why" is the reason for a failure. "uncertain" is true if the start
 *              record was reconstructed and may be incomplete. An HTTPS check is in "https", and
 *              "what" then has a TCP check for older supervisors.
 *   generation  only for a service: identifies the definition with which it was started
 *   starting   true until the program has reported that it is ready, and --post has run. The event
 *              "stage" has the new value.
 *   undecided  true if the application was killed while frozen for a migration. The supervisor
 *              waits for `thaw` (the application is dead) or `discard` (it runs elsewhere).
 *   workers    its WORKERS_FORMAT (workers.h). `check` takes this field to look for worker processes, and
 *              reports them in "workers", and in "workers_pay" whether the tracker should take them.
 *
 * The remaining fields are true if the supervisor supports a feature:
 *
 *   alone      "alone" in ready, dump and recv: the images omit the root process, because the
 *              target node starts its own
 *   awaits     it can be the target of an "able" dump, and reports when it is ready for the images
 *   conns      "conns" in ready, dump and recv: ssi_core migrates TCP connections instead of CRIU
 *   data_stream  the requests data-send, data-round and data-recv, and "data_stream" in ready and dump
 *   early      `dump` accepts the image stream
 *   fastpath   it can restore the images of the fast path (ckpt/fastpath/fastpath.h). `check` sets
 *              this field if that path pays, and ready and dump take it to allow the path.
 *   groups     it can restore multicast group memberships
 *   memory_stream  the `memory-recv` request
 *   permits    "permit" in resume
 *   program    "program" in recv and load, "external" in ready and dump, and "both"
 *   record     the images contain the start record (run/app/start/start_record.h); the `weight` and
 *              `refuse` requests
 *   rounds     the `round` request
 *   share      the `share` request, and the related fields of round, thaw and seal
 *   still      the `still` request
 *   streams    it reports the application's state changes to ssi-streams (lib/proto/streams.h)
 *   throttle   the `throttle` request
 *   unix_peers it restores the peer credentials of UNIX sockets
 *
 * Messages
 * --------
 *
 *   request  {"id":N,"op":OP,…}
 *   reply    {"id":N,"ok":{"state","data_node",…}} or {"id":N,"error","code","remedy"}
 *   event    {"event":{"kind":…,…}}
 *
 * Every "ok" contains the state after the request. The table `ops` in run/requests.c maps each OP to its
 * handler.
 *
 * A request that is sent with an fd has "fd": true. If it also has "rest": true, the fd is a file that
 * contains the whole request, which is too long for a line. With "both": true, a second fd follows, which
 * is the request's own.
 *
 * Only one of round, ready, dump, send, recv, restore, resume and thaw can be in progress at a time. A
 * request that fails leaves the state unchanged, except for `resume`.
 *
 * Each heading below lists the request's main fields, with "?" for optional ones and "+ fd" for a passed
 * fd, and in parentheses the state that it requires.
 *
 * Requests: start and control
 * ---------------------------
 *
 * prepare  (starting, also as a standby)
 *     Creates the namespaces and the cgroup. Reply: {"cgroup","cgroup_id","takes_data_node"}.
 *
 * go  node, ports_full?, data_node?  (starting)
 *     Starts the application, whose name this node now owns. `node` is the name of this node.
 *     `ports_full` means that no further port can be load-balanced.
 *     `data_node` replaces that of the hello, if the reply to `prepare` had "takes_data_node".
 *     New state: running. Reply: {"pid","main","origin","home"}.
 *
 * say  text
 *     Shows one line to the user: on stderr of a foreground supervisor, otherwise in the log.
 *
 * volume
 *     Checks that the volume is still mounted. Reply: {"used_percent"}, which is 0 if unknown.
 *
 * weight  weight
 *     Sets the weight with which the backend is restarted. Reply: {"weight"}.
 *
 * rules  rules
 *     Replaces the rules (lib/proto/app_rules.h), which the hello also has. Reply: {"rules"}.
 *
 * admit  node, ticket  (starting)
 *     Starts a queued job on `node`, unless `ticket` is not above that of the last `admit` or
 *     job-submit.
 *
 * refuse  text  (running)
 *     Shows the error `text` and terminates the application. The supervisor exits with 125.
 *
 * stop  (running or paused)
 *     Terminates the application, and kills it if it does not exit in time. Repeats have no effect.
 *
 * signal  sig
 *     Sends a signal to the application. If that ends a job before it has started, the reply has
 *     "cancelled".
 *
 * reload  (running)
 *     Runs the commands of --reload and sends the reload signal. Replies when they have finished.
 *
 * pause  (running)
 *     Freezes the application and keeps its connections open. New state: paused.
 *
 * unpause
 *     Resumes a paused application.
 *
 * logs  lines
 *     Returns the last output of a detached application. Reply: {"lines":[…]}.
 *
 * Requests: source of a migration or checkpoint
 * ---------------------------------------------
 *
 * check  streams?, notes?  (running)
 *     Checks whether the application can be migrated. With `streams`, ssi-streams may split
 *     connections across nodes (lib/proto/streams.h). Reply:
 *       refusals   blockers: [{"reason","fd","path","pid","remedy"}]
 *       parted     in the same format, what would block the migration without `streams`
 *       notes      in the same format, state that is not migrated; only with `notes`
 *       files      files that must exist on the target node; see ckpt_list_target_requirements()
 *       cpu        CPU features that the application may use
 *       conns      format in which ssi_core can export its connections, or 0 if it cannot
 *       conns_why  the reason if `conns` is 0
 *       memory     memory size in bytes; for a migration, it includes unmapped shared memory
 *       frozen_memory  without "memory_stream": the bytes that pre-dumps leave to the freeze
 *       tracks     true if CRIU can track dirty pages, so that its pre-dumps are possible
 *       memory_stream  only if the memory stream pays: {"pipes","alone"}, as `ready` would reply,
 *                  and "untracked", as for `memory-round`
 *       notices    number of processes subscribed to notices (lib/proto/notice.h)
 *
 * notice  what, node, limit_ms  (running)
 *     Notifies the subscribed processes: `what` is "moving" (to `node`) or "saving". Waits up to
 *     `limit_ms` for those that asked for time to prepare. `thaw` or a failed dump withdraws the
 *     notice. Reply: {"told","ready","ms"}.
 *
 * round  dir, criu, rounds, memory, keep?, limit_ms? + fd  (running)
 *     Runs one pre-copy iteration. Sends the data directories and, if `memory` is true, the memory
 *     to the stream. `rounds` is the number of earlier iterations; only changes since the last one
 *     are sent. All iterations of a migration use the same `dir`. Pre-copy ends with `dump` (which
 *     gives the number of iterations), with `thaw`, or after 11 minutes without a request. With
 *     `keep`, used for checkpoints, there is no fd and the images stay in `dir`. CRIU is killed if
 *     it holds the application for `limit_ms` without making progress. Reply: {"bytes"}.
 *
 * memory-track  dir, verify, workers?, fastpath?, same_kernel? + fd  (running)
 *     Starts the tracker (ckpt/tracker.h), which writes the memory stream to the fd. `ready` and
 *     `dump` must then have "memory_stream". With `verify`, the target compares all pages in the freeze.
 *     With `workers`, which `ready` and `dump` must then have too, it takes worker processes from CRIU.
 *     The tracker ends with the migration, or when the requester disconnects before the freeze.
 *
 * memory-round  (running, after `memory-track`)
 *     Sends the pages that have changed, and may overlap with `round`. Reply: {"bytes","ms"}, the bytes
 *     that changed meanwhile in "left", and the memory that is left to CRIU in "untracked". After
 *     `ready`, the tracker continues without requests.
 *
 * data-send  verify? + fd  (running)
 *     Starts to track the data directories for the stream (ckpt/datastream/stream.h). `round` then omits
 *     them, and so does a dump with "data_stream", whose `send` waits for the end of this stream.
 *
 * data-round  follow?  (after `data-send`; may overlap other requests)
 *     Sends the changes. With `follow`, the supervisor keeps sending them until the freeze.
 *     Reply: {"bytes","left","compared","walked"}; see struct data_transfer_stats.
 *
 * throttle  percent  (running)
 *     Limits the application to this share of the CPU time that it used before. The limit ends with the
 *     migration, or when this connection closes.
 *
 * ready  dir, criu, rounds?  (running)
 *     Optional. Starts CRIU in advance, so that a dump to `dir` can freeze the application at once.
 *     The preparation lasts until `dump` or `thaw`, or for 30 s. Options:
 *       queues     both nodes can migrate connections that wait for accept()
 *       able       the target supervisor has the feature "awaits"
 *       alone      the images may omit the root process
 *       streams    as for `check`; also applies to `dump`
 *     Reply: {"pipes":[…],"alone"}. Pass both fields to `recv`, and "alone" also to `dump`.
 *
 * still  (running, after `ready`)
 *     Freezes the application with the cgroup freezer until `dump` has begun, or until `thaw`.
 *
 * dump  dir, criu, close, save?, rounds? + optional fd  (running)
 *     Freezes the application, writes the images and leaves it frozen. `close` omits the TCP
 *     connections from a checkpoint. `save` marks a checkpoint: the application resumes if the
 *     requester disconnects. The fd is the stream for `send`; everything except the end of the
 *     transfer is written to it as soon as it is available.
 *     Reply: {"frozen_at_ms","bytes","sockets"}.
 *     With the memory stream, the reply also has its total in "memory_stream_bytes", and in
 *     "followed_bytes" the part between the last `memory-round` and the freeze. The tracker has read
 *     "compared_bytes" in the freeze.
 *     The optional field "notes" lists state that was found during the freeze and is not migrated.
 *
 * send  dir + optional fd  (frozen)
 *     Writes the images to the stream, and replies when the other end has received all of them.
 *     Without an fd, completes the transfer on the stream that was passed to `dump`.
 *
 * thaw  keep?
 *     Resumes the dumped application after an abort has been committed. With `keep`, the images
 *     are kept for a later `seal`.
 *
 * Requests: target of a migration or restore
 * ------------------------------------------
 *
 * memory-recv  dir, criu, pipes + fd  (as for `recv`)
 *     Starts CRIU, which reads the memory stream from the fd. It takes the options of the final `recv`,
 *     which must repeat them. The source learns of later failures through the stream.
 *
 * recv  dir, criu?, rounds?, more?, pipes? + fd  (waiting, or moved for a migration back)
 *     Reads images from the stream. If `criu` is given, CRIU starts during the transfer. `rounds`
 *     is the number of pre-copy iterations already received. `more` marks this transfer as another
 *     iteration instead of the final images. `pipes` comes from `ready`; if it is given, the event
 *     "restorer" reports when CRIU is waiting for the images. Reply: {"bytes"}.
 *
 * data-recv  + fd  (waiting, or moved for a migration back)
 *     Starts to receive the stream of the data directories into their staging copies.
 *
 * restore  dir, criu, connect?, data_recorded?
 *     Restores the processes and leaves them stopped. `connect` also restores the connections of a
 *     checkpoint. New state: restored. Reply: {"pid","main","cgroup_id"}.
 *     With `data_recorded`, only netd may roll back the --data directories after this reply.
 *
 * resume  node?, permit?  (restored)
 *     Resumes the restored application and replies once it runs. `node` is the name of this node,
 *     which is reported to the processes. `permit` is the resume token, a file that is unlinked
 *     before any process runs. If the file is already gone, the processes never run.
 *
 * Requests: after a migration
 * ---------------------------
 *
 * discard  node?, why?
 *     Kills the local copy without letting it send a packet, and removes the images. It is sent to
 *     the source after the switchover, or to the target after an abort. `node` is the node that now
 *     runs the application; the --data directories become symlinks that name it. A foreground
 *     supervisor stays, in the state moved. Any other supervisor exits after the reply. `why` is
 *     shown to the user of an application that was running.
 *
 * stdio  + optional fd
 *     Relays fds 0-2 over this stream from now on. Without an fd, output goes to the log.
 *
 * moved  node? + fd  (moved)
 *     Tells the foreground supervisor that the application runs on `node`, or has exited if `node`
 *     is absent. The supervisor relays its own stdio over the stream.
 *
 * lost  text  (moved)
 *     Reports that the application was lost. The supervisor tells the user and exits with 125.
 *
 * handover  node, left or text  (moved)
 *     With `node`: this node is drained. The supervisor keeps relaying, but SIGTERM now ends only the supervisor.
 *     An older supervisor exits at once. `left` is the same without a message, because a discard follows. With
 *     `text`: a checkpoint has stopped the application, and the supervisor exits with 0, or with 125 for a job.
 *
 * undrain  (moved)
 *     This node is no longer drained, so the supervisor forwards SIGTERM again.
 *
 * Requests: checkpoints
 * ---------------------
 *
 * place  dir  (running)
 *     Checks that `dir` can hold a checkpoint. Reply: {"number"}, the next version number.
 *
 * share  dir  (running)
 *     Creates the image directory of an incremental checkpoint, and fills it with the images that
 *     it has in common with the previous version. Reply: {"rounds","since","links"}: the number of
 *     pre-copy iterations reused, the version they come from (0 for none), and whether the
 *     directory supports iterations.
 *
 * seal  to, about, versions?  (after `dump`)
 *     Turns the complete images into the checkpoint `to`, or the next free version. If `versions`
 *     is given, only that many versions are kept. Reply: {"bytes","number"}.
 *
 * load  from, dir  (waiting)
 *     Copies the checkpoint `from` to `dir`, for `restore`. Reply: {"bytes"}.
 *
 * Events
 * ------
 *
 *   exited      {"status"} or {"signal","oom"?}: the application has exited.
 *   started     The application was started on another node (run/remote.h). New state: moved.
 *   unpaused    A paused application was resumed to deliver a terminating signal.
 *   progress    {"what","bytes","of"}: progress of a transfer. That of "data" also has "changed" and
 *               "stalled", and at its end the totals of the freeze.
 *   signal      {"sig"}: netd must forward this signal. Only older supervisors send it, in the
 *               state moved when they have no stream.
 *   health      {"health","why"}: the health state has changed. "health" is as in the hello.
 *   restorer    CRIU is waiting for the images, or is slow to start, or has exited; see `recv`.
 *   unrestored  {"error"}: the restored processes died before they ran.
 *   loss        {"notes"}: the application has lost state, and netd reports that in the result of the
 *               current operation. See lib/proto/loss_note.h.
 *   stdio-lost  {"node"}: the stdio stream broke. "node" is that of the last `moved`, or "" if the
 *               other end never replied. netd must send `stdio` and `moved` with a new stream.
 *               Until then, the application's supervisor repeats the event every second.
 *
 * Stdio streams
 * -------------
 *
 * A frame consists of a be32 payload length, a u8 kind (enum supervisor_frame) and the payload. Each end
 * first sends SUPERVISOR_FRAME_HAVE and then waits for the peer's, so a stream can be replaced without losing
 * or duplicating data. The supervisor on the application's node sends SUPERVISOR_FRAME_SIGNALS right after
 * its SUPERVISOR_FRAME_HAVE, and again for each signal. The user's supervisor keeps each signal until it is
 * acknowledged in this way.
 */
#ifndef SSI_SUPERVISOR_H
#define SSI_SUPERVISOR_H

/*
 * Environment variable that lists the directories ssi-init waits for. The absolute paths are joined with a
 * slash, so "//" separates them.
 */
#define SSI_AWAIT "SSI_AWAIT"
/*
 * Extended attribute on a --data directory that was received in a migration which may have been rolled
 * back.
 */
#define DATA_UNSETTLED "trusted.netssi.unsettled"
#define DATA_UNSETTLED_REASON \
	"its contents may be stale, because a migration was interrupted while copying them"
#define DATA_UNSETTLED_REMEDY                                                                          \
	"start the application on the node where it last ran; or, to accept these contents: setfattr " \
	"-x " DATA_UNSETTLED " DIR (package attr)"

#define SUPERVISOR_DIR		"/run/netssi/apps"
#define SUPERVISOR_LOCKS	"/run/netssi/lock"
#define SUPERVISOR_TAKEN	5 /* netd's error code for a start: the name is taken */
#define SUPERVISOR_NOT_ALONE	6 /* error code of `dump`: retry without "alone" */
#define SUPERVISOR_CALLED	7 /* error code of `round`, `ready` and `dump`: the obstacle may be momentary */
#define SUPERVISOR_DRAINED	8	 /* netd's error code for a start: the node is drained */
#define SUPERVISOR_FROZEN_GROUP "frozen" /* child cgroup that holds a paused application */

/* List of X(enum supervisor_state value, name in the protocol). */
#define SUPERVISOR_STATES(X)                                                  \
	X(SUPERVISOR_STARTING, "starting") /* not started yet */              \
	X(SUPERVISOR_RUNNING, "running")                                      \
	X(SUPERVISOR_FROZEN_BY_USER, "paused") /* after `pause` */            \
	X(SUPERVISOR_DUMPED, "frozen")	       /* after `dump` */             \
	X(SUPERVISOR_WAITING, "waiting")       /* waiting for images */       \
	X(SUPERVISOR_RESTORED, "restored")     /* stopped, before `resume` */ \
	X(SUPERVISOR_MOVED, "moved")	       /* only relays stdio */        \
	X(SUPERVISOR_EXITED, "exited")

enum supervisor_state {
	SUPERVISOR_UNKNOWN, /* no supervisor, or a state from a newer release */
#define X(state, name) state,
	SUPERVISOR_STATES(X)
#undef X
};

/* List of X(enum supervisor_event value, "kind" in the protocol). */
#define SUPERVISOR_EVENTS(X)                         \
	X(SUPERVISOR_EVENT_EXITED, "exited")         \
	X(SUPERVISOR_EVENT_UNPAUSED, "unpaused")     \
	X(SUPERVISOR_EVENT_PROGRESS, "progress")     \
	X(SUPERVISOR_EVENT_SIGNAL, "signal")         \
	X(SUPERVISOR_EVENT_RESTORER, "restorer")     \
	X(SUPERVISOR_EVENT_UNRESTORED, "unrestored") \
	X(SUPERVISOR_EVENT_STDIO_LOST, "stdio-lost") \
	X(SUPERVISOR_EVENT_LOSS, "loss")             \
	X(SUPERVISOR_EVENT_STAGE, "stage")           \
	X(SUPERVISOR_EVENT_HEALTH, "health")

enum supervisor_event {
	SUPERVISOR_EVENT_UNKNOWN, /* an event from a newer release */
#define X(event, kind) event,
	SUPERVISOR_EVENTS(X)
#undef X
};

enum supervisor_frame {
	SUPERVISOR_FRAME_STDIN = 0, /* kinds 0 to 2 carry the data of that fd */
	SUPERVISOR_FRAME_STDOUT = 1,
	SUPERVISOR_FRAME_STDERR = 2,
	SUPERVISOR_FRAME_STDIN_END = 3,
	SUPERVISOR_FRAME_EXIT = 4,     /* be32 wait status, sent after all data */
	SUPERVISOR_FRAME_HAVE = 5,     /* be64 for each of fds 0 to 2: bytes received so far */
	SUPERVISOR_FRAME_ACK = 6,      /* u8 fd, be64 total bytes that the receiver has passed on */
	SUPERVISOR_FRAME_SIGNAL = 7,   /* be32 signal number for the application */
	SUPERVISOR_FRAME_NOTIFY = 8,   /* an sd_notify message from the application */
	SUPERVISOR_FRAME_CLOSED = 9,   /* u8 fd whose reader has closed it */
	SUPERVISOR_FRAME_SIGNALS = 10, /* be64 number of signals received so far */
	SUPERVISOR_FRAME_GAP = 11,     /* precedes the exit status if some output was not relayed */
	SUPERVISOR_FRAME_DONE = 12,    /* the exit status has arrived; older releases just close the stream */
};

#endif
