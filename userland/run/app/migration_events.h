/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Supervisor side of lib/proto/supervisor/notice.h: tracks the subscribed processes and notifies them of migrations and
 * checkpoints.
 */
#ifndef SSI_RUN_NOTICE_H
#define SSI_RUN_NOTICE_H

#include "userland/lib/proto/messages/message.h"
#include "userland/run/app/control.h"

/* Creates the socket and exports its path in the environment for the application. Returns 0 or -errno. */
int notice_open(void);
void notice_close(void);

/* Returns the number of subscribers. */
unsigned int notice_count(void);
/* Adds a loss if a subscriber would get no notice, or with `is_due` if one has not got it yet. */
void notice_check(json_t *notes, bool is_due);
/*
 * Handler of the `notice` request. Notifies all subscribers and replies when each is ready or has timed
 * out.
 */
void notice_tell(struct supervisor_request rq, const struct notice_request *args);
/*
 * Tells the subscribers that the announced operation was aborted or has finished, and that they remain on
 * this node.
 */
void notice_stayed(void);

/*
 * Save the subscriber list for the images, and load it while the restored processes are still frozen.
 * `state` is borrowed and may be NULL.
 */
json_t *notice_export(void);
void notice_import(json_t *state);
/* Tells the resumed subscribers their new node. `kept` is true after a restore from a checkpoint. */
void notice_arrived(bool kept);
/* Drops all subscribers when the application no longer runs on this node. */
void notice_forget(void);

#endif
