// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/util/text/quote.h"

#include <stdio.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:/,@%+="

char *words_quote(const char *word)
{
	char *text = nullptr;
	size_t size;
	FILE *f;

	if (*word && !word[strspn(word, PLAIN)])
		return must(strdup(word));
	f = must(open_memstream(&text, &size));
	fputc('\'', f);
	for (; *word; word++)
		if (*word == '\'')
			fputs("'\\''", f);
		else
			fputc(*word, f);
	fputc('\'', f);
	fclose(f);
	return text;
}
