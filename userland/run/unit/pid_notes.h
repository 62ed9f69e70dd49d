/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_RUN_PID_NOTES_H
#define SSI_RUN_PID_NOTES_H

#include "userland/run/unit/properties.h"

/* Appends a note for each PID file and log rotation script through which signals will not reach the service. */
void unit_note_pid_users(json_t *notes, const struct unit_source *u, const char *service);

#endif
