// SPDX-License-Identifier: GPL-2.0
/* The tables of all message lists, and the codec that follows them. */
#include "userland/lib/proto/messages/message.h"

#include <inttypes.h>
#include <limits.h>
#include <stddef.h>
#include <string.h>

#include "userland/lib/proto/messages/all.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/jsonline.h"

/* The names after the prefix are those of the types in message.h. */
enum type {
	IS_end,
	IS_part,
	IS_bool,
	IS_maybe,
	IS_int,
	IS_u32,
	IS_u64,
	IS_text,
	IS_prose,
	IS_name,
	IS_json,
	IS_array,
	IS_number,
	IS_optional,
	IS_kind,
	IS_losses
};

struct message_field {
	enum type type;
	size_t offset; /* of the member; in the last entry, of the member `json` */
	const char *wire;
	message_fields_fn *part;
	int64_t min, max; /* of a number */
};

#define MESSAGE_LIST_AGAIN
#define FIELD(type, member, wire, about)      {IS_##type, offsetof(self, member), wire},
#define NUMBER(member, wire, min, max, about) {IS_number, offsetof(self, member), wire, nullptr, min, max},
#define MAYBE_NUMBER(member, wire, min, max, about) \
	{IS_optional, offsetof(self, member), wire, nullptr, min, max},
#define PART(type, member) {IS_part, offsetof(self, member), nullptr, type##_fields},
#define MESSAGE(type, fields)                                                                     \
	const struct message_field *type##_fields(void)                                           \
	{                                                                                         \
		typedef struct type self;                                                         \
		static const struct message_field all[] = {fields{IS_end, offsetof(self, json)}}; \
		return all;                                                                       \
	}
#define CALL(channel, id, name, request, reply, about) \
	const struct message_call id##_call = {MESSAGE_##channel, name, request##_fields, reply##_fields};
#include "userland/lib/proto/messages/all.h"

static const struct message_call *const calls[] = {
#define MESSAGE_LIST_AGAIN
#define CALL(channel, id, ...) &id##_call,
#include "userland/lib/proto/messages/all.h"
};

const struct message_call *message_find_call(enum message_channel channel, const char *name)
{
	static const struct message_call undeclared = {.request = empty_fields, .reply = empty_fields};

	for (size_t i = 0; name && i < ARRAY_SIZE(calls); i++)
		if (calls[i]->channel == channel && !strcmp(calls[i]->name, name))
			return calls[i];
	return &undeclared;
}

static json_t *encode_string(enum type type, const char *text)
{
	json_t *exact = type == IS_text ? json_string(text) : nullptr;

	return exact || !text ? exact : jsonline_string(text, JSONLINE_MAX);
}

/* Returns NULL if the field is omitted. */
static json_t *encode_value(enum type type, const void *at, bool steal)
{
	switch (type) {
	case IS_bool:
		return json_boolean(*(const bool *)at);
	case IS_maybe:
		return *(const message_maybe *)at ? json_boolean(*(const message_maybe *)at == MAYBE_TRUE)
						  : nullptr;
	case IS_int:
		return json_integer(*(const int *)at);
	case IS_u32:
		return json_integer(*(const uint32_t *)at);
	case IS_u64:
		return json_integer(*(const int64_t *)at);
	case IS_number:
		return *(const int64_t *)at ? json_integer(*(const int64_t *)at) : nullptr;
	case IS_optional:
		return ((const message_optional *)at)->given
			       ? json_integer(((const message_optional *)at)->value)
			       : nullptr;
	case IS_losses:
		return loss_set_to_json(*(const loss_set *)at);
	case IS_json:
	case IS_array:
		return steal ? *(json_t *const *)at : json_incref(*(json_t *const *)at);
	default:
		return encode_string(type, *(char *const *)at);
	}
}

static json_t *encode(json_t *object, message_fields_fn *fields, const char *message, bool steal)
{
	for (const struct message_field *f = fields(); f->type != IS_end; f++)
		if (f->part)
			encode(object, f->part, message + f->offset, steal);
		else if (f->type == IS_kind)
			error_set_kind(object, *(const message_kind *)(message + f->offset));
		else
			json_object_set_new(object, f->wire,
					    encode_value(f->type, message + f->offset, steal));
	return object;
}

json_t *message_encode(message_fields_fn *fields, const void *message)
{
	return encode(json_object(), fields, message, false);
}

