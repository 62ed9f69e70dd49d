/* SPDX-License-Identifier: GPL-2.0 */
/* Private to the files that implement opts.h. */
#ifndef SSI_RUN_OPTS_INT_H
#define SSI_RUN_OPTS_INT_H

#include "userland/run/app/options/opts.h"

void opts_print_help(void);
/* Sets the IDs, groups, home directory and shell. Returns 0, or -1 after printing an error. */
int opts_resolve_user(struct run_opts *o);
/* Replaces the settings and the unit's limits with the fields of `from`. */
void opts_take_settings(struct run_opts *o, json_t *from);

#endif
