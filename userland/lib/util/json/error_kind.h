/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kinds of errors, blockers, losses and costs. Programs decide by the kind, never by the text. A released
 * name keeps its meaning. After a change, run `make docs` to update the manual.
 */
#ifndef SSI_ERROR_KIND_H
#define SSI_ERROR_KIND_H

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>

/* What netd does about a kind that a check has found. */
enum kind_class {
	CLASS_LASTING,	  /* refuses */
	CLASS_TRANSIENT,  /* retries for a few seconds, and then refuses */
	CLASS_LOSS,	  /* refuses, unless --accept names the kind */
	CLASS_BRIEF_LOSS, /* retries, and then treats it as a loss */
	CLASS_COST,	  /* adds a note to the result */
};

/*
 * X(KIND_ suffix, "kind", "code", CLASS_ suffix, description). The first eight kinds equal their codes, so a
 * code is also a kind.
 */
/* clang-format off */
#define ERROR_KINDS(X) \
	X(FAILED, "failed", 1, LASTING, "The command failed for a reason that has no kind of its own.") \
	X(USAGE, "usage", 2, LASTING, "The command line or the request is invalid.") \
	X(NO_QUORUM, "no-quorum", 3, TRANSIENT, "The cluster has no quorum, or lost it during the command.") \
	X(NO_NETD, "no-netd", 4, LASTING, "netd is not running, or this machine is not a cluster member.") \
	X(NAME_TAKEN, "name-taken", 5, LASTING, "Another application has this name.") \
	X(NEEDS_INIT, "needs-init", 6, TRANSIENT, "The dump must include ssi-init and the IPC namespace.") \
	X(INTERRUPTED, "interrupted", 7, TRANSIENT, "The application changed or was busy during the operation.") \
	X(DRAINED, "drained", 8, LASTING, "The node is drained.") \
	X(UNKNOWN_REQUEST, "unknown-request", 2, LASTING, "This release of netd does not know the request.") \
	X(NOT_LIVE, "not-live", 4, TRANSIENT, "This node is joining or rejoining its cluster.") \
	X(BUSY, "busy", 1, TRANSIENT, "Another operation, a start or a failure was in the way.") \
	X(IN_PROGRESS, "in-progress", 1, LASTING, "The application is being migrated or checkpointed.") \
	X(NO_SUCH_APP, "no-such-app", 1, LASTING, "No application has this name.") \
	X(NO_SPACE, "no-space", 1, LASTING, "A file system is full.") \
	X(PRELOAD, "preload", 1, LASTING, "CRIU has not run one of netssi's hooks.") \
	X(UNTESTED_CRIU, "untested-criu", 1, LASTING, "A node's CRIU is newer than the tested ones.") \
	X(WORKER_RESTORE, "worker-restore", 1, LASTING, "A worker process was not restored.") \
	X(FILE_CHANGED, "file-changed", 1, TRANSIENT, "CRIU found a file that differs from the one in the dump.") \
	X(FILE_TOO_LARGE, "file-too-large", 1, LASTING, "An existing file is too large to be overwritten safely.") \
	/* Blockers */ \
	X(DEBUGGER, "debugger", 1, LASTING, "A debugger is attached.") \
	X(NAMESPACE, "namespace", 1, LASTING, "The program has created or opened a namespace.") \
	X(LANDLOCK, "landlock", 1, LASTING, "The program uses Landlock.") \
	X(THREAD_STATE, "thread-state", 1, LASTING, "A thread has its own descriptor table or root directory.") \
	X(SHARED_STATE, "shared-state", 1, LASTING, "Processes share state that only threads may share.") \
	X(SCHEDULING, "scheduling", 1, LASTING, "A thread uses core scheduling, SCHED_DEADLINE or SCHED_EXT.") \
	X(CALL_DISPATCH, "call-dispatch", 1, LASTING, "The program uses system call user dispatch.") \
	X(IO_PORTS, "io-ports", 1, LASTING, "The program has access to I/O ports.") \
	X(LDT, "ldt", 1, LASTING, "The program uses modify_ldt().") \
	X(KEYRING, "keyring", 1, LASTING, "The program has a process or thread keyring.") \
	X(NO_PRIVILEGE, "no-privilege", 1, LASTING, "netssi lacks BPF or a capability to examine the program.") \
	X(PROCESS_TREE, "process-tree", 1, LASTING, "A session, process group or main thread would be lost.") \
	X(FOREGROUND, "foreground", 1, TRANSIENT, "A terminal's foreground process group has exited.") \
	X(PENDING_SIGNAL, "pending-signal", 1, TRANSIENT, "A blocked SIGTRAP or fault signal is pending.") \
	X(TIMER, "timer", 1, LASTING, "A timer uses an alarm clock, or an exited thread or process.") \
	X(FD_LIMIT, "fd-limit", 1, TRANSIENT, "A process has reached its limit of open files.") \
	X(RESOURCE_LIMIT, "resource-limit", 1, LASTING, "A process has reached another resource limit.") \
	X(CRIU_LIMIT, "criu-limit", 1, LASTING, "Groups, pipes or terminals exceed a limit of CRIU.") \
	X(MEMFD_EXEC, "memfd-exec", 1, LASTING, "A process was started from a memfd.") \
	X(SECRET_MEMORY, "secret-memory", 1, LASTING, "The program uses secret memory.") \
	X(SHARED_CODE, "shared-code", 1, LASTING, "The lowest executable mapping of a process is shared.") \
	X(MAPPING, "mapping", 1, LASTING, "A socket, a kernel object or a partial segment is mapped.") \
	X(HOST_IPC, "host-ipc", 1, LASTING, "The program uses IPC objects of the node.") \
	X(MQ_NOTIFY, "mq-notify", 1, LASTING, "The program has registered with mq_notify().") \
	X(IO_URING, "io-uring", 1, LASTING, "The program has an io_uring instance.") \
	X(AIO_POLL, "aio-poll", 1, LASTING, "An IOCB_CMD_POLL request is pending.") \
	X(BPF, "bpf", 1, LASTING, "The program has a BPF object, socket filter or selector.") \
	X(DESCRIPTOR, "descriptor", 1, LASTING, "This type of file descriptor cannot migrate.") \
	X(DEVICE, "device", 1, LASTING, "The program has opened or mapped a device.") \
	X(TERMINAL, "terminal", 1, LASTING, "The program has one of the node's terminals open.") \
	X(WATCH, "watch", 1, LASTING, "An inotify watch or a fanotify mark cannot be recreated.") \
	X(CLOSING_FILE, "closing-file", 1, TRANSIENT, "A watch or an epoll entry outlives its file.") \
	X(UNREAD, "unread", 1, TRANSIENT, "Data or events that cannot be saved have not been read.") \
	X(UNSENT, "unsent", 1, TRANSIENT, "A datagram is partly written.") \
	X(UNACCEPTED, "unaccepted", 1, TRANSIENT, "A connection cannot be saved until it is accepted.") \
	X(OUTSIDE_PEER, "outside-peer", 1, LASTING, "A connection or pipe leads outside, and needs a relay.") \
	X(OUTSIDE_CONN, "outside-conn", 1, LASTING, "A connection or pipe leads outside, and cannot be relayed.") \
	X(PROTOCOL, "protocol", 1, LASTING, "CRIU does not support the protocol of a socket.") \
	X(SOCKET_KEYS, "socket-keys", 1, LASTING, "A socket has TLS, MD5 or TCP-AO keys, or an IPsec policy.") \
	X(ZEROCOPY, "zerocopy", 1, LASTING, "A socket has sent with MSG_ZEROCOPY.") \
	X(SOCKET_STATE, "socket-state", 1, LASTING, "A socket would lose its name, peer, interface or groups.") \
	X(LOCK, "lock", 1, LASTING, "A file lock or lease cannot be reacquired.") \
	X(DELETED_FILE, "deleted-file", 1, LASTING, "A deleted file that is still in use cannot be recreated.") \
	X(PATH, "path", 1, LASTING, "A path is too long, or no longer leads to the file in use.") \
	X(MOUNT, "mount", 1, LASTING, "The program has mounted or unmounted a file system.") \
	X(SQLITE, "sqlite", 1, LASTING, "An SQLite database in a data directory is open for writing.") \
	X(DATA_DIR, "data-dir", 1, LASTING, "A data directory cannot be read, written or replaced.") \
	X(DATA_IN_USE, "data-in-use", 1, LASTING, "Another application or program uses the data directory.") \
	X(DATA_ELSEWHERE, "data-elsewhere", 1, LASTING, "The target lacks the current copy of the data.") \
	X(VOLUME, "volume", 1, LASTING, "The target cannot take over the application's volume.") \
	X(PORT_PINNED, "port-pinned", 1, LASTING, "A port is pinned to the source node.") \
	X(PORT_TAKEN, "port-taken", 1, LASTING, "Another program has one of the application's ports.") \
	X(MANY_PORTS, "many-ports", 1, TRANSIENT, "The application has more ports than can migrate at once.") \
	X(MAX_PAUSE, "max-pause", 1, LASTING, "The estimated freeze exceeds --max-pause.") \
	X(TARGET_PLATFORM, "target-platform", 1, LASTING, "The target has another platform.") \
	X(TARGET_CPU, "target-cpu", 1, LASTING, "The target's CPUs do not suit the program.") \
	X(TARGET_KERNEL, "target-kernel", 1, LASTING, "The target lacks a module, protocol or AppArmor profile.") \
	X(TARGET_LIMIT, "target-limit", 1, LASTING, "A sysctl or another limit of the target is too strict.") \
	X(TARGET_MEMORY, "target-memory", 1, LASTING, "The target has too little memory for the application.") \
	X(TARGET_NETWORK, "target-network", 1, LASTING, "The target lacks an address, link, route or service.") \
	X(TARGET_USER, "target-user", 1, LASTING, "The program's user has another UID on the target.") \
	X(TARGET_FILE, "target-file", 1, LASTING, "A file is missing, different or unusable on the target.") \
	X(TARGET_NAME, "target-name", 1, LASTING, "The name of a file, pipe or socket is taken on the target.") \
	X(TARGET_RELEASE, "target-release", 1, LASTING, "The target runs a release that lacks a needed feature.") \
	/* Losses */ \
	X(UNDECLARED_FILES, "undeclared-files", 1, LOSS, "The application has written files outside its data directories and shared storage.") \
	X(TEMPORARY_FILES, "temporary-files", 1, LOSS, "A temporary file cannot be transferred, or was not tracked.") \
	X(DATA_LINK, "data-link", 1, LOSS, "A symbolic link leads from a data directory to files that would stay behind.") \
	X(FILE_DIFFERS, "file-differs", 1, LOSS, "A file that the program reads has other content on the target.") \
	X(FILE_ATTRIBUTES, "file-attributes", 1, LOSS, "The target cannot store an ACL, extended attribute or chattr flag of a file.") \
	X(FILE_IDENTITY, "file-identity", 1, LOSS, "The program remembers the inode number or creation time of a data file.") \
	X(EXECUTABLE_PATH, "executable-path", 1, LOSS, "The executable would have another path in /proc/self/exe.") \
	X(SHARED_OUTSIDE, "shared-outside", 1, BRIEF_LOSS, "Memory, an open file or an IPC object is shared with an outside process.") \
	X(PASSED_DESCRIPTORS, "passed-descriptors", 1, LOSS, "Programs that pass descriptors or urgent data over a UNIX socket would be separated.") \
	X(PROCESS_ATTRIBUTE, "process-attribute", 1, LOSS, "A key or a setting of a process or thread cannot be restored.") \
	X(CPU_TIME, "cpu-time", 1, LOSS, "A limit depends on the CPU time, which restarts from zero.") \
	X(PENDING_INPUT, "pending-input", 1, BRIEF_LOSS, "Events, errors, packets or the rest of a directory have not been read.") \
	X(BLOCKED_CALL, "blocked-call", 1, BRIEF_LOSS, "A blocked call would return early or late.") \
	X(SOCKET_OPTION, "socket-option", 1, LOSS, "A socket would lose an option or a name.") \
	X(CONNECTIONS, "connections", 1, BRIEF_LOSS, "Connections, their unread data or their tracking entries are lost.") \
	X(STDIO, "stdio", 1, LOSS, "Standard input or output is lost or diverted.") \
	X(NO_NOTICE, "no-notice", 1, BRIEF_LOSS, "A program that has asked for advance notice cannot be notified.") \
	X(APART, "apart", 1, LOSS, "A drain would put the application beside one that --apart excludes.") \
	X(RESERVATION, "reservation", 1, LOSS, "A drain would exceed the unreserved CPUs or memory of the target.") \
	X(LAST_SHADOW, "last-shadow", 1, LOSS, "A shadow would stay on the drained node.") \
	X(WAITING_JOB, "waiting-job", 1, LOSS, "A waiting job would be lost with the node on which it was submitted.") \
	X(OLD_COPIES, "old-copies", 1, LOSS, "A node that leaves the cluster still has old copies of data directories.") \
	X(VOLATILE_CACHE, "volatile-cache", 1, LOSS, "A volume's block device has a volatile write cache.") \
	/* Costs */ \
	X(DURATION, "duration", 1, COST, "The migration or its freeze takes longer.") \
	X(PERFORMANCE, "performance", 1, COST, "The application needs more memory or disk space, or runs more slowly.") \
	X(ENVIRONMENT, "environment", 1, COST, "The target differs in a way that leaves the state of the application intact.")
