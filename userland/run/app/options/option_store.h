/* SPDX-License-Identifier: GPL-2.0 */
/* Stores the options of lib/proto/options/option_table.h in struct run_opts, and turns them back into words. */
#ifndef SSI_RUN_OPTION_STORE_H
#define SSI_RUN_OPTION_STORE_H

#include "userland/lib/proto/options/option_table.h"
#include "userland/run/app/options/opts.h"

/* Parses and stores one option. Returns OPTS_RUN to continue, OPTS_DONE or OPTS_ERROR. */
enum opts_result option_parse_and_store(struct run_opts *o, const struct run_option *option, char *text);
/* Returns the words that pass the options on to a restart, or NULL. The strings need not be UTF-8. */
json_t *options_to_restart_words(const struct run_opts *o);

#endif
