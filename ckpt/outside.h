/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The supervisor's part of a dump or restore. It acts on the processes from outside while the worker
 * (ckpt/job.h) runs in their namespaces. The order is:
 *
 *            processes         worker      supervisor
 *   dump     running                       ckpt_dump_prepare()
 *                              CKPT_READY
 *            stopped by CRIU               ckpt_dump_inspect_frozen_processes(), as soon as all are stopped
 *                              CKPT_HELD
 *            frozen                        ckpt_dump_recheck_blockers(), ckpt_dump_verify_and_save_non_criu_state()
 *            resume on abort               ckpt_dump_resume_conns_after_abort()
 *   restore  restored, frozen  CKPT_HELD   ckpt_restore_verify_and_import_conns(), ckpt_restore_sockopts_and_tcp_clocks()
 *            switched over                 ckpt_restore_after_switchover()
 *            complete        CKPT_RESUMES  ckpt_restore_activate_connections()
 *                              CKPT_RUNS
 *   both     running                       ckpt_restore_sched_attrs_after_resume()
 *
 * Errors are negative errnos, with a message in `error` where that parameter exists. PID lists hold host
 * PIDs and are 0-terminated.
 */
#ifndef SSI_CKPT_OUTSIDE_H
#define SSI_CKPT_OUTSIDE_H

#include "ckpt/job.h"
#include "ckpt/refusals.h"
#include "ckpt/sockets/sockets.h"

/* All pointers are borrowed. */
struct ckpt_supervisor_context {
	const char *dir;     /* image directory */
	const char *streams; /* dump: the application's name in ssi-streams; NULL disables relaying */
	const char *home;    /* dump: the application's home node, or "" if unknown */
	enum ckpt_tcp tcp;
	bool shadow;	      /* dump: a round of a shadow; see sockets/inet/inner.h */
	bool accepts;	      /* dump: also migrate connections waiting for accept() */
	bool relays_pending;  /* dump: ssi-streams can do that for localhost clients */
	bool fastpath;	      /* dump: the images may use the fast path (fastpath.h) */
	bool workers;	      /* dump: CRIU may omit worker processes (workers/workers.h) */
	int64_t frozen_at_ms; /* see struct ckpt_job */
	pid_t *(*pids)(void); /* returns the current processes; the caller frees the list */
	/*
	 * Reports a loss that no rollback can prevent, for the result of the command. `err` is -errno, or 0 if
	 * `what` names the cause.
	 */
	void (*lost)(enum error_kind kind, const char *what, int err, const char *remedy);
	json_t *notes; /* gets the losses that the dump finds, for which netd rolls back */
};

/*
 * Collects the state that can be read before the freeze. `data` is the NULL-terminated list of data
 * directories. Returns 0 or -errno.
 */
int ckpt_dump_prepare(const struct ckpt_supervisor_context *o, const pid_t *pids, char *const *data);
/* After ckpt_dump_prepare(), returns the value for `fastpath` in struct ckpt_job. */
bool ckpt_dump_uses_fastpath(void);
/*
 * Returns the processes that CRIU dumps, which the caller frees. The next two functions take this list, and the
 * others take all processes.
 */
pid_t *ckpt_dump_list_pids_for_criu(const struct ckpt_supervisor_context *o, const pid_t *pids);
/* Does the slow inspections of the frozen processes while CRIU is writing the images. */
void ckpt_dump_inspect_frozen_processes(const struct ckpt_supervisor_context *o, const pid_t *pids);
/*
 * Checks whether the processes have connected to an outside program (-EISCONN) or mounted a file system
 * since ckpt_find_blockers(). On error, the dump must be aborted.
 */
int ckpt_dump_recheck_blockers(const struct ckpt_supervisor_context *o, const pid_t *pids,
			       char error[CKPT_ERROR_MAX]);
/*
 * Compares CRIU's images with the kernel's state, and saves the state that CRIU does not cover. Returns the
 * number of TCP connections or -errno, with -ENOSPC if the image directory is full. `users` receives the
 * number of fds that refer to each of `pipes`.
 */
int ckpt_dump_verify_and_save_non_criu_state(const struct ckpt_supervisor_context *o, const pid_t *pids,
					     const uint64_t pipes[3], int users[3],
					     char error[CKPT_ERROR_MAX]);
/*
 * Keeps the fast path's sockets from sending a FIN or RST. It can overlap with the transfer, but must precede
 * its end, after which the application survives the death of these processes.
 */
void ckpt_dump_suppress_fin_and_rst(const struct ckpt_supervisor_context *o, const pid_t *pids);
/* Returns how many of the connections that ckpt_dump_verify_and_save_non_criu_state() counted take the fast path. */
int ckpt_dump_count_fastpath_sockets(void);
/*
 * After an aborted dump, resumes the connections that were exported or accepted on the application's
 * behalf.
 */
void ckpt_dump_resume_conns_after_abort(const struct ckpt_supervisor_context *o, const pid_t *pids);

/* Lists the fds like ckpt_fd_list_read(), without the connections that the fast path or ssi_core migrates. */
struct ckpt_fd_list *ckpt_list_fds_except_exported_conns(const struct ckpt_supervisor_context *o,
							 const pid_t *pids);
/*
 * Verifies the restored processes against the images, and then imports their connections, which stay
 * inactive. `all` comes from ckpt_list_fds_except_exported_conns().
 */
int ckpt_restore_verify_and_import_conns(const struct ckpt_supervisor_context *o, const pid_t *pids,
					 const struct ckpt_fd_list *all, char error[CKPT_ERROR_MAX]);
/* Does the restore steps that cannot fail. They overlap with the cluster's agreement on the switchover. */
void ckpt_restore_sockopts_and_tcp_clocks(const struct ckpt_supervisor_context *o, const pid_t *pids,
					  const struct ckpt_fd_list *all);
/* Call when this node owns the processes, before CRIU ends the repair mode of their connections. */
void ckpt_restore_after_switchover(const struct ckpt_supervisor_context *o);
/*
 * Refills the queues of the sockets, and activates the remaining connections. This cannot be undone, because some
 * sockets belong to ssi-streams too. All processes must exist, because messages name their senders.
 */
void ckpt_restore_activate_connections(const struct ckpt_supervisor_context *o);

/* Restores the scheduling attributes of the threads once the processes are running. */
void ckpt_restore_sched_attrs_after_resume(const pid_t *pids, const char *dir);

#endif
