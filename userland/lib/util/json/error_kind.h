/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kinds of errors and migration blockers. Programs decide by the kind, never by the text. A released name
 * keeps its meaning. After a change, run `make docs` to update the manual.
 */
#ifndef SSI_ERROR_KIND_H
#define SSI_ERROR_KIND_H

#include <jansson.h>
#include <sys/types.h>

/*
 * X(KIND_ suffix, "kind", "code", "transient", description). netd retries a migration for a few seconds while
 * all its blockers are transient. The first eight kinds equal their codes, so a code is also a kind.
 */
/* clang-format off */
#define ERROR_KINDS(X) \
	X(FAILED, "failed", 1, 0, "The command failed for a reason that has no kind of its own.") \
	X(USAGE, "usage", 2, 0, "The command line or the request is invalid.") \
	X(NO_QUORUM, "no-quorum", 3, 1, "The cluster has no quorum, or lost it during the command.") \
	X(NO_NETD, "no-netd", 4, 0, "netd is not running, or this machine is not a cluster member.") \
	X(NAME_TAKEN, "name-taken", 5, 0, "Another application has this name.") \
	X(NEEDS_INIT, "needs-init", 6, 1, "The dump must include ssi-init and the IPC namespace.") \
	X(INTERRUPTED, "interrupted", 7, 1, "The application changed or was busy during the operation.") \
	X(DRAINED, "drained", 8, 0, "The node is drained.") \
	X(UNKNOWN_REQUEST, "unknown-request", 2, 0, "This release of netd does not know the request.") \
	X(NOT_LIVE, "not-live", 4, 1, "This node is joining or rejoining its cluster.") \
	X(BUSY, "busy", 1, 1, "Another operation, a start or a failure was in the way.") \
	X(IN_PROGRESS, "in-progress", 1, 0, "The application is being migrated or checkpointed.") \
	X(NO_SUCH_APP, "no-such-app", 1, 0, "No application has this name.") \
	X(NO_SPACE, "no-space", 1, 0, "A file system is full.") \
	X(PRELOAD, "preload", 1, 0, "CRIU has not run one of netssi's hooks.") \
	X(UNTESTED_CRIU, "untested-criu", 1, 0, "A node's CRIU is newer than the tested ones.") \
	X(WORKER_RESTORE, "worker-restore", 1, 0, "A worker process was not restored.") \
	X(FILE_CHANGED, "file-changed", 1, 1, "CRIU found a file that differs from the one in the dump.") \
	X(FILE_TOO_LARGE, "file-too-large", 1, 0, "An existing file is too large to be overwritten safely.") \
	/* Blockers */ \
	X(DEBUGGER, "debugger", 1, 0, "A debugger is attached.") \
	X(NAMESPACE, "namespace", 1, 0, "The program has created or opened a namespace.") \
	X(LANDLOCK, "landlock", 1, 0, "The program uses Landlock.") \
	X(THREAD_STATE, "thread-state", 1, 0, "A thread has its own descriptor table or root directory.") \
	X(SHARED_STATE, "shared-state", 1, 0, "Processes share state that only threads may share.") \
	X(SCHEDULING, "scheduling", 1, 0, "A thread uses core scheduling, SCHED_DEADLINE or SCHED_EXT.") \
	X(CALL_DISPATCH, "call-dispatch", 1, 0, "The program uses system call user dispatch.") \
	X(IO_PORTS, "io-ports", 1, 0, "The program has access to I/O ports.") \
	X(LDT, "ldt", 1, 0, "The program uses modify_ldt().") \
	X(KEYRING, "keyring", 1, 0, "The program has a process or thread keyring.") \
	X(NO_PRIVILEGE, "no-privilege", 1, 0, "netssi lacks BPF or a capability to examine the program.") \
	X(PROCESS_TREE, "process-tree", 1, 0, "A session, process group or main thread would be lost.") \
	X(FOREGROUND, "foreground", 1, 1, "A terminal's foreground process group has exited.") \
	X(PENDING_SIGNAL, "pending-signal", 1, 1, "A blocked SIGTRAP or fault signal is pending.") \
	X(TIMER, "timer", 1, 0, "A timer uses an alarm clock, or an exited thread or process.") \
	X(FD_LIMIT, "fd-limit", 1, 1, "A process has reached its limit of open files.") \
	X(RESOURCE_LIMIT, "resource-limit", 1, 0, "A process has reached another resource limit.") \
	X(CRIU_LIMIT, "criu-limit", 1, 0, "Groups, pipes or terminals exceed a limit of CRIU.") \
	X(MEMFD_EXEC, "memfd-exec", 1, 0, "A process was started from a memfd.") \
	X(SECRET_MEMORY, "secret-memory", 1, 0, "The program uses secret memory.") \
	X(SHARED_CODE, "shared-code", 1, 0, "The lowest executable mapping of a process is shared.") \
	X(MAPPING, "mapping", 1, 0, "A socket, a kernel object or a partial segment is mapped.") \
	X(HOST_IPC, "host-ipc", 1, 0, "The program uses IPC objects of the node.") \
	X(MQ_NOTIFY, "mq-notify", 1, 0, "The program has registered with mq_notify().") \
	X(IO_URING, "io-uring", 1, 0, "The program has an io_uring instance.") \
	X(AIO_POLL, "aio-poll", 1, 0, "An IOCB_CMD_POLL request is pending.") \
	X(BPF, "bpf", 1, 0, "The program has a BPF object, socket filter or selector.") \
	X(DESCRIPTOR, "descriptor", 1, 0, "This type of file descriptor cannot migrate.") \
	X(DEVICE, "device", 1, 0, "The program has opened or mapped a device.") \
	X(TERMINAL, "terminal", 1, 0, "The program has one of the node's terminals open.") \
	X(WATCH, "watch", 1, 0, "An inotify watch or a fanotify mark cannot be recreated.") \
	X(CLOSING_FILE, "closing-file", 1, 1, "A watch or an epoll entry outlives its file.") \
	X(UNREAD, "unread", 1, 1, "Data or events that cannot be saved have not been read.") \
	X(UNSENT, "unsent", 1, 1, "A datagram is partly written.") \
	X(UNACCEPTED, "unaccepted", 1, 1, "A connection cannot be saved until it is accepted.") \
	X(OUTSIDE_PEER, "outside-peer", 1, 0, "A connection or pipe leads outside, and needs a relay.") \
	X(OUTSIDE_CONN, "outside-conn", 1, 0, "A connection or pipe leads outside, and cannot be relayed.") \
	X(PROTOCOL, "protocol", 1, 0, "CRIU does not support the protocol of a socket.") \
	X(SOCKET_KEYS, "socket-keys", 1, 0, "A socket has TLS, MD5 or TCP-AO keys, or an IPsec policy.") \
	X(ZEROCOPY, "zerocopy", 1, 0, "A socket has sent with MSG_ZEROCOPY.") \
	X(SOCKET_STATE, "socket-state", 1, 0, "A socket would lose its name, peer, interface or groups.") \
	X(LOCK, "lock", 1, 0, "A file lock or lease cannot be reacquired.") \
	X(DELETED_FILE, "deleted-file", 1, 0, "A deleted file that is still in use cannot be recreated.") \
	X(PATH, "path", 1, 0, "A path is too long, or no longer leads to the file in use.") \
	X(MOUNT, "mount", 1, 0, "The program has mounted or unmounted a file system.") \
	X(SQLITE, "sqlite", 1, 0, "An SQLite database in a data directory is open for writing.") \
	X(DATA_DIR, "data-dir", 1, 0, "A data directory cannot be read, written or replaced.") \
	X(DATA_IN_USE, "data-in-use", 1, 0, "Another application or program uses the data directory.") \
	X(DATA_ELSEWHERE, "data-elsewhere", 1, 0, "The target lacks the current copy of the data.") \
	X(VOLUME, "volume", 1, 0, "The target cannot take over the application's volume.") \
	X(PORT_PINNED, "port-pinned", 1, 0, "A port is pinned to the source node.") \
	X(PORT_TAKEN, "port-taken", 1, 0, "Another program has one of the application's ports.") \
	X(MANY_PORTS, "many-ports", 1, 1, "The application has more ports than can migrate at once.") \
	X(MAX_PAUSE, "max-pause", 1, 0, "The estimated freeze exceeds --max-pause.") \
	X(TARGET_PLATFORM, "target-platform", 1, 0, "The target has another platform.") \
	X(TARGET_CPU, "target-cpu", 1, 0, "The target's CPUs do not suit the program.") \
	X(TARGET_KERNEL, "target-kernel", 1, 0, "The target lacks a module, protocol or AppArmor profile.") \
	X(TARGET_LIMIT, "target-limit", 1, 0, "A sysctl or another limit of the target is too strict.") \
	X(TARGET_MEMORY, "target-memory", 1, 0, "The target has too little memory for the application.") \
	X(TARGET_NETWORK, "target-network", 1, 0, "The target lacks an address, link, route or service.") \
	X(TARGET_USER, "target-user", 1, 0, "The program's user has another UID on the target.") \
	X(TARGET_FILE, "target-file", 1, 0, "A file is missing, different or unusable on the target.") \
	X(TARGET_NAME, "target-name", 1, 0, "The name of a file, pipe or socket is taken on the target.") \
	X(TARGET_RELEASE, "target-release", 1, 0, "The target runs a release that lacks a needed feature.")
/* clang-format on */

#define KIND_ENUMERATOR(id, ...) KIND_##id,
enum error_kind { KIND_NONE, ERROR_KINDS(KIND_ENUMERATOR) KIND_COUNT };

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
/*
 * Returns {"reason","fd","path","pid","remedy","kind","transient"}, or a note without the last two for
 * KIND_NONE. Pass 0 for no PID, -1 for no fd and "" for no path.
 */
json_t *blocker_new(enum error_kind kind, pid_t pid, int fd, const char *path, const char *reason,
		    const char *remedy);

#endif
