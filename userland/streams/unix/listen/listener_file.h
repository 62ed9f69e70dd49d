/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A socket that its home node holds (listener.h) has two files: the one here, and the application's own. Changes of the
 * application's file arrive with its list. Changes that a program of this node makes go the other way as edits (names/edits.h).
 * If both change the same property at once, this node's change counts as the later one.
 */
#ifndef SSI_STREAMS_LISTENER_FILE_H
#define SSI_STREAMS_LISTENER_FILE_H

#include <jansson.h>

#include "userland/lib/proto/relay/streams.h"

/* Give a held socket the name to which the application has renamed its own. */
void listener_rename(const char *app, const char *from, const struct streams_name *to);
/* Return a number that changes when a file is renamed, linked, removed or given another owner or mode. */
uint64_t listener_files_stamp(void);
/* Compare each file with the application's list, apply the application's changes of owner, mode and server, and update the edits. */
void listener_files_follow(void);
/* Return the time at which that call is due, because an edit has delayed its clients for too long. */
int64_t listener_files_next_ms(void);
/* Return the edits, which the caller owns. */
json_t *listener_files_edits(void);
/*
 * The node's list has `entry` at `path`. Return it as other nodes must see it: each further path of a held socket is a link to the
 * application's name for it. Return NULL while that name is about to change. The caller owns the result.
 */
json_t *listener_file_entry(const char *path, json_t *entry);

#endif