json_t *message_encode_new(message_fields_fn *fields, const void *message)
{
	return encode(json_object(), fields, message, true);
}

json_t *message_encode_call(const struct message_call *call, const void *message)
{
	const char *key = call->channel == MESSAGE_FROM_SUPERVISOR ? "kind" : "op";

	return encode(json_pack("{ss}", key, call->name), call->request, message, false);
}

/* Returns NULL if `value` has the type, and otherwise describes the type. */
static const char *expected(const struct message_field *f, const json_t *value)
{
	const json_int_t n = json_integer_value(value);

	switch (f->type) {
	case IS_number:
	case IS_optional:
		return json_is_integer(value) && n >= f->min && n <= f->max ? nullptr : "a number";
	case IS_array:
	case IS_losses:
		return json_is_array(value) ? nullptr : "an array";
	case IS_int:
		return json_is_integer(value) && n >= INT_MIN && n <= INT_MAX ? nullptr : "a 32-bit integer";
	case IS_u32:
		return json_is_integer(value) && n >= 0 && n <= UINT32_MAX ? nullptr
									   : "an unsigned 32-bit integer";
	case IS_u64:
		return json_is_integer(value) ? nullptr : "an integer";
	case IS_text:
	case IS_prose:
	case IS_kind:
		return json_is_string(value) ? nullptr : "a string";
	case IS_name:
		return json_is_string(value) && json_string_length(value) < MESSAGE_NAME_MAX ? nullptr
											     : "a name";
	case IS_json:
		return json_is_object(value) || json_is_array(value) ? nullptr : "an object or an array";
	default:
		return json_is_boolean(value) ? nullptr : "true or false";
	}
}

static json_t *describe(const struct message_field *f, const json_t *value)
{
	if (f->type == IS_number || f->type == IS_optional)
		return json_sprintf("\"%s\" must be a number from %" PRId64 " to %" PRId64, f->wire, f->min,
				    f->max);
	return json_sprintf("\"%s\" must be %s", f->wire, expected(f, value));
}

json_t *message_problem(message_fields_fn *fields, json_t *object)
{
	json_t *problem = nullptr;

	for (const struct message_field *f = fields(); f->type != IS_end && !problem; f++) {
		const json_t *value = json_object_get(object, f->wire);

		if (f->part)
			problem = message_problem(f->part, object);
		else if (((value && !json_is_null(value)) || f->type == IS_name) && expected(f, value))
			problem = describe(f, value);
	}
	return problem;
}

json_t *message_error(message_fields_fn *fields, json_t *object)
{
	json_auto_t *problem = message_problem(fields, object);
	json_auto_t *text =
		problem ? json_sprintf("malformed message: the field %s", json_string_value(problem))
			: nullptr;

	return text ? error_new(KIND_FAILED, "install the same release of netssi on all nodes",
				json_string_value(text))
		    : nullptr;
}

static void decode_value(enum type type, json_t *value, void *at)
{
	if (type == IS_bool)
		*(bool *)at = json_is_true(value);
	else if (type == IS_maybe)
		*(message_maybe *)at = json_is_true(value) ? MAYBE_TRUE : MAYBE_FALSE;
	else if (type == IS_int || type == IS_u32)
		*(uint32_t *)at = (uint32_t)json_integer_value(value);
	else if (type == IS_optional)
		*(message_optional *)at = (message_optional){true, json_integer_value(value)};
	else if (type == IS_u64 || type == IS_number)
		*(int64_t *)at = json_integer_value(value);
	else if (type == IS_losses)
		*(loss_set *)at = loss_set_from_json(value);
	else if (type == IS_json || type == IS_array)
		*(json_t **)at = value;
	else
		*(const char **)at = json_string_value(value);
}

void *message_decode(message_fields_fn *fields, json_t *object, void *zeroed)
{
	const struct message_field *f = fields();

	for (; f->type != IS_end; f++) {
		json_t *value = json_object_get(object, f->wire);

		if (f->part)
			message_decode(f->part, object, (char *)zeroed + f->offset);
		else if (f->type == IS_kind)
			*(message_kind *)((char *)zeroed + f->offset) = error_kind_of(object);
		else if (!expected(f, value))
			decode_value(f->type, value, (char *)zeroed + f->offset);
	}
	decode_value(IS_json, object, (char *)zeroed + f->offset);
	return zeroed;
}
