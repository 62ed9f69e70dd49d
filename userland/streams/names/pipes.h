/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Gives each named pipe an inlet on the other nodes of its home (unix/pipe/named_pipe.h). In the lists of socket_names.h, the key
 * "pipes" has {PATH: description} for the pipes that the node's or the application's programs read or have read, and
 * for the home's pipes without a reader.
 */
#ifndef SSI_STREAMS_NAMES_PIPES_H
#define SSI_STREAMS_NAMES_PIPES_H

#include <jansson.h>
#include <stdint.h>

/* Return a copy of a list with the pipes of a visitor, or with those of this node's home if `app` is NULL. */
json_t *pipes_add_to_list(json_t *list, const char *app);
/* The view has changed. The first list of this node must have its pipes, because an application starts as soon as it arrives. */
void pipes_note_view(void);
/* Create, open, close and remove inlets as the view requires. */
void pipes_follow(void);
/* The application is about to be frozen. */
void pipes_prepare(const char *app);
/* Handle STREAMS_TAKE_HOME_PIPES and STREAMS_GIVE_HOME_PIPES, which bridge the time until the target has the lists. */
int pipes_save_home(const char *app, int file);
int pipes_restore_home(const char *app, int file);
/* An application no longer runs here, and may have been the last one with its home's covers. */
void pipes_left(void);
/* The application has exited. If it is NULL, ssi-streams is about to. */
void pipes_ended(const char *app);
/* Scan for readers. Return the time of the next call. */
int64_t pipes_turn(int64_t now_ms);

#endif
