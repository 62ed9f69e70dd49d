/* SPDX-License-Identifier: GPL-2.0 */
/* Traffic generator in carried_talk.c, shared with carried_played.c. Any failure exits the process. */
#ifndef CARRIED_TALK_H
#define CARRIED_TALK_H

#include <stddef.h>
#include <sys/types.h>

#define PERIOD 100003 /* length of the repeating data pattern; also the maximum write size */

enum { STREAM, PACKETS, PIPES, WAYS };

/* Starts threads that write to `to` and verify the data echoed on `from`. */
void talk_begin(int way, int from, int to);
size_t talk_came(int way);
/* talk_stop() shuts down the sending side. talk_check() then verifies that all data was echoed. */
void talk_stop(void);
void talk_check(void);
/* Shuts down all kTLS connections of a process. */
void cut(pid_t pid);

void played(int moves);

#endif
