/* SPDX-License-Identifier: GPL-2.0 */
/* Applies the part of a unit's sandbox that is process state. */
#ifndef SSI_INIT_CONFINE_H
#define SSI_INIT_CONFINE_H

/*
 * `text` is the value of INIT_CONFINEMENT, or NULL to set only the ambient capabilities. Call it after a change of the
 * user that has kept the permitted capabilities, and directly before execve(). Returns 0, or -1 with errno.
 */
int confine_process(const char *text, unsigned long long ambient);

#endif