/* clang-format on */

#define KIND_ENUMERATOR(id, ...) KIND_##id,
enum error_kind { KIND_NONE, ERROR_KINDS(KIND_ENUMERATOR) KIND_COUNT };

const char *kind_name(enum error_kind kind);
/* Returns KIND_NONE for NULL or an unknown name. */
enum error_kind kind_from_name(const char *name);
/* Returns true if --accept can name the kind. */
bool kind_is_loss(enum error_kind kind);
/* Returns true for a loss or a cost, which do not keep CRIU from migrating the application. */
bool kind_is_note(enum error_kind kind);

/* The kinds of losses that --accept has named. In JSON, it is an array of their names. */
typedef uint64_t loss_set;
#define ALL_LOSSES (((loss_set)1 << (KIND_DURATION - KIND_UNDECLARED_FILES)) - 1)
#define LOSS_TEXT  "a kind of loss, as the error of a refused migration names it"

/* Returns the empty set for a kind that is no loss. */
loss_set loss_set_of(enum error_kind kind);
bool kind_is_accepted(enum error_kind kind, loss_set accepted);
/* Ignores unknown names, which a later release may send. */
loss_set loss_set_from_json(json_t *names);
/* Returns NULL for the empty set. */
json_t *loss_set_to_json(loss_set set);

