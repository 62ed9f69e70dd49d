/* SPDX-License-Identifier: GPL-2.0 */
/* Tells the supervisors which sockets their applications must see, and which of this node's they must not. */
#ifndef SSI_STREAMS_LISTS_H
#define SSI_STREAMS_LISTS_H

/* Send the list of its home (ckpt/external/home_list.h) to each supervisor whose list has changed. */
void lists_send(void);
/* Make the supervisors of this home's applications apply their lists again. */
void lists_repeat(const char *home);
/* Handle STREAMS_HIDDEN. Return 0 or -errno. */
int lists_write_hidden(const char *home, int file);

#endif
