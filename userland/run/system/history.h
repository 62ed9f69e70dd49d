/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Records the output of a service in this node's journal and in the file of lib/proto/formats/history_file.h. Without
 * history_open(), the functions do nothing. A full disk or a stalled journal loses output, and never blocks
 * the application.
 */
#ifndef SSI_RUN_HISTORY_H
#define SSI_RUN_HISTORY_H

#include <jansson.h>
#include <stddef.h>

void history_open(const char *app);
void history_write(const char *data, size_t len);
/* Records a message of the supervisor, without breaking an incomplete line of the application. */
__attribute__((format(printf, 1, 2))) void history_note(const char *fmt, ...);
/* Records an incomplete last line. */
void history_flush(void);

/* Transfer the last stamp and an incomplete line to the target of a migration. */
json_t *history_export(void);
void history_import(json_t *state);

#endif
