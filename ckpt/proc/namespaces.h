/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Avoids dumping namespaces that hold no state. Call these functions in the application's PID namespace
 * before CRIU starts.
 */
#ifndef SSI_CKPT_SPACES_H
#define SSI_CKPT_SPACES_H

#include <sys/types.h>

/*
 * Joins the time namespace of `root`. Also joins its IPC namespace if that is empty and `ipc` says that the
 * restore will use a fresh one. Returns true if the IPC namespace was joined; the caller must then check
 * that it is still empty during the freeze.
 */
bool spaces_join(pid_t root, bool ipc);
bool spaces_ipc_empty(void);
/* Joins /proc/ROOT/ns/WHAT. `type` is its CLONE_NEW flag. Returns 0 or -errno. */
int spaces_enter(pid_t root, const char *what, int type);

#endif
