/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Makes the sockets that this node holds for absent applications match their lists. A home node also creates those that it
 * lacks, because it has rebooted or because they were bound on another node.
 */
#ifndef SSI_STREAMS_PROVIDE_H
#define SSI_STREAMS_PROVIDE_H

void provide_sockets(void);

#endif
