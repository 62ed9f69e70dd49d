/* SPDX-License-Identifier: GPL-2.0 */
/* Source side: records that the data directories are leaving; see lib/appfiles/data_departure.h. */
#ifndef SSI_RUN_DEPARTURE_H
#define SSI_RUN_DEPARTURE_H

/* Returns 0 or -errno. The target must not receive complete images unless this has succeeded. */
int departure_begin(void);
/* Call when it is certain that the application will not run on the target. */
void departure_cancel(void);
/* Replaces the directories with links to `node`. If `node` is NULL, the outcome is unknown. */
void departure_end(const char *node);

#endif
