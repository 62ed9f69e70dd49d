/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restarts a detached application on the node where it exited. The supervisor executes `ssi-run --again` with
 * the current options as arguments and the start record (start_record.h) as stdin.
 */
#ifndef SSI_RUN_RESTART_H
#define SSI_RUN_RESTART_H

void restart_request(void);
/*
 * Call after the supervisor's loop has ended. Re-executes ssi-run if a restart was requested, and returns
 * otherwise.
 */
void restart_if_requested(void);

#endif
