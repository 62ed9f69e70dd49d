/* SPDX-License-Identifier: GPL-2.0 */
/* The note that reports state that an application has lost. It has the fields of a refusal, and "lost". */
#ifndef SSI_LOSS_NOTE_H
#define SSI_LOSS_NOTE_H

#include "userland/lib/util/json/error_kind.h"

#define LOSS_REASON_MAX 1024

static inline json_t *loss_note(enum error_kind kind, const char *reason, const char *remedy)
{
	json_t *note = blocker_new(kind, 0, -1, "", reason, remedy);

	json_object_set_new(note, "lost", json_true());
	return note;
}

#endif
