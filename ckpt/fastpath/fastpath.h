/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The fast path migrates established TCP connections in bulk. CRIU spends more than fifty system calls on
 * each socket, and its check of epoll entries is quadratic, so these connections are hidden from it.
 *
 *   source  supervisor  fastpath_pays()      before the freeze
 *           worker      fastpath_load()      before the freeze
 *                       fastpath_export()    writes FASTPATH_IMAGE when the processes are frozen
 *           CRIU        preload/hide.c       omits the exported fds and their epoll entries
 *           supervisor  fastpath_verify(), fastpath_silence(); on an abort, fastpath_unsilence()
 *   target  worker      fastpath_restore_begin()
 *           processes   preload/install.c    creates the sockets in repair mode, and their epoll entries
 *           worker      fastpath_restore_check()
 *           supervisor  fastpath_verify()
 *           worker      fastpath_activate()  when the processes are about to resume
 *
 * The source never closes a socket, so a failed dump leaves the processes intact. CRIU migrates each socket
 * that is not exported. All functions that take `dir` do nothing if it has no FASTPATH_IMAGE. PID lists are
 * 0-terminated and hold PIDs of the caller's namespace. Errors are negative errnos.
 */
#ifndef SSI_CKPT_FASTPATH_H
#define SSI_CKPT_FASTPATH_H

#include <stdbool.h>
#include <sys/types.h>

#include "ckpt/error.h"

struct ckpt_open;

/* Returns true if the running processes have enough connections. */
bool fastpath_pays(const pid_t *pids);
/* Loads the BPF iterator. Without it, fastpath_export() exports nothing. */
int fastpath_load(void);
int fastpath_export(const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX]);

/*
 * Checks that `all` has every exported fd, and removes these fds from it, so that later steps spend no time
 * on them. `connected` is false if a checkpoint was restored without its connections. Returns the number of
 * fds.
 */
int fastpath_verify(struct ckpt_open *all, const char *dir, bool connected, char error[CKPT_ERROR_MAX]);
/*
 * Puts the exported sockets into repair mode, so that they send no FIN or RST when the processes are killed.
 * The processes must not run until fastpath_unsilence(), which is also needed after an error.
 */
int fastpath_silence(const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX]);
void fastpath_unsilence(const pid_t *pids, const char *dir);

/* Validates the image and tells the processes whether to connect their sockets. */
int fastpath_restore_begin(const char *dir, bool connected, char error[CKPT_ERROR_MAX]);
/* Checks that every restored process has completed its part. */
int fastpath_restore_check(char error[CKPT_ERROR_MAX]);
/* Takes the restored connections out of repair mode. */
void fastpath_activate(void);

#endif
