/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What follows the exit of the main process: with --kill-mode control-group the other processes get time to exit, and
 * then the commands of --post-stop run. The application keeps its name and ports meanwhile, and cannot migrate.
 */
#ifndef SSI_RUN_AFTERMATH_H
#define SSI_RUN_AFTERMATH_H

/* Calls app_ended() with this wait status, at once if there is nothing to do. */
void aftermath_begin(int status);
bool aftermath_is_running(void);
/* Signals all processes but ssi-init and the main process. Returns 0. */
int aftermath_signal(int sig);

#endif
