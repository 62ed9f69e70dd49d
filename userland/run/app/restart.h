/* SPDX-License-Identifier: GPL-2.0 */
/* Restarts a detached application on the node where it exited, with its original options and environment. */
#ifndef SSI_RUN_AGAIN_H
#define SSI_RUN_AGAIN_H

/* Requests a restart. Call it before killing the application, while its environment can still be read. */
void restart_prepare(void);
void restart_forget(void);
/*
 * Call after the supervisor's loop has ended. Re-executes ssi-run if a restart was requested, and returns
 * otherwise.
 */
void restart_start(void);

#endif
