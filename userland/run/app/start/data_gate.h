/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps ssi-init from running the program before the application is on the node with its --data directories
 * (start_at_data.c). This node may have other directories with the same paths, so ssi-init waits for a
 * directory that only the supervisor on the right node creates.
 */
#ifndef SSI_RUN_DATA_GATE_H
#define SSI_RUN_DATA_GATE_H

/*
 * Call before the start. Closes the gate if netd has located the directories on another node.
 * Returns 0, or -ECANCELED after printing why the directories are unusable.
 */
int data_gate_prepare(void);
bool data_gate_is_closed(void);
/* Returns the NULL-terminated list of what ssi-init has to wait for. */
char *const *data_gate_awaited(void);
/* Call when the application and its directories are both on this node. */
void data_gate_open(void);
void data_gate_remove(void);

#endif
