/* SPDX-License-Identifier: GPL-2.0 */
/* Names the person or the unit behind a command, also if the command comes from another node. */
#ifndef SSI_ACTOR_H
#define SSI_ACTOR_H

#include <jansson.h>
#include <sys/types.h>

#define ACTOR_SIZE 64
/* netd sets this variable for a process that it starts for a user of another node. */
#define ACTOR_VARIABLE	   "NETSSI_USER"
#define ACTOR_SETTING_SIZE (sizeof(ACTOR_VARIABLE "=") + ACTOR_SIZE)

void actor_of_process(pid_t pid, char actor[ACTOR_SIZE]);
/* Adds the actor of a local process to the hello of a stream, and returns the hello. */
json_t *actor_add_to_hello(json_t *hello, pid_t pid);
/* Returns "VARIABLE=ACTOR" for the process that serves the stream, or NULL if the other node has named nobody. */
char *actor_setting_of_hello(json_t *hello, char setting[ACTOR_SETTING_SIZE]);

#endif
