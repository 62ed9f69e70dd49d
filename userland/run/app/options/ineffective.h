/* SPDX-License-Identifier: GPL-2.0 */
/* Options that have no effect beside the others. One that has nothing to act on only causes a warning. */
#ifndef SSI_RUN_INEFFECTIVE_H
#define SSI_RUN_INEFFECTIVE_H

#include "userland/run/app/options/opts.h"

/* `definition` is that of the service from which the options come, or NULL. Returns false after printing an error. */
bool check_ineffective_options(const struct run_opts *o, json_t *definition);

#endif
