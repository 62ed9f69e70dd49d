/* SPDX-License-Identifier: GPL-2.0 */
/* Options that have no effect beside the others. Earlier releases have accepted them, so they only cause a warning. */
#ifndef SSI_RUN_INEFFECTIVE_H
#define SSI_RUN_INEFFECTIVE_H

#include "userland/run/app/options/opts.h"

/* `definition` is that of the service from which the options come, or NULL. */
void warn_of_ineffective_options(const struct run_opts *o, json_t *definition);

#endif
