/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds migration blockers and the target's prerequisites while the processes run. PID lists hold host PIDs
 * and are 0-terminated.
 */
#ifndef SSI_CKPT_REFUSALS_H
#define SSI_CKPT_REFUSALS_H

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>

#include "ckpt/error.h"

/* Remedies for a connection or pipe whose other end is outside the application. */
#define CHECK_TOGETHER "start both ends as one application (ssi-run sh -c '...')"
#define CHECK_FOLLOW   "run `netctl set streams auto` to relay it; or " CHECK_TOGETHER

/*
 * Returns an array of blocker_new() objects, which is empty if nothing blocks migration.
 * The caller frees it.
 *
 *   pipes     inodes of the three stdio pipes, which may lead outside the application
 *   data      data directories to migrate
 *   root      root process of the images
 *   ipc_host  the application uses the host's IPC namespace
 *   shadow    finds the blockers of a shadow instead
 *   parted    receives the refusals that do not apply if both nodes run ssi-streams; may be NULL
 *   notes     receives, in the same format, the state that is not migrated; may be NULL
 */
json_t *ckpt_find_blockers(const pid_t *pids, const uint64_t pipes[3], char *const *data, pid_t root,
			   bool ipc_host, bool shadow, json_t *split_conns, json_t *notes);
/* Formats the first refusal as one line. Returns its remedy, which is valid as long as the array. */
const char *ckpt_format_first_refusal(json_t *list, char *out, size_t size);
/*
 * Returns the resources that the target must provide, except files in the `data` directories. The caller
 * frees the result. The keys are:
 *
 *   PATH           a file or directory:
 *       "size"     -1 for a directory
 *       "grows"    open for writing
 *       "code"     mapped with PROT_EXEC
 *       "cwd"      length of the prefix of PATH that is a working directory, to suggest for --data
 *       "owner"    [uid, gid]; omitted for logs opened by root
 *       "own"      the process's user owns the file
 *       "inode", "written" (mtime in ns)
 *       "unchanged" a takeover or restore requires exactly that mtime
 *       "shared"   netd adds the verdict of a probe; see netd/migration/check/files/shared_paths.h
 *       "log"      the target may create it: [mode, uid, gid, content, owner of its parent, ACLs?]; only a lock file,
 *                  a PID file or a directory has a content
 *       "locks"    locks held on the file; see lib/appfiles/file_lock.h
 *       "made"     a runtime file that is copied: {"above": owner of its parent,
 *                  "numbered": named after its process's PID}
 *   +PATH          a closed runtime file that is copied: {"size", "inode"}
 *       "found"    that file is older than the application, so the target may have its own
 *       "of_unit"  see created_file_is_of_unit()
 *   >PATH          the same for a directory, symlink or named pipe: {"type", "uid", "link", "of_unit"}
 *   $ROOT          the totals of those files: {"bytes", "inodes", "linked", "streamed"}; see files/runfiles_stream.h
 *   <PATH          the supervisor adds a configuration file that the service keeps reading: {}
 *   -DIR           a directory with open files for which the list has no space: {}
 *   |PATH          a named pipe: {"grows", "owner", "own", "made"}
 *   =PATH          a UNIX socket and its owner: {"uid"}
 *   =@THEX         an abstract socket of type T with the name HEX: {"name": printable name}
 *   ADDRESS        an IP address that a socket is bound to: {}
 *   :ADDRESS:PORT  a loopback UDP service: {"taker": the program that serves it here}
 *   %NAME          an interface used for multicast: {"name", "networks"}; see lib/kernel/net/interface.h
 *   ^PATH          the executable of a process; netd may add "locates_itself"
 *   ~NAME          a user who must have the same UID: {"uid"}
 *   !SYSCTL        a limit of the kernel: {"least"} or {"most"}; "besides" names the sysctl that counts its
 *                  present use, and "smallest_ring" is the number of requests of the smallest Linux AIO context
 *   &PORT/PROTOCOL the sockets on a port: {"bound", "reused"}; the latter may share it with another program
 *   *TEXT          something that the target tries out: {"kind"}; see netd/migration/check/kernel_probes.h
 *   *DIR/          a directory with a deleted file: {"kind": "deleted"}; see netd/migration/check/files/private_paths.h
 *   ?PATH          a path that only has to exist: {"reason", "remedy"}, and "inode" if it must be the same
 *
 * `shadow` omits what a takeover does without. `frozen` is NULL, or the result of the next function, and takes precedence.
 */
json_t *ckpt_list_target_requirements(const pid_t *pids, char *const *data, bool shadow, json_t *frozen);
/*
 * Returns the entries for the files and sockets of the frozen processes of a round. Also adds the logs that were opened or
 * rotated just before the freeze to the list in `images`. Returns NULL if that list cannot be written.
 */
json_t *ckpt_list_needs_of_round(const pid_t *pids, char *const *data, const char *images);

/*
 * Checks that are repeated during the freeze.
 *
 * ckpt_find_external_conn_blockers() returns the ckpt_find_blockers() refusals for connections to outside programs that cannot be
 * relayed; the caller frees them. If `follow` is not NULL, it receives the relayable connections in the
 * format of loopback_conns_queue_packets_on_source(). It takes `node`, which is the result of ckpt_node_inet_socket_table_read().
 *
 * ckpt_check_no_new_mounts() returns -errno with a message in `error` if the program has mounted a file system
 * since ckpt_find_blockers(), because that mount would be lost.
 */
struct inet_socket_table;
struct inet_socket_table *ckpt_node_inet_socket_table_read(void);
void ckpt_node_inet_socket_table_free(struct inet_socket_table *node);
json_t *ckpt_find_external_conn_blockers(const pid_t *pids, struct inet_socket_table *node, json_t *follow);
int ckpt_check_no_new_mounts(const pid_t *pids, char error[CKPT_ERROR_MAX]);
/* Returns the notes of the checks during the freeze, or NULL if there are none. The caller frees them. */
json_t *ckpt_load_notes_of_checks_in_freeze(const char *images);

#endif
