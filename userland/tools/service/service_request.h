/* SPDX-License-Identifier: GPL-2.0 */
/* Builds the request of `netctl service add` from its command line. */
#ifndef SSI_SERVICE_REQUEST_H
#define SSI_SERVICE_REQUEST_H

#include "userland/lib/proto/options/option_words.h"
#include "userland/tools/netctl.h"

/*
 * Parses the words after the name, which mix the options of the command with those of ssi-run. Adds the
 * fields name, instances, stopped, no_wait, resolved and definition (lib/proto/options/service.h) to `args`, and sets c->json
 * and c->help. Variables of --keep-env get the value null. Returns 0, or an exit status after an error.
 */
int service_request_parse(struct netctl *c, json_t *args);
/*
 * Completes the request: translates the unit, lets ssi-run check the options, and reads the environment.
 * `row` is the stored service, or NULL. Returns like service_request_parse().
 */
int service_request_complete(struct netctl *c, json_t *args, json_t *row);

/*
 * Returns the option that netctl itself interprets, or NULL. `service set` also has the options of `service add`.
 */
const struct netctl_option *service_own_option(const struct netctl_command *cmd, const char *word);
/* Like option_read() for c->rest[i], but also knows netctl's own options. "--" is never a value. */
struct option_use service_read_option(const struct netctl *c, int i);

#endif
