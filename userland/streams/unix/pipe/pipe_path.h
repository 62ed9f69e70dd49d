/* SPDX-License-Identifier: GPL-2.0 */
/* Gives the reader of a relayed named pipe its path on the new node, so that its processes can open the pipe again. */
#ifndef SSI_STREAMS_PIPE_PATH_H
#define SSI_STREAMS_PIPE_PATH_H

#include <sys/types.h>

struct endpoint;
struct saved_state;

/*
 * Replace the anonymous pipe of a new endpoint with a named one in the mount namespace of `pid`, unless the path is in use or
 * its directory is missing. This function owns `end`, the application's end, and returns the one that is valid afterwards.
 */
int pipe_path_provide(struct endpoint *h, const struct saved_state *p, pid_t pid, int end);
/* May the application still open the pipe, although it has closed it? */
bool pipe_path_can_be_reopened(const struct endpoint *h);
/* Call before closing the endpoint. The path stays if the application still runs here. */
void pipe_path_remove(const struct endpoint *h);

#endif
