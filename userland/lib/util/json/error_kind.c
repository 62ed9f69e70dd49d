// SPDX-License-Identifier: GPL-2.0
/* Builds errors and blockers, and reads their kinds. */
#include "error_kind.h"

#include <errno.h>
#include <stdio.h>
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

loss_set loss_set_of(enum error_kind kind)
{
	static_assert(KIND_DURATION - KIND_UNDECLARED_FILES < 64);
	return kind >= KIND_UNDECLARED_FILES && kind_is_loss(kind)
		       ? (loss_set)1 << (kind - KIND_UNDECLARED_FILES)
		       : 0;
}

bool kind_is_accepted(enum error_kind kind, loss_set accepted)
{
	return loss_set_of(kind) & accepted;
}

loss_set loss_set_from_json(json_t *names)
{
	loss_set set = 0;

	for (size_t i = 0; i < json_array_size(names); i++)
		set |= loss_set_of(kind_from_name(json_string_value(json_array_get(names, i))));
	return set;
}

json_t *loss_set_to_json(loss_set set)
{
	json_t *names = set ? json_array() : nullptr;

	for (enum error_kind kind = KIND_FAILED; kind < KIND_COUNT; kind++)
		if (kind_is_accepted(kind, set))
			json_array_append_new(names, json_string(kinds[kind].name));
	return names;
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

/* An entry that netd may drop for shared storage cannot represent another. */
void blockers_add(json_t *list, json_t *blocker)
{
	const bool is_full = json_array_size(list) >= BLOCKERS_MAX;
	json_t *other;
	size_t i;

	json_array_foreach(list, i, other)
	{
		if (is_full ? has_same(other, blocker, "kind") && has_same(other, blocker, "unless_shared")
			    : has_same(other, blocker, "path") && has_same(other, blocker, "reason")) {
			json_decref(blocker);
			return;
		}
	}
	json_array_append_new(list, blocker);
}

void blockers_merge(json_t *list, json_t *more)
{
	for (size_t i = 0; i < json_array_size(more); i++)
		blockers_add(list, json_incref(json_array_get(more, i)));
}

void blocker_describe(json_t *blocker, char *text, size_t size)
{
	const enum error_kind kind = error_kind_of(blocker);
	const char *path = field_text(blocker, "path");
	char option[64] = "";

	if (kind_is_loss(kind))
		snprintf(option, sizeof(option), "refused without --accept %s: ", kinds[kind].name);
	snprintf(text, size, "%s%.400s%s%s; %s", option, path, *path ? ": " : "",
		 field_text(blocker, "reason"), field_text(blocker, "remedy"));
}

/* Each remedy names all refused kinds, because an error shows only the first one. */
static void offer_acceptance(json_t *losses, loss_set refused)
{
	char options[KIND_COUNT * 32] = "", *end = options;
	json_t *loss;
	size_t i;

	for (enum error_kind kind = KIND_FAILED; kind < KIND_COUNT; kind++)
		if (kind_is_accepted(kind, refused))
			end = stpcpy(stpcpy(end, " --accept "), kinds[kind].name);
	json_array_foreach(losses, i, loss)
	{
		if (!strstr(field_text(loss, "remedy"), "--accept "))
			json_object_set_new(loss, "remedy",
					    json_sprintf("%s; or allow the loss with%s",
							 field_text(loss, "remedy"), options));
	}
}

void blockers_sort(json_t *refusals, json_t *notes, loss_set accepted)
{
	const size_t n_refusals = json_array_size(refusals);
	json_auto_t *all = json_array(), *losses = json_array();
	loss_set refused = 0;
	json_t *entry;
	size_t i;

	json_array_extend(all, refusals);
	json_array_extend(all, notes);
	json_array_clear(refusals);
	json_array_clear(notes);
	json_array_foreach(all, i, entry)
	{
		const enum error_kind kind = kind_from_name(field_string(entry, "kind"));
		const bool blocks = kind ? !kind_is_note(kind) : i < n_refusals;
		const loss_set loss = loss_set_of(kind) & ~accepted;

		refused |= loss;
		json_array_append(loss ? losses : blocks ? refusals : notes, entry);
	}
	offer_acceptance(losses, refused);
	json_array_extend(refusals, losses);
}
