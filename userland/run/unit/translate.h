/* SPDX-License-Identifier: GPL-2.0 */
/* Translates a systemd service into the options, command and environment of ssi-run. */
#ifndef SSI_RUN_UNIT_TRANSLATE_H
#define SSI_RUN_UNIT_TRANSLATE_H

#include <jansson.h>

/*
 * The arguments come from properties.h, and are changed. Returns {"error","remedy"}, or these fields:
 *
 *   unit   as in lib/proto/service.h
 *   notes  sentences for the user, which name every setting that is not applied
 *   state  only with StateDirectory=: the {"uid","gid","mode"} with which a missing one must be created
 */
json_t *unit_translate(json_t *properties, json_t *keys);

#endif
