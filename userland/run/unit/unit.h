/* SPDX-License-Identifier: GPL-2.0 */
/* What the rest of ssi-run needs for packaged units. */
#ifndef SSI_RUN_UNIT_H
#define SSI_RUN_UNIT_H

#include "userland/run/app/options/opts.h"

/* The modes of lib/proto/options/unit.h. They return an exit status. */
int unit_describe_main(const char *name);
int unit_block_main(char *const *units);
int unit_action_main(const char *action, const char *unit);

/* Replaces a translation that has "probe" with that of this node's unit. Returns 0, or -errno after printing an error. */
int unit_read_for_start(json_t *definition);
/* Creates the start record of a service whose definition has a unit with "probe". Returns 0, or -errno after printing an error. */
int unit_capture_start(struct run_opts *o, json_t *definition, bool is_trial);

#endif
