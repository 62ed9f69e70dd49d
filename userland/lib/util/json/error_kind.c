// SPDX-License-Identifier: GPL-2.0
/* Builds errors and blockers, and reads their kinds. */
#include "error_kind.h"

#include <errno.h>
#include <string.h>

#include "json_fields.h"
#include "jsonline.h"
#include "userland/lib/util/array.h"

#define TEXT_MAX 4096

#define KIND_ROW(id, name, code, class, description) [KIND_##id] = {name, code, CLASS_##class},
static const struct {
	const char *name;
	int code;
	enum kind_class class;
} kinds[KIND_COUNT] = {ERROR_KINDS(KIND_ROW)};

const char *kind_name(enum error_kind kind)
{
	return kinds[kind].name;
}

enum error_kind kind_from_name(const char *name)
{
	for (enum error_kind kind = KIND_FAILED; name && kind < KIND_COUNT; kind++)
		if (strcmp(kinds[kind].name, name) == 0)
			return kind;
	return KIND_NONE;
}

static bool kind_is_transient(enum error_kind kind)
{
	return kinds[kind].class == CLASS_TRANSIENT || kinds[kind].class == CLASS_BRIEF_LOSS;
}

bool kind_is_loss(enum error_kind kind)
{
	return kinds[kind].class == CLASS_LOSS || kinds[kind].class == CLASS_BRIEF_LOSS;
}

bool kind_is_note(enum error_kind kind)
{
	return kind_is_loss(kind) || kinds[kind].class == CLASS_COST;
}

bool kind_is_accepted(enum error_kind kind, json_t *accepted)
{
	for (size_t i = 0; kind_is_loss(kind) && i < json_array_size(accepted); i++)
		if (kind_from_name(json_string_value(json_array_get(accepted, i))) == kind)
			return true;
	return false;
}

json_t *error_set_kind(json_t *o, enum error_kind kind)
{
	if (kind) {
		json_object_set_new(o, "kind", json_string(kinds[kind].name));
		json_object_set_new(o, "transient", json_boolean(kind_is_transient(kind)));
	}
	return o;
}

enum error_kind error_kind_of(json_t *o)
{
	const char *name = field_string(o, "kind");
	const json_int_t code = field_int(o, "code");

	if (!field_string(o, "error") && !field_string(o, "reason"))
		return KIND_NONE;
	if (!name) /* COMPAT(0.6): some errors of its netd have only a code. */
		return code > KIND_FAILED && code <= KIND_DRAINED ? (enum error_kind)code : KIND_FAILED;
	/* A later release can have more kinds. */
	return kind_from_name(name) ?: field_true(o, "transient") ? KIND_BUSY : KIND_FAILED;
}

bool error_is_transient(json_t *o)
{
	return kind_is_transient(error_kind_of(o));
}

enum error_kind error_cause(json_t *cause)
{
	const enum error_kind kind = error_kind_of(cause);

	return kinds[kind].code == 1 ? kind : kind_is_transient(kind) ? KIND_BUSY : KIND_FAILED;
}

enum error_kind error_kind_of_errno(int err)
{
	static const enum error_kind of[] = {[ENOSPC] = KIND_NO_SPACE,
					     [EFBIG] = KIND_FILE_TOO_LARGE,
					     [ENOLCK] = KIND_LOCK,
					     [ELIBACC] = KIND_PRELOAD,
					     [EADDRINUSE] = KIND_PORT_TAKEN};

	return err < 0 && (size_t)-err < ARRAY_SIZE(of) ? of[-err] : KIND_NONE;
}

json_t *error_new(enum error_kind kind, const char *remedy, const char *text)
{
	if (kind <= KIND_NONE || kind >= KIND_COUNT)
		kind = KIND_FAILED;
	return error_set_kind(json_pack("{so si so}", "error", jsonline_string(text, TEXT_MAX), "code",
					kinds[kind].code, "remedy", jsonline_string(remedy ?: "", TEXT_MAX)),
			      kind);
}

json_t *blocker_new(enum error_kind kind, pid_t pid, int fd, const char *path, const char *reason,
		    const char *remedy)
{
	return error_set_kind(json_pack("{so si so si so}", "reason", jsonline_string(reason, TEXT_MAX), "fd",
					fd, "path", jsonline_string(path, TEXT_MAX), "pid", pid, "remedy",
					jsonline_string(remedy, TEXT_MAX)),
			      kind);
}

static bool has_same(json_t *a, json_t *b, const char *key)
{
	return strcmp(field_text(a, key), field_text(b, key)) == 0;
}

void blockers_add(json_t *list, json_t *blocker)
{
	const bool is_full = json_array_size(list) >= BLOCKERS_MAX;
	json_t *other;
	size_t i;

	json_array_foreach(list, i, other)
	{
		if (is_full ? has_same(other, blocker, "kind")
			    : has_same(other, blocker, "path") && has_same(other, blocker, "reason")) {
			json_decref(blocker);
			return;
		}
	}
	json_array_append_new(list, blocker);
}
