// SPDX-License-Identifier: GPL-2.0
#include "losses.h"

#include <stdarg.h>
#include <stdio.h>

#include "userland/lib/proto/supervisor/loss_note.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"

#define LOSSES_MAX 64 /* for each operation; the log has all of them */

static json_t *collected; /* {app: [note]} */

void app_state_losses_begin_collecting(const char *app)
{
	collected = collected ?: json_object();
	if (!json_object_get(collected, app))
		json_object_set_new(collected, app, json_array());
}

static void collect(const char *app, json_t *note)
{
	json_t *notes = json_object_get(collected, app), *other;
	size_t i;

	json_array_foreach(notes, i, other) if (json_equal(note, other)) return;
	if (json_array_size(notes) < LOSSES_MAX)
		json_array_append(notes, note);
}

void loss_report(const char *app, enum error_kind kind, const char *remedy, const char *fmt, ...)
{
	char reason[LOSS_REASON_MAX];
	json_t *note;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(reason, sizeof(reason), fmt, ap);
	va_end(ap);
	log_warn("%s: %s", app, reason);
	note = loss_note(kind, reason, remedy);
	collect(app, note);
	json_decref(note);
}

void app_state_losses_add_from_message(const char *app, json_t *message)
{
	json_t *note;
	size_t i;

	json_array_foreach(json_object_get(message, "notes"), i, note)
	{
		if (json_is_string(json_object_get(note, "reason")))
			collect(app, note);
	}
}

static void extend_error(json_t *answer, json_t *losses)
{
	const char *error = field_string(answer, "error");
	const char *first = field_string(json_array_get(losses, 0), "reason");

	if (error)
		json_object_set_new(answer, "error",
				    json_sprintf("%s; in addition, %s%s", error, first,
						 json_array_size(losses) > 1
							 ? " (netd's log names further losses)"
							 : ""));
}

json_t *app_state_losses_finish_and_add_to_reply(const char *app, json_t *answer)
{
	json_t *losses = json_object_get(collected, app);

	if (json_array_size(losses)) {
		extend_error(answer, losses);
		if (json_array_extend(json_object_get(answer, "notes"), losses) < 0)
			json_object_set(answer, "notes", losses);
	}
	json_object_del(collected, app);
	return answer;
}
