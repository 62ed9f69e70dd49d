// SPDX-License-Identifier: GPL-2.0
/* Converts records of socket queues to and from text; see queued_text.h. */
#include "queued_text.h"

#include <stdlib.h>
#include <string.h>

static const char digits[] = "0123456789abcdef";

static char *encode(char *to, const uint8_t *from, size_t len)
{
	for (size_t i = 0; i < len; i++) {
		*to++ = digits[from[i] >> 4];
		*to++ = digits[from[i] & 15];
	}
	return to;
}

char *queued_to_text(const struct queued *q, const uint8_t *data)
{
	char *text = malloc(2 * (sizeof(*q) + q->len) + 1);

	if (text)
		*encode(encode(text, (const uint8_t *)q, sizeof(*q)), data, q->len) = '\0';
	return text;
}

static int value_of(char digit)
{
	return digit <= '9' ? digit - '0' : digit - 'a' + 10;
}

static void decode(uint8_t *to, const char *from, size_t len)
{
	for (size_t i = 0; i < len; i++)
		to[i] = (uint8_t)(value_of(from[2 * i]) << 4 | value_of(from[2 * i + 1]));
}

uint8_t *queued_from_text(const char *text, struct queued *q)
{
	size_t len = strspn(text, digits);
	uint8_t *data;

	if (text[len] || len < 2 * sizeof(*q))
		return nullptr;
	decode((uint8_t *)q, text, sizeof(*q));
	data = len == 2 * (sizeof(*q) + q->len) ? malloc((size_t)q->len + 1) : nullptr;
	if (data)
		decode(data, text + 2 * sizeof(*q), q->len);
	return data;
}
