/* SPDX-License-Identifier: GPL-2.0 */
/* New options for a running instance of a service. The handler of the request is op_update(). */
#ifndef SSI_RUN_UPDATE_H
#define SSI_RUN_UPDATE_H

#include "userland/run/app/options/opts.h"

/* Returns a new object with the options that a running supervisor can take over. */
json_t *update_describe(const struct run_opts *o);

#endif
