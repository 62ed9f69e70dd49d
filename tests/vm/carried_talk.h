/* SPDX-License-Identifier: GPL-2.0 */
/* The program of carried_talk.c, for carried_played.c. What fails ends the process. */
#ifndef CARRIED_TALK_H
#define CARRIED_TALK_H

#include <stddef.h>
#include <sys/types.h>

#define PERIOD 100003 /* of the bytes; no write is longer */

enum { STREAM, PACKETS, PIPES, WAYS };

/* From now on it writes to `to`, and compares what comes from `from`. */
void talk_begin(int way, int from, int to);
size_t talk_came(int way);
/* It ends its side; then, that all has come back. */
void talk_stop(void);
void talk_check(void);
/* Breaks the connections of a process that the kernel encrypts. */
void cut(pid_t pid);

void played(int moves);

#endif
