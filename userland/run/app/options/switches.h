/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The options of ssi-run that have two states. One table parses them, sends them as the "flags" of the hello, reads
 * them back, and passes them on to a restart. Other nodes and checkpoints know these options by their flags, so a new
 * option belongs in settings.h instead.
 */
#ifndef SSI_RUN_SWITCHES_H
#define SSI_RUN_SWITCHES_H

#include "userland/run/app/options/opts.h"

/* Returns the name of the option at this index, or NULL at the end. */
const char *switch_name(size_t index, bool *has_value);
/* Returns false after printing an error. */
bool switch_parse(struct run_opts *o, const char *name, const char *value);
json_t *switches_to_flags(const struct run_opts *o);
void switches_from_hello(struct run_opts *o, json_t *hello);
/* Returns the words of a command line that sets the switches as they are. */
json_t *switches_to_words(const struct run_opts *o);

#endif
