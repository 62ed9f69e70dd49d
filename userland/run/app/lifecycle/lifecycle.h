/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The stages of a running application, as a service manager has them: it starts until it is ready and the
 * commands of --post have run, can then be reloaded, and is stopped within a timeout. The stage migrates with
 * the application. ssi-init runs the commands of --pre and follows a forking daemon (init_protocol.h).
 */
#ifndef SSI_RUN_LIFECYCLE_H
#define SSI_RUN_LIFECYCLE_H

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>

#include "userland/run/app/control.h"

bool lifecycle_is_forking(void);
bool lifecycle_is_notify(void);
/* Returns true if the start is reported through $NOTIFY_SOCKET. */
bool lifecycle_needs_notify(void);
/* Returns true if an option says how to stop the application. */
bool lifecycle_has_stop(void);
/* Returns the value of --stop-timeout, or -1 if there is no limit. */
int lifecycle_stop_ms(void);
/* The same for --start-timeout, whose default is at least the start period of the image's HEALTHCHECK. */
int lifecycle_start_ms(void);
/* Returns true if the application was killed because it had not exited in time. */
bool lifecycle_stop_timed_out(void);

void lifecycle_begin(pid_t chosen_pid);
bool lifecycle_is_starting(void);
void lifecycle_rearm_start_timer(void);
/* Returns "starting" for the hello. */
bool lifecycle_may_be_unready(void);
/* Returns the main process's PID as the application sees it. */
pid_t lifecycle_main_pid(void);
/* Call for each signal. Returns true if it is kept for a forking daemon whose PID is not known yet. */
bool lifecycle_defers_signal(int sig);
/* Returns true if the processes can be dumped without ssi-init. The target then expects the program at MAIN_PID. */
bool lifecycle_can_omit_init(const pid_t *pids);
/* Handles one line of an sd_notify message. */
void lifecycle_notified(const char *line);
/* Runs --stop, sends the stop signal, and kills the application. Each step has its own timeout. Repeats are ignored. */
void lifecycle_stop(void);
/*
 * With --kill-mode control-group, sends the stop signal to the other processes, once. After the exit of the main process,
 * returns the time that remains for them.
 */
int lifecycle_signal_others(void);
/* Tells the user and netd that processes are killed at the end of the stop timeout. */
void lifecycle_report_timeout(void);
/* From now on, kills the application if it is fenced while the machine shuts down. */
void lifecycle_expect_exit(void);
/* Call when the application has exited. Returns the wait status to report. */
int lifecycle_ended(int status);

/* As in systemd, the command of --reload may outlast the program, whose exit it may have caused. */
bool lifecycle_awaits_reload(void);
/* Returns a sentence if the application is starting, reloading or stopping, and otherwise NULL. */
const char *lifecycle_transition(void);
/* Returns the reason why a request cannot use the program now, or NULL. A freeze must not include a running command. */
const char *lifecycle_obstacle(bool freezes);

/* Transfer the stage through the image directory. lifecycle_export() returns 0 or -errno. */
int lifecycle_export(const char *dir);
void lifecycle_import(const char *dir, bool from_checkpoint);

#endif
