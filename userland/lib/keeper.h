/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The keeper: the part of ssi-run that holds one application on one node (its
 * namespaces, its stdio, its control group). It listens on
 * /run/netssi/apps/NAME and talks JSON lines (lib/jsonline.h) with netd, which
 * may go away and come back; an application outlives netd.
 *
 * The keeper binds and listens under a name that starts with '.', then renames
 * the socket into place: what appears there answers.
 *
 * The socket of a supervisor that waits as --standby is NAME@; on `go` it becomes
 * NAME, and the connection by which `go` came ends after the answer.
 *
 * First line, from the keeper:
 *   {"hello":{"name","state","pid","main","cgroup_id","cgroup","uid","gid","cmd":[…],
 *             "cwd","origin","home","flags":["detached","standby","ipc-host","source-node","local-tcp","local-tcp-spin"],"data":[…],"data_node","since","rounds","conns",
 *             "early","awaits","share","still","alone","groups","permits","program","streams",
 *             "undecided"}}
 *   name: that of the socket. pid: the root process, main: CMD itself; on this
 *   node, 0 while there is none. cgroup: below the cgroup2 mount. since: Unix ms.
 *   health: how it is asked whether it serves, and the answer: {"what","interval_ms","timeout_ms","failures","served": it did once,"state": "" (none yet),
 *   ok, failing}; none without --health.
 *   data_node: the node that has `data` while the program does not run there yet, "": this one.
 *   conns: true, it knows "conns" of ready, dump and recv: TCP connections go by ssi_core, not by CRIU.
 *   still: true, it knows `still`.
 *   rounds: true, it knows `round`. early: true, its `dump` takes the stream.
 *   awaits: true, it can be the target of an `able` dump, and tells when it is ready for the images.
 *   alone: true, it knows "alone" of ready, dump and recv: the images are without the root process, of which the target has
 *   one of its own.
 *   permits: true, it knows "permit" of resume. undecided: true, its application was killed while it was frozen for a move;
 *   `thaw` (that was its end) or `discard` (it lives elsewhere) is awaited.
 *   share: true, it knows `share`, and what `round`, `thaw` and `seal` have with it.
 *   program: true, it knows "program" of recv and load, "external" of ready and dump, and "both".
 *   streams: true, it tells ssi-streams what becomes of the application, see lib/streams.h.
 *   state: see KEEPER_STATES
 * Then requests {"id":N,"op":OP,…}, answers {"id":N,"ok":{"state",…}} or
 * {"id":N,"error","code","remedy"}, and events {"event":{"kind":…,…}}. Every "ok"
 * has the state after it, and `data_node`. Who carries out an OP: the table `ops` in run/keeper.c.
 *
 * A request that an fd comes with says so: "fd": true. "rest": true, the fd is a file that has all of the request, which is
 * too long for a line; "both": true, another one comes behind it, which is the request's.
 *
 *   op        fields                  what
 *   prepare   -                       (starting, standby) make the control group: {"cgroup","cgroup_id"}
 *   go        node                    starting -> running: the name is ours; {"pid","main","origin","home"}. node: our name
 *   say       text                    one line to the user (stderr of a foreground supervisor, else the log)
 *   check     -                       what stands against a move: {"refusals":[{reason,fd,path,pid,remedy}],
 *                                     "files": what must be on the target, see ckpt_files(); "cpu": features of the
 *                                     processor that it may use; "conns": the format in which ssi_core can export its
 *                                     connections, 0: it cannot, "conns_why";
 *                                     "memory": bytes; "tracks": its changes can be told, rounds are possible;
 *                                     "notices": how many of its processes want to hear of it (lib/notice.h).
 *                                     streams: ssi-streams may part connections (lib/streams.h); what stands only against a
 *                                     move without that is in "parted", a list like "refusals"
 *                                     Waits up to 50 s for memory that still comes since the last move
 *   signal    sig                     to the application
 *   round     dir, criu, rounds, memory + fd  (running) send memory and the data directories to a stream, memory
 *                                     only if so said; rounds: how many there were before; only what changed
 *                                     since is sent. {"bytes"}. All of a move name the
 *                                     same dir. `dump`, with their number, or `thaw` ends it, or 60 s.
 *                                     keep: of a checkpoint, it stays in dir; without fd. limit_ms: CRIU that holds the
 *                                     application for so long, and does nothing, is killed
 *   ready     dir, criu, rounds?      (running) start CRIU, so that a dump to dir freezes at once. May be left
 *                                     out. `dump` or `thaw` ends it, or 30 s
 *                                     queues: both nodes can make connections that wait for accept(). able: the
 *                                     target awaits. alone: the images may be without the root process.
 *                                     streams: as of `check`, and for `dump`, too.
 *                                     {"pipes":[…],"alone"}: for `recv`, alone for `dump`, too
 *   still     -                       (running, after `ready`) stand still until `dump` has begun, or `thaw`
 *   dump      dir, criu, close, rounds? freeze, write images, keep it frozen. {"frozen_at_ms","bytes","sockets"}
 *                                     close: without TCP connections, for a checkpoint. save: for a checkpoint, it
 *                                     runs on when who asked goes away. + fd: the stream of
 *                                     `send`, to which all but the end is written as soon as it is there
 *   send      dir + fd                write the images to a stream; answers when the other end has them all.
 *                                     Without fd: the end of what `dump` had a stream for
 *   recv      dir, criu + fd          read them from a stream; {"bytes"}. Also in state moved: it comes home.
 *                                     criu, which may be left out, is started meanwhile. rounds: came before;
 *                                     more: this is another one, and not the end. pipes: from `ready`; then the
 *                                     event "restorer" tells that CRIU waits for the images. memory: so many bytes
 *                                     there are; much of it may come after `resume`
 *   restore   dir, criu, connect?     up to stopped-before-run; connect: of a checkpoint, with its connections; {"pid","main","cgroup_id"} (state restored)
 *   resume    node?, permit?          let the restored run; answer when it runs. node: our name, for its processes. permit: a
 *                                     file that is removed before anything of it runs; when it is gone, nothing ever does
 *   thaw      keep?                   after a committed abort: let the dumped run on. keep: `seal` comes for the images
 *   discard   node?                   after a flip (source) or abort (target): end it without
 *                                     a packet leaving, remove images. node: where it runs now; its --data directories become links
 *                                     to there. A foreground supervisor stays
 *                                     (state moved), every other keeper ends after the answer
 *   stdio     + fd                    relay fds 0-2 over this stream from now on; without fd: to the log
 *   moved     node + fd               (source, foreground) the application lives on `node` (none: it has ended);
 *                                     relay this supervisor's stdio over the stream
 *   lost      text                    (moved) the application is no more; tells the user, ends with 125
 *   place     dir                     is the directory fit for a checkpoint? {"number"}: of the next
 *   share     dir                     (running) a place for the images of a checkpoint, with what it has in common with
 *                                     the version that its directory had last. {"rounds","since","links"}: how many
 *                                     rounds that makes, of which version, 0: none; whether there can be rounds
 *   seal      to, about, versions?    (dumped) the images are complete: they become the checkpoint `to`, or the next
 *                                     that is free; {"bytes","number"}. versions: with it so many stay there
 *   load      from, dir               (waiting) copy a checkpoint to dir, for `restore`; {"bytes"}
 *   pause     -                       (running) stand still, connections and all: state paused
 *   unpause   -                       go on
 *   notice    what, node, limit_ms    (running) tell its processes what is soon to come: "moving" to that node, or
 *                                     "saving", and wait for each that wants to get ready, so long at most.
 *                                     {"told","ready","ms"}. `thaw`, or a dump that fails, takes it back
 *   handover  node, text              (moved) the application goes on without this supervisor, which ends with 0
 *   logs      lines                   {"lines":[…]} of a detached application
 *   event kinds: "exited" {"status"|"signal"}, "unpaused" (it was told to end), "progress" {"what","bytes","of"},
 *   "signal" {"sig"} (older supervisors, moved and without a stream: pass it on),
 *   "health" {"health": as in the hello,"why"} when that changes,
 *   "restorer" (see recv), "unrestored" {"error"} (restored, and dead before it ran), "stdio-lost" {"node": of
 *   the last `moved`, "": nobody was there any more} (the stream broke: send `stdio` and `moved` with a new one; the
 *   application's keeper says it each second until then)
 *
 * One of round, ready, dump, send, recv, restore, resume, thaw at a time. An operation that
 * fails leaves the state as it was before, except after `resume`.
 *
 * Stdio frames on a stream: be32 length of the payload | u8 kind | payload, kinds
 * below. Each end begins with KEEPER_FRAME_HAVE and sends nothing else before it
 * has the other's: so a stream can be replaced and no byte is lost or doubled. The
 * application's keeper sends KEEPER_FRAME_SIGNALS right behind it, and for each signal;
 * the supervisor keeps a signal until then.
 */
#ifndef SSI_KEEPER_H
#define SSI_KEEPER_H

/* Environment of ssi-init: directories, as absolute paths with a slash between them, so that "//" begins the next one. */
#define SSI_AWAIT "SSI_AWAIT"
/* Attribute of a --data directory that came with a move which may have been undone. */
#define DATA_UNSETTLED	      "trusted.netssi.unsettled"
#define DATA_UNSETTLED_REASON "a move was cut off while its content came, which may be old"
#define DATA_UNSETTLED_REMEDY                                                                     \
	"start it where it ran last; or, to go on with this content: setfattr -x " DATA_UNSETTLED \
	" DIR (package attr)"

#define KEEPER_DIR	    "/run/netssi/apps"
#define KEEPER_LOCKS	    "/run/netssi/lock"
#define KEEPER_TAKEN	    5 /* code of netd's answer to a start: the name is */
#define KEEPER_NOT_ALONE    6 /* code of an error of `dump`: without `alone` it can be done */
#define KEEPER_CALLED	    7 /* ... a program of the node is connected with it, which was not so at `check` */
#define KEEPER_FROZEN_GROUP "frozen" /* below the control group, while it is paused */

/* X(enum keeper_state, "state") */
#define KEEPER_STATES(X)                                              \
	X(KEEPER_STARTING, "starting") /* no program yet */           \
	X(KEEPER_RUNNING, "running")                                  \
	X(KEEPER_PAUSED, "paused")     /* by `pause` */               \
	X(KEEPER_FROZEN, "frozen")     /* by `dump` */                \
	X(KEEPER_WAITING, "waiting")   /* for an image */             \
	X(KEEPER_RESTORED, "restored") /* stopped, before `resume` */ \
	X(KEEPER_MOVED, "moved")       /* only relays stdio */        \
	X(KEEPER_EXITED, "exited")

enum keeper_state {
	KEEPER_UNKNOWN, /* there is none, or its release is later */
#define X(state, name) state,
	KEEPER_STATES(X)
#undef X
};

/* X(enum keeper_event, "kind") */
#define KEEPER_EVENTS(X)                        \
	X(KEEPER_SAYS_EXITED, "exited")         \
	X(KEEPER_SAYS_UNPAUSED, "unpaused")     \
	X(KEEPER_SAYS_PROGRESS, "progress")     \
	X(KEEPER_SAYS_SIGNAL, "signal")         \
	X(KEEPER_SAYS_RESTORER, "restorer")     \
	X(KEEPER_SAYS_UNRESTORED, "unrestored") \
	X(KEEPER_SAYS_STDIO_LOST, "stdio-lost") \
	X(KEEPER_SAYS_HEALTH, "health")

enum keeper_event {
	KEEPER_SAYS_ELSE, /* what only a later release knows */
#define X(event, kind) event,
	KEEPER_EVENTS(X)
#undef X
};

enum keeper_frame {
	KEEPER_FRAME_STDIN = 0, /* data of fds 0 to 2 */
	KEEPER_FRAME_STDOUT = 1,
	KEEPER_FRAME_STDERR = 2,
	KEEPER_FRAME_STDIN_END = 3,
	KEEPER_FRAME_EXIT = 4,	   /* be32 wait status, after all data */
	KEEPER_FRAME_HAVE = 5,	   /* be64 for each of fds 0 to 2: bytes received so far */
	KEEPER_FRAME_ACK = 6,	   /* u8 fd, be64 bytes that went on from there so far */
	KEEPER_FRAME_SIGNAL = 7,   /* be32 signal number for the application */
	KEEPER_FRAME_NOTIFY = 8,   /* an sd_notify message of the application */
	KEEPER_FRAME_CLOSED = 9,   /* u8 fd: nobody reads it any more */
	KEEPER_FRAME_SIGNALS = 10, /* be64 signals that arrived so far */
};

#endif
