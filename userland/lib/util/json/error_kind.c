// SPDX-License-Identifier: GPL-2.0
/* Builds errors and blockers, and reads their kinds. */
#include "error_kind.h"

#include <errno.h>
#include <string.h>

#include "json_fields.h"
#include "jsonline.h"
#include "userland/lib/util/array.h"

#define TEXT_MAX 4096

#define KIND_ROW(id, name, code, transient, description) [KIND_##id] = {name, code, transient},
static const struct {
	const char *name;
	int code;
	bool transient;
} kinds[KIND_COUNT] = {ERROR_KINDS(KIND_ROW)};

json_t *error_set_kind(json_t *o, enum error_kind kind)
{
	if (kind) {
		json_object_set_new(o, "kind", json_string(kinds[kind].name));
		json_object_set_new(o, "transient", json_boolean(kinds[kind].transient));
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
	for (enum error_kind kind = KIND_FAILED; kind < KIND_COUNT; kind++)
		if (strcmp(kinds[kind].name, name) == 0)
			return kind;
	return field_true(o, "transient") ? KIND_BUSY : KIND_FAILED; /* a kind of a later release */
}

bool error_is_transient(json_t *o)
{
	return kinds[error_kind_of(o)].transient;
}

enum error_kind error_cause(json_t *cause)
{
	const enum error_kind kind = error_kind_of(cause);

	return kinds[kind].code == 1 ? kind : kinds[kind].transient ? KIND_BUSY : KIND_FAILED;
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
