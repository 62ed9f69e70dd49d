/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The fast path migrates established TCP connections in bulk. CRIU spends more than fifty system calls on
 * each socket, and its check of epoll entries is quadratic, so these connections are hidden from it.
 *
 *   source  supervisor  fastpath_meets_connection_threshold()             before the freeze
 *           worker      fastpath_prepare_export()                before the freeze
 *                       fastpath_export_sockets()           writes FASTPATH_IMAGE when the processes are frozen
 *           CRIU        preload/sockets/hide.c              omits the exported fds and their epoll entries
 *                       preload/sockets/hide_diag.c         omits their sockets from sock_diag
 *           supervisor  fastpath_verify_no_fds_lost_since_export(), fastpath_sockets_enter_tcp_repair(); on an abort, fastpath_sockets_leave_tcp_repair()
 *   target  worker      fastpath_restore_precreate_sockets()  creates unconnected sockets before the freeze
 *                       fastpath_restore_connect_during_dump()    connects the remote ones in repair mode during the dump
 *                       fastpath_restore_begin_connecting()    connects the rest while CRIU restores
 *           processes   preload/sockets/install.c           takes the sockets, and adds their epoll entries
 *           worker      fastpath_restore_await_sockets_installed()
 *           supervisor  fastpath_verify_no_fds_lost_since_export()
 *           worker      fastpath_activate_restored_sockets()         when the processes are about to resume
 *
 * Many connections are also pre-copied, so that the freeze connects only those that have changed; see precopy.h.
 *
 * If both nodes have ssi_core, the sockets are hidden and created in the same way, but the worker only
 * binds and connects them. The module exports, silences, imports and activates their state together with that
 * of the connections that CRIU sees.
 *
 * The source never closes a socket, so a failed dump leaves the processes intact. CRIU migrates each socket
 * that is not exported. All functions that take `dir` do nothing if it has no FASTPATH_IMAGE. PID lists are
 * 0-terminated and hold PIDs of the caller's namespace. Errors are negative errnos.
 */
#ifndef SSI_CKPT_FASTPATH_H
#define SSI_CKPT_FASTPATH_H

#include <sys/types.h>

#include "ckpt/job.h"

struct fastpath_socket_counts {
	unsigned int ipv4, ipv6;
	unsigned int loopback; /* among those */
};

/* The connections that an export may hide. */
enum fastpath_scope {
	FASTPATH_FOR_MODULE,	     /* those with other machines; ssi_core exports their queues */
	FASTPATH_REMOTE,	     /* those with other machines */
	FASTPATH_REMOTE_AND_RELAYED, /* also loopback connections with other programs */
};

/* Counts the connections of running processes approximately. Returns true if there are enough of them. */
bool fastpath_meets_connection_threshold(const pid_t *pids, struct fastpath_socket_counts *n);
/* Loads the BPF iterator. Without it, fastpath_export_sockets() exports nothing. */
int fastpath_load_bpf_iterator(void);
/* Also faults in the memory that the export of these processes will need. The caller's heap no longer shrinks. */
void fastpath_prepare_export(const pid_t *pids);
/* Predicts whether the export hides all these fds, which ascend and which only this stopped process has. */
bool fastpath_can_hide_fds_from_criu(pid_t pid, const int *fds, size_t n);
/*
 * `workers` ascend, and are the members of `pids` that CRIU does not see. It ends with
 * fastpath_skip_exported_fds_in_scans().
 */
int fastpath_export_sockets(const pid_t *pids, const pid_t *workers, const char *dir,
			    enum fastpath_scope scope, char error[CKPT_ERROR_MAX]);
/*
 * The export for a round of a shadow touches no socket. It hides the outer connections, which are restored as
 * reset, and adds the inner ones to `inner`; see sockets/inet/inner.h. Returns 1 if an inner one has unsent data.
 */
struct inode_set;
int fastpath_export_outer(const pid_t *pids, const pid_t *workers, const char *dir, struct inode_set *inner,
			  char error[CKPT_ERROR_MAX]);

/* Makes this process skip the exported fds when it lists fds, until fds_iteration_filter_clear(). */
void fastpath_skip_exported_fds_in_scans(const pid_t *pids, const char *dir);
/* The same, but the lists keep the loopback connections, of which ssi-streams must learn. */
void fastpath_skip_remote_fds_in_scans(const pid_t *pids, const char *dir);
/*
 * Checks that the processes have no fewer fds than at the export. The comparison with CRIU's images covers the
 * ones that were not exported. Returns the number of exported fds.
 */
int fastpath_verify_no_fds_lost_since_export(const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX]);
/*
 * Puts the exported sockets into repair mode, so that they send no FIN or RST when the processes are killed.
 * The processes must not run until fastpath_sockets_leave_tcp_repair(), which is also needed after an error.
 */
int fastpath_sockets_enter_tcp_repair(const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX]);
void fastpath_sockets_leave_tcp_repair(const pid_t *pids, const char *dir);

/* Sends the lists of precopy.h while the processes run. A failure only ends the pre-copy. Returns the bytes sent. */
uint64_t fastpath_precopy_send(const pid_t *pids, int stream);

/* Sockets that are missing later are created during the freeze. */
void fastpath_restore_precreate_sockets(struct fastpath_socket_counts expected);
/* Optional: serves that stream until it ends or the fd `until` is readable. `fence` is from socket_fence_fd(). */
void fastpath_restore_precopy(int stream, int fence, enum ckpt_tcp tcp, int until);
/* Returns the number of pre-copied connections that the image has confirmed. */
unsigned int fastpath_restore_count_precopied(void);
/* Optional: waits for the image to arrive in `dir`, and works on it until the fd `until` is readable. */
void fastpath_restore_connect_during_dump(const char *dir, enum ckpt_tcp tcp, int until);
/* Validates the image. The caller must not fork with a copy of its fds until fastpath_activate_restored_sockets(). */
int fastpath_restore_begin_connecting(const char *dir, enum ckpt_tcp tcp, char error[CKPT_ERROR_MAX]);
/* Waits for the connections, and checks that every restored process has completed its part. */
int fastpath_restore_await_sockets_installed(char error[CKPT_ERROR_MAX]);
/* Takes the restored connections out of repair mode. */
void fastpath_activate_restored_sockets(void);

#endif
