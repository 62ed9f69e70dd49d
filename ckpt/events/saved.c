// SPDX-License-Identifier: GPL-2.0
/* Helpers for the JSON object in which the parts of events.c save their state. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ckpt/events/parts.h"
#include "userland/lib/util/cleanup.h"

static const char digits[] = "0123456789abcdef";

void saved_state_append_to_json_array(json_t *saved, const char *key, json_t *item)
{
	if (!json_object_get(saved, key))
		json_object_set_new(saved, key, json_array());
	json_array_append_new(json_object_get(saved, key), item);
}

json_t *saved_state_encode_bytes(const void *data, size_t len)
{
	_free_ char *text = must(malloc(2 * len + 1));
	const unsigned char *bytes = data;

	for (size_t i = 0; i < len; i++) {
		text[2 * i] = digits[bytes[i] >> 4];
		text[2 * i + 1] = digits[bytes[i] & 0xf];
	}
	return json_stringn(text, 2 * len);
}

unsigned char *saved_state_decode_bytes(const json_t *text, size_t *len)
{
	const char *at = json_string_value(text);
	unsigned char *bytes;

	*len = json_string_length(text) / 2;
	if (!at || strspn(at, digits) != 2 * *len)
		return nullptr;
	bytes = must(malloc(*len + 1));
	for (size_t i = 0; i < *len; i++, at += 2)
		bytes[i] = (unsigned char)((strchr(digits, at[0]) - digits) << 4 |
					   (strchr(digits, at[1]) - digits));
	return bytes;
}

/* The key goes first, because a dump drops the keys that do not fit in its message to CRIU. */
json_t *criu_external_list_add_fd(const struct ckpt_process_fd *f, json_t *external)
{
	json_t *key = json_sprintf("file[%x:%llx]", (unsigned int)fds_read_fdinfo_number(f, "mnt_id: %u"),
				   (unsigned long long)f->st.st_ino);

	json_array_insert_new(external, 0, key);
	return key;
}
