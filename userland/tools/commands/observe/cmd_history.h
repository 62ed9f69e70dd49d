/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CMD_HISTORY_H
#define SSI_CMD_HISTORY_H

#include <jansson.h>

/* Prints one line for each event, and a heading before the first line of all. */
void history_print(json_t *events);

#endif
