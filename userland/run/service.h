/* SPDX-License-Identifier: GPL-2.0 */
/* Turns the definition of a service into the options of a start; see lib/proto/options/service.h. */
#ifndef SSI_RUN_SERVICE_H
#define SSI_RUN_SERVICE_H

#include "userland/run/app/options/opts.h"

/* Like opts_parse(), but also accepts the two command lines that read a definition. */
enum opts_result service_parse(struct run_opts *o, int argc, char **argv);
/* Returns the definition that is being started if its unit needs a probe, or NULL. */
json_t *service_probed_definition(void);

#endif
