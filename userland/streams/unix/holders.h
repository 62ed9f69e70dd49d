/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the other processes of this node that have a connection of a frozen application. The functions scan /proc. */
#ifndef SSI_STREAMS_HOLDERS_H
#define SSI_STREAMS_HOLDERS_H

#include <stdint.h>
#include <sys/types.h>

enum { HOLDERS_READ = 1, HOLDERS_WRITE = 2 };

/* Return how processes other than the application, `worker` and ssi-streams have an anonymous pipe open. */
unsigned int holders_of_pipe(const char *app, pid_t worker, uint32_t inode);
/* Return a duplicate of the socket that `sock` is connected to, or -1. `app` is NULL outside a migration. */
int holders_copy_peer(const char *app, int sock);
/* Return a duplicate of a socket, or -1. *holder is a guess or 0, and receives the process that has the socket. */
int holders_copy_socket(ino_t inode, pid_t *holder);
/* A scan serves all requests of one dump or restore. */
void holders_forget(void);

#endif