/* Adds "kind" and "transient" to `o`, unless `kind` is KIND_NONE. Returns `o`. */
json_t *error_set_kind(json_t *o, enum error_kind kind);
/* Returns the kind of an error or a blocker from any release, or KIND_NONE if `o` is neither. */
enum error_kind error_kind_of(json_t *o);
bool error_is_transient(json_t *o);
/* Returns the kind, always one with code 1, for an error that reports the failure `cause`, which may be NULL. */
enum error_kind error_cause(json_t *cause);
/* Returns the kind that a negative errno of ckpt stands for, or KIND_NONE. */
enum error_kind error_kind_of_errno(int err);

/* Returns {"error","code","remedy","kind","transient"}. `remedy` may be NULL. */
json_t *error_new(enum error_kind kind, const char *remedy, const char *text);
/* Returns {"reason","fd","path","pid","remedy","kind","transient"}. Pass 0 for no PID, -1 for no fd and "" for no path. */
json_t *blocker_new(enum error_kind kind, pid_t pid, int fd, const char *path, const char *reason,
		    const char *remedy);
#define BLOCKERS_MAX 64
/*
 * Steals `blocker`, and appends it unless `list` has its path and reason. A list of BLOCKERS_MAX entries takes only
 * new kinds, so that many entries of one kind cannot hide another.
 */
void blockers_add(json_t *list, json_t *blocker);
/* Adds the entries of `more`, which is borrowed and may be NULL. */
void blockers_merge(json_t *list, json_t *more);
/* Writes the problem of a shadow. It begins with the --accept option, because the end may be cut off. */
void blocker_describe(json_t *blocker, char *text, size_t size);
/*
 * Moves each entry to the list in which its kind belongs. The losses that are not accepted come last in `refusals`,
 * and their remedies then name --accept.
 */
void blockers_sort(json_t *refusals, json_t *notes, loss_set accepted);

#endif
