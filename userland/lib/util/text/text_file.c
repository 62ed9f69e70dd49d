// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/util/text/text_file.h"

#include <errno.h>
#include <iconv.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

static size_t mark_length(const char *text)
{
	return strncmp(text, "\xef\xbb\xbf", 3) ? 0 : 3;
}

/* Replaces *data, and returns its new length, or -1. */
static ssize_t from_utf16(char **data, size_t len)
{
	const iconv_t decoder = iconv_open("UTF-8", "UTF-16");
	_free_ char *encoded = *data;
	char *in = encoded, *out = *data = must(calloc(2, len));
	size_t space = 2 * len - 1;

	if (decoder == (iconv_t)-1)
		return -1;
	iconv(decoder, &in, &len, &out, &space);
	iconv_close(decoder);
	return len ? -1 : out - *data;
}

char *text_read(FILE *file, size_t max)
{
	_free_ char *text = nullptr;
	size_t size = 0, len = 0;

	if (!file)
		return nullptr;
	do {
		text = grow(text, &size, len, BUFSIZ + 1);
		len += fread(text + len, 1, BUFSIZ, file);
	} while (len <= max && !feof(file) && !ferror(file));
	text[len] = '\0';
	if (len > max)
		errno = EFBIG;
	if (len > max || ferror(file))
		return nullptr;
	if (!strncmp(text, "\xff\xfe", 2) || !strncmp(text, "\xfe\xff", 2))
		len = (size_t)from_utf16(&text, len);
	if (strlen(text) != len) {
		errno = EILSEQ;
		return nullptr;
	}
	memmove(text, text + mark_length(text), len - mark_length(text) + 1);
	return take_ptr(text);
}

char *text_read_path(const char *path, size_t max)
{
	_fclose_ FILE *file = fopen(path, "re");

	return text_read(file, max);
}

const char *text_strerror(int err)
{
	return err == EILSEQ ? "the file is not text in a known encoding; save it as UTF-8" : strerror(err);
}

char *text_next_line(char **rest)
{
	char *line = *rest, *end;

	if (!line)
		return nullptr;
	end = line + strcspn(line, "\r\n");
	*rest = !*end ? nullptr : end + (strncmp(end, "\r\n", 2) ? 1 : 2);
	*end = '\0';
	return line + mark_length(line); /* concatenated files have several marks */
}
