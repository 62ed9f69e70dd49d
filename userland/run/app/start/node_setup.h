/* SPDX-License-Identifier: GPL-2.0 */
/* Prepares this node for an application that starts or arrives: --replaces and --directory. */
#ifndef SSI_RUN_NODE_SETUP_H
#define SSI_RUN_NODE_SETUP_H

/* Returns 0, or -errno after printing an error. */
int node_setup(void);
/* The package of a unit expects its data directory on every node; see lib/appfiles/data_place.h. */
void node_mark_packaged_data(void);
/* The number in a stale PID file would soon be that of another process of the application. */
void node_remove_pid_file(void);
/* Call this when the application has left this node. */
void node_release_directories(void);
/* After an exit on this node, removes a unit's PID file, and the runtime directories that no other application uses. */
void node_clean_up(void);

#endif
