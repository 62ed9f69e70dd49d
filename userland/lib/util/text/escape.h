/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Makes text harmless for terminals and logs. Control characters, line separators, bidirectional controls and
 * invalid UTF-8 are written as \n, \r, \t, \xNN or \uNNNN. Backslashes stay, so text can be escaped twice,
 * and serialized JSON keeps its value.
 */
#ifndef SSI_ESCAPE_H
#define SSI_ESCAPE_H

#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

/* Returns the length of the UTF-8 sequence that `lead` starts, or 0 if it starts none. */
static inline size_t utf8_length(unsigned char lead)
{
	return lead < 0x80 ? 1 : lead < 0xc2 ? 0 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : lead < 0xf5 ? 4 : 0;
}

/* Decodes the first character of the `left` bytes at `s`. Returns its length, or 0 if it is invalid. */
static inline size_t utf8_decode(const char *s, size_t left, uint32_t *code)
{
	static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
	const size_t n = utf8_length((unsigned char)*s);

	if (!n || n > left)
		return 0;
	*code = (unsigned char)*s & (n == 1 ? 0x7f : 0x7f >> n);
	for (size_t i = 1; i < n; i++) {
		if ((s[i] & 0xc0) != 0x80)
			return 0;
		*code = *code << 6 | (s[i] & 0x3f);
	}
	return *code < least[n] || *code > 0x10ffff || (*code >= 0xd800 && *code < 0xe000) ? 0 : n;
}

static inline bool escape_is_needed(uint32_t code)
{
	return code < 0x20 || (code >= 0x7f && code < 0xa0) || code == 0x61c || code == 0x200e ||
	       code == 0x200f || (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

/* Writes the first character, and returns the number of bytes consumed. The characters in `keep` stay. */
static inline size_t escape_put(FILE *f, const char *s, size_t left, const char *keep)
{
	uint32_t code = 0;
	const size_t n = utf8_decode(s, left, &code);

	if (n && (!escape_is_needed(code) || (code && code < 0x20 && strchr(keep, *s))))
		fwrite(s, 1, n, f);
	else if (n && code >= 0x7f)
		fprintf(f, "\\u%04x", code);
	else if (*s == '\n' || *s == '\r' || *s == '\t')
		fputs(*s == '\n' ? "\\n" : *s == '\r' ? "\\r" : "\\t", f);
	else
		fprintf(f, "\\x%02x", (unsigned char)*s);
	return n ? n : 1;
}

/* Returns the escaped text, which the caller frees. */
static inline char *escape_text(const char *text, const char *keep)
{
	char *escaped = nullptr;
	size_t size;
	FILE *f = (FILE *)must(open_memstream(&escaped, &size));

	for (const char *end = text + strlen(text); text < end;)
		text += escape_put(f, text, (size_t)(end - text), keep);
	fclose(f);
	return (char *)must(escaped);
}

#endif
