/* SPDX-License-Identifier: GPL-2.0 */
/* Start of a new application: claiming its name from netd, and moving it to its data directories. */
#ifndef SSI_RUN_CLAIM_H
#define SSI_RUN_CLAIM_H

/* claim.c */
/* For --share, appends @NODE to the name. Returns 0, or an exit code after printing an error. */
int claim_share_name(void);
int claim_begin(void);	  /* returns 0, or an exit code after printing an error */
void claim_started(void); /* call after the `go` request has started the application */

/* remote_start.c: migrates the started application to its data directories if they are on another node. */
void follow_begin(void);

#endif
