/* SPDX-License-Identifier: GPL-2.0 */
/* A record of queued.h and its data as hexadecimal text, for JSON files. */
#ifndef SSI_QUEUED_TEXT_H
#define SSI_QUEUED_TEXT_H

#include "userland/lib/proto/formats/queued.h"

/* Returns a string that the caller frees, or NULL if out of memory. */
char *queued_to_text(const struct queued *q, const uint8_t *data);
/* Fills in *q and returns the record's data, which the caller frees. Returns NULL if the text is invalid. */
uint8_t *queued_from_text(const char *text, struct queued *q);

#endif
