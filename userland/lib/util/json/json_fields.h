/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reads one field of a JSON object. The object may be NULL, and a field of another type counts as missing, so
 * the functions are safe for messages from other nodes and releases. Strings are borrowed from the object.
 */
#ifndef SSI_JSON_FIELDS_H
#define SSI_JSON_FIELDS_H

#include <jansson.h>
#include <stdio.h>
#include <string.h>

/* Returns NULL if the field is missing. */
static inline const char *field_string(const json_t *object, const char *key)
{
	return json_string_value(json_object_get(object, key));
}

/* Returns "" if the field is missing. */
static inline const char *field_text(const json_t *object, const char *key)
{
	return field_string(object, key) ?: "";
}

/* For display: returns "-" if the field is missing. */
static inline const char *field_or_dash(const json_t *object, const char *key)
{
	return field_string(object, key) ?: "-";
}

static inline void field_copy(const json_t *object, const char *key, char *out, size_t size)
{
	snprintf(out, size, "%s", field_text(object, key));
}

static inline bool field_equals(const json_t *object, const char *key, const char *value)
{
	const char *text = field_string(object, key);

	return text && !strcmp(text, value);
}

/* Returns true if the field is an array that contains the string. */
static inline bool field_contains(const json_t *object, const char *key, const char *value)
{
	const json_t *array = json_object_get(object, key);

	for (size_t i = 0; i < json_array_size(array); i++)
		if (!strcmp(json_string_value(json_array_get(array, i)) ?: "", value))
			return true;
	return false;
}

/* The remaining functions return 0 or false if the field is missing. */

static inline json_int_t field_int(const json_t *object, const char *key)
{
	return json_integer_value(json_object_get(object, key));
}

/* Accepts an integer or a real. */
static inline double field_number(const json_t *object, const char *key)
{
	return json_number_value(json_object_get(object, key));
}

static inline bool field_true(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}

#endif
