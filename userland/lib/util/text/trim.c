// SPDX-License-Identifier: GPL-2.0
/* Handles byte-order marks, line endings and quotes in user input; see trim.h. */
#include "userland/lib/util/text/trim.h"

#include <string.h>

#define BLANKS	  " \t\r\n"
#define UTF8_MARK "\xef\xbb\xbf"

char *typed_start(char *text)
{
	return strncmp(text, UTF8_MARK, strlen(UTF8_MARK)) ? text : text + strlen(UTF8_MARK);
}

char *typed_trim(char *text)
{
	size_t n;

	text += strspn(text, BLANKS);
	for (n = strlen(text); n && strchr(BLANKS, text[n - 1]); n--)
		text[n - 1] = '\0';
	return text;
}

const char *typed_foreign(const char *text, size_t len)
{
	bool marked = !strncmp(text, "\xff\xfe", 2) || !strncmp(text, "\xfe\xff", 2);

	return marked || strlen(text) < len ? "the text is not UTF-8 (it may be UTF-16); save it as UTF-8"
					    : NULL;
}

/* Detects the characters that word processors and web pages substitute for spaces and quotes. */
const char *typed_odd(const char *word)
{
	const char *p;

	if (strchr(word, '\r'))
		return "the lines end with CR only; save the file with Unix line endings";
	if (strstr(word, "\xc2\xa0"))
		return "the text contains a no-break space (U+00A0); replace it with a normal space";
	for (p = word; (p = strstr(p, "\xe2\x80")); p += 2)
		if ((unsigned char)p[2] >= 0x98 && (unsigned char)p[2] <= 0x9f)
			return "typographic quotes are not supported; use \" or no quotes";
	return NULL;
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
		return NULL;
	*end++ = '\0';
	end += strspn(end, BLANKS);
	*why = "unexpected text after the closing quote";
	return *end && *end != '#' ? NULL : text + 1;
}

void typed_secret(char *text)
{
	char *from = typed_start(text), *to = text;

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
