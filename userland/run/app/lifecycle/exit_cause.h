/* SPDX-License-Identifier: GPL-2.0 */
/* Explains why the application has exited. */
#ifndef SSI_RUN_EXIT_CAUSE_H
#define SSI_RUN_EXIT_CAUSE_H

#include <jansson.h>

/*
 * Adds the wait status to the event "exited", and tells the user about a death that no shell or service
 * manager would explain. Call while the application's cgroup exists.
 */
void exit_cause_report(int status, json_t *event);

#endif
