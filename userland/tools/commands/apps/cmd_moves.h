/* SPDX-License-Identifier: GPL-2.0 */
/* Output that netctl checkpoint shares with netctl migrate. */
#ifndef SSI_CMD_MOVES_H
#define SSI_CMD_MOVES_H

#include <jansson.h>

/* Prints one line for each entry in the "notes" of a result. */
void print_notes(json_t *result);

#endif
