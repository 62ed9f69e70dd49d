/* SPDX-License-Identifier: GPL-2.0 */
/* Finds out before a start whether its command can be executed, so that a typing error ends no suspension. */
#ifndef SSI_RUN_COMMAND_CHECK_H
#define SSI_RUN_COMMAND_CHECK_H

/* Returns 0 unless the start is certain to fail. Otherwise prints the cause, and returns the start's exit status. */
int command_check(void);

#endif
