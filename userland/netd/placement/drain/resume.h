/* SPDX-License-Identifier: GPL-2.0 */
/* The `resume` command, which lets a drained node accept applications again. */
#ifndef SSI_PLACE_RESUME_H
#define SSI_PLACE_RESUME_H

struct netd;

void resume_start(struct netd *n);

#endif
