/* SPDX-License-Identifier: GPL-2.0 */
/* Freezes and thaws the slice with all applications of this node. */
#ifndef SSI_FENCE_FREEZER_H
#define SSI_FENCE_FREEZER_H

void freezer_init(void);
/* Call repeatedly, because systemd may recreate the slice. */
void freezer_freeze(void);
void freezer_thaw(void);
bool freezer_has_applications(void);
/* Returns true once all processes have stopped. */
bool freezer_is_complete(void);

#endif
