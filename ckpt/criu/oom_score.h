/* SPDX-License-Identifier: GPL-2.0 */
/*
 * If the target runs out of memory, the kernel must kill the incoming copy, whose application still exists on the
 * source. The processes that receive memory therefore have the highest OOM score, and CRIU's children inherit it.
 */
#ifndef SSI_CKPT_OOM_SCORE_H
#define SSI_CKPT_OOM_SCORE_H

#include "ckpt/error.h"

/* Makes the calling process the first victim of the OOM killer. */
void oom_score_volunteer(void);
/*
 * Call in the application's PID namespace when CRIU has restored the processes. Ends the inherited score of the
 * processes and of CRIU, whose death could lose the application from now on. Returns 0, or -errno with a message.
 */
int oom_score_restore(const char *images, char error[CKPT_ERROR_MAX]);

#endif
