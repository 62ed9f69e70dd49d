/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Creates the sockets of this node's applications that run elsewhere, if this node does not hold them because it has
 * rebooted or because they were bound on another node. For other homes, it creates only abstract names (abstract.h).
 */
#ifndef SSI_STREAMS_PROVIDE_H
#define SSI_STREAMS_PROVIDE_H

/* Create the sockets that the view lists, and close those that it no longer lists. */
void provide_sockets(void);

#endif
