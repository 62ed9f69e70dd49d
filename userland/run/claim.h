/* SPDX-License-Identifier: GPL-2.0 */
/* Start of a new application: claiming its name from netd, and moving it to its data directories. */
#ifndef SSI_RUN_CLAIM_H
#define SSI_RUN_CLAIM_H

#include <jansson.h>

#define START_LONGER "EXTEND_TIMEOUT_USEC=60000000" /* for systemd, while a start waits for its data */

/* claim.c */
/* For --share, appends @NODE to the name. Returns 0, or an exit code after printing an error. */
int claim_share_name(void);
json_t *claim_command(void); /* returns the command line as one string, for display */
int claim_begin(void);	     /* returns 0, or an exit code after printing an error */
/*
 * Call after the `go` request has started the application. With `ports_full`, netd would refuse a new
 * load-balanced port, so the caller of --detach waits longer to learn of that.
 */
void claim_started(bool ports_full);

/* start_at_data.c: migrates the started application to its data directories if they are on another node. */
void start_at_data(void);

#endif
