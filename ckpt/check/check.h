/* SPDX-License-Identifier: GPL-2.0 */
/* Internal interface between the parts of ckpt_find_blockers(), such as check.c, check_inet.c and check_files.c. */
#ifndef SSI_CKPT_CHECK_H
#define SSI_CKPT_CHECK_H

#include "ckpt/files/file_checks.h"
#include "ckpt/proc/refusal.h"
#include "ckpt/sockets/socket_checks.h"

/*
 * check_inet.c. check_collect_node_inet_sockets() must be called first; with `keys` it also finds sockets that use MD5
 * signatures. `fd` is our duplicate of the socket.
 */
int check_collect_node_inet_sockets(struct migration_check *c, bool keys);
void check_inet_socket_migratable(struct migration_check *c, const struct ckpt_process_fd *f, int fd);

/* check_namespaces.c */
void check_namespaces_migratable(struct migration_check *c, pid_t pid);
void check_namespace_fd_migratable(struct migration_check *c, const struct ckpt_process_fd *f);

/* Sets the "with" field of the last entry in `split_conns` to the name of the peer. */
void check_set_last_external_conn_peer_name(struct migration_check *c, const char *who);

/* check_peers.c. Call it after all the application's sockets have been collected. */
void check_node_local_connections_migratable(struct migration_check *c);
/* Formats a process for messages, for example "redis-server (pid 12)". */
void check_format_process_name(pid_t pid, char *out, size_t size);
/*
 * Returns true if this pipe or connection end is in an SCM_RIGHTS message that the application has not
 * read. It then migrates with the application.
 */
bool check_is_inode_in_unread_scm_rights(struct migration_check *c, struct held_inode inode);
/* Adds the loopback UDP services that the processes send to, for ckpt_list_target_requirements(). */
void target_require_loopback_udp_services(json_t *files, const pid_t *pids);

/* check_reopen.c */
void check_files_can_be_reopened(struct migration_check *c);

/*
 * needs_kernel.c. All add to a ckpt_list_target_requirements() list. target_require_path() returns the new entry, for which the target
 * refuses with `reason` and `remedy` if `path` does not exist.
 */
void target_require_kernel_features(json_t *list, const pid_t *pids);
json_t *target_require_path(json_t *list, const char *path, const char *reason, const char *remedy);
void target_require_sysctl_minimum(json_t *list, const char *sysctl, long least, long granted);
void target_require_network_interface(json_t *list, const char *name);

/* check_descriptors.c. check_refuse_unsupported_fd() returns true if it has refused the fd. */
bool check_refuse_unsupported_fd(struct migration_check *c, const struct ckpt_process_fd *f);
void check_unread_scm_rights_fds_migratable(struct migration_check *c, const struct ckpt_process_fd *f,
					    int fd,
					    void (*check_fd)(void *c, const struct ckpt_process_fd *f));

/* check_outsiders.c */
void check_sharing_with_outsiders(struct migration_check *c);

/* check_epoll.c */
void check_epoll_fd_migratable(struct migration_check *c, const struct ckpt_process_fd *f);

/* check_signals.c */
void check_signals_and_timers_migratable(struct migration_check *c, pid_t pid);

/* check_mappings.c */
void check_memory_mappings_migratable(struct migration_check *c, pid_t pid);

/* check_aio.c. target_require_aio_rings() adds to a ckpt_list_target_requirements() list. */
void check_refuse_pending_aio_poll_requests(struct migration_check *c);
void target_require_aio_rings(json_t *list, const pid_t *pids);

/* check_family.c */
void check_process_tree_restorable(struct migration_check *c);

/* check_limits.c */
void check_process_resource_limits(struct migration_check *c, pid_t pid);
void check_criu_pipe_count_limit(struct migration_check *c); /* needs pipe_ends */

/*
 * check_shared.c. check_is_zombie() returns true for a zombie, which shares nothing but compares equal to
 * other zombies in kcmp().
 */
void check_refuse_shared_mm_fs_or_fd_table(struct migration_check *c);
bool check_is_zombie(pid_t pid);

/*
 * check_files.c. check_stat_in_app_root() resolves `path` in the process's root. check_has_unrestorable_inotify_watches() returns true if
 * an inotify fd has watches that CRIU cannot reopen.
 */
int check_stat_in_app_root(pid_t pid, const char *path, struct stat *st);
bool check_has_unrestorable_inotify_watches(const struct migration_check *c, const struct ckpt_process_fd *f);
void check_overlayfs_inotify_watches_migratable(struct migration_check *c);
enum sqlite_evidence { SQLITE_NONE, SQLITE_OPEN, SQLITE_WRITABLE }; /* only the header proves the last */
/* Collects the files that are no database in the object `others`, and reads each only once. */
enum sqlite_evidence check_find_sqlite(const struct ckpt_process_fd *f, json_t *others);
void check_file_identity(struct migration_check *c, const struct ckpt_process_fd *f);
/* Refuses mounts below the data directories. */
void check_refuse_mounts_below_data_dirs(struct migration_check *c, pid_t pid, char *const *data);
/* Lists a pipe as a connection to relay, or refuses it. `f->fd` is -1 if the process waits to open it. */
void check_add_outside_pipe(struct migration_check *c, const struct ckpt_process_fd *f);

#endif
