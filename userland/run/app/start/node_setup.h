/* SPDX-License-Identifier: GPL-2.0 */
/* Prepares this node for an application that starts or arrives: --replaces and --directory. */
#ifndef SSI_RUN_NODE_SETUP_H
#define SSI_RUN_NODE_SETUP_H

/* Returns 0, or -errno after printing an error. */
int node_setup(void);

#endif
