// SPDX-License-Identifier: GPL-2.0
/*
 * Queues the application's sd_notify messages while there is no stream to the service manager's node. The
 * last message of each kind is kept, in order. Without the queue, a READY=1 sent right after a migration
 * would be lost and the service would appear never to start.
 */
#include "userland/run/stdio/relay_int.h"

#include <string.h>

/* Two messages are of the same kind if their lines set the same variables. */
static bool same_kind(const char *a, const char *b)
{
	while (*a && *b) {
		size_t name = strcspn(a, "=\n");

		if (name != strcspn(b, "=\n") || memcmp(a, b, name))
			return false;
		a += strcspn(a, "\n");
		b += strcspn(b, "\n");
		a += *a == '\n';
		b += *b == '\n';
	}
	return *a == *b;
}

static void notes_remove(char *at)
{
	struct notes *n = &io.notes;
	size_t size = strlen(at) + 1;

	n->len -= size;
	memmove(at, at + size, n->len - (size_t)(at - n->text));
}

void relay_send_notify(const char *text, size_t len)
{
	struct notes *n = &io.notes;
	char copy[NOTE_MAX + 1];

	if (len > NOTE_MAX)
		return;
	memcpy(copy, text, len);
	copy[len] = '\0';
	for (char *at = n->text; at < n->text + n->len;)
		if (same_kind(at, copy))
			notes_remove(at);
		else
			at += strlen(at) + 1;
	len = strlen(copy) + 1;
	while (n->len + len > sizeof(n->text))
		notes_remove(n->text);
	memcpy(n->text + n->len, copy, len);
	n->len += len;
}

const char *relay_notes_first(void)
{
	return io.notes.len ? io.notes.text : nullptr;
}

void relay_notes_drop(void)
{
	notes_remove(io.notes.text);
}

json_t *relay_notes_export(void)
{
	const struct notes *n = &io.notes;
	json_t *all = json_array();

	for (const char *at = n->text; at < n->text + n->len; at += strlen(at) + 1)
		json_array_append_new(all, json_string(at));
	return all;
}

void relay_notes_import(json_t *all)
{
	json_t *note;
	size_t i;

	io.notes.len = 0;
	json_array_foreach(all, i, note)
	{
		if (io.user == RELAY_AWAY)
			relay_send_notify(json_string_value(note), json_string_length(note));
		else
			io.events->notified(json_string_value(note), json_string_length(note));
	}
}
