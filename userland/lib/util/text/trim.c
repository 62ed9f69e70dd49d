// SPDX-License-Identifier: GPL-2.0
/* Handles blanks, quotes and comments in user input; see trim.h. */
#include "userland/lib/util/text/trim.h"

#include <string.h>

#define BLANKS " \t\r\n"

char *typed_trim(char *text)
{
	size_t n;

	text += strspn(text, BLANKS);
	for (n = strlen(text); n && strchr(BLANKS, text[n - 1]); n--)
		text[n - 1] = '\0';
	return text;
}

/* Detects the characters that word processors and web pages substitute for spaces and quotes. */
const char *typed_odd(const char *word)
{
	const char *p;

	if (strstr(word, "\xc2\xa0"))
		return "the text contains a no-break space (U+00A0); replace it with a normal space";
	for (p = word; (p = strstr(p, "\xe2\x80")); p += 2)
		if ((unsigned char)p[2] >= 0x98 && (unsigned char)p[2] <= 0x9f)
			return "typographic quotes are not supported; use \" or no quotes";
	return nullptr;
}

char *typed_value(char *text, const char **why)
{
	char *end, quote;

	text = typed_trim(text);
	quote = *text;
	if (quote != '"' && quote != '\'') {
		text[strcspn(text, "#")] = '\0';
		return typed_trim(text);
	}
	end = strchr(text + 1, quote);
	*why = "the closing quote is missing";
	if (!end)
		return nullptr;
	*end++ = '\0';
	end += strspn(end, BLANKS);
	*why = "unexpected text after the closing quote";
	return *end && *end != '#' ? nullptr : text + 1;
}

void typed_secret(char *text)
{
	char *from = text, *to = text;

	while (*from) {
		if (*from == '#')
			from += strcspn(from, "\r\n");
		else if (strchr(BLANKS "\"'", *from))
			from++;
		else
			*to++ = *from++;
	}
	*to = '\0';
}
