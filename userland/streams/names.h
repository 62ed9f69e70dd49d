/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps the names of UNIX sockets up to date; names/README.md describes the parts. */
#ifndef SSI_STREAMS_NAMES_H
#define SSI_STREAMS_NAMES_H

#include <stdint.h>

/* Load the BPF programs. */
void names_begin(void);
/* Return the time of the next call. */
int64_t names_turn(int64_t now_ms);
/* The view, a local application's list or a held socket has changed. The next turn acts on that. */
void names_changed(void);
/* Read the view and this node's sockets now, if they have changed. */
void names_refresh(void);
/* Handle STREAMS_NODE_SOCKETS. Return 0 or -errno. */
int names_write_node_sockets(int file);

#endif
