/* SPDX-License-Identifier: GPL-2.0 */
/* The note that reports state that an application has lost. It has the fields of a refusal, and "lost". */
#ifndef SSI_LOSS_NOTE_H
#define SSI_LOSS_NOTE_H

#include "userland/lib/util/json/jsonline.h"

#define LOSS_REASON_MAX 1024

static inline json_t *loss_note(const char *reason, const char *remedy)
{
	return json_pack("{so si ss si ss sb}", "reason", jsonline_string(reason, LOSS_REASON_MAX), "fd", -1,
			 "path", "", "pid", 0, "remedy", remedy, "lost", 1);
}

#endif
