/* SPDX-License-Identifier: GPL-2.0 */
/* Finds BPF programs of other software that see an interface's packets before the data path does. */
#ifndef SSI_TCX_H
#define SSI_TCX_H

#define TCX_NAME_SIZE 16

/*
 * If the data path is attached to this direction of the interface but is not its first program, returns the
 * ID of the first and sets `name`. Otherwise, or without the privilege to find out, returns 0.
 */
unsigned int tcx_ahead(int ifindex, bool egress, char name[TCX_NAME_SIZE]);

#endif
