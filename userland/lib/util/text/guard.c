// SPDX-License-Identifier: GPL-2.0
/* The streams that escape a program's output; see guard.h. */
#include "guard.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "escape.h"
#include "userland/lib/util/system/write_all.h"

static constexpr size_t MARK_BYTES = 17;

/* The program's own control characters follow this mark: an escape and random digits, which foreign text cannot know. */
static char mark[MARK_BYTES + 1];

static struct guarded {
	FILE **stream, *plain;
	char rest[MARK_BYTES]; /* a mark or a character that the next write completes */
	size_t n_rest;
} guarded[] = {{&stdout}, {&stderr}};

/* Returns the filtered text and its size. *len becomes the number of bytes at the end that are incomplete. */
static char *filter(const char *s, size_t *len, size_t *size)
{
	char *text = nullptr;
	FILE *f = must(open_memstream(&text, size));

	for (size_t n; *len >= (utf8_length(*s) ?: 1); s += n, *len -= n) {
		const bool marked = *mark && !memcmp(s, mark, *len < MARK_BYTES ? *len : MARK_BYTES);

		if (marked && *len <= MARK_BYTES)
			break;
		if (marked)
			fputc(s[MARK_BYTES], f);
		n = marked ? MARK_BYTES + 1 : escape_put(f, s, *len, "\t\n");
	}
	/* The start of a character cannot be completed after a byte that does not continue it. */
	if (*len > 1 && utf8_length(*s) > 1 && (s[*len - 1] & 0xc0) != 0x80)
		for (size_t n; *len; s += n, *len -= n)
			n = escape_put(f, s, *len, "\t\n");
	fclose(f);
	return must(text);
}

static ssize_t write_guarded(void *cookie, const char *data, size_t count)
{
	struct guarded *g = cookie;
	const size_t len = g->n_rest + count;
	_free_ char *all = must(calloc(1, len + 1)), *text = nullptr;
	size_t size;

	memcpy(mempcpy(all, g->rest, g->n_rest), data, count);
	g->n_rest = len;
	text = filter(all, &g->n_rest, &size);
	memcpy(g->rest, all + len - g->n_rest, g->n_rest);
	return write_all(fileno(g->plain), text, size) < 0 ? 0 : (ssize_t)count;
}

void guard_streams(void)
{
	snprintf(mark, sizeof(mark), "\033%08" PRIx32 "%08" PRIx32, arc4random(), arc4random());
	for (struct guarded *g = guarded; g < guarded + 2; g++) {
		g->plain = *g->stream;
		*g->stream = must(fopencookie(g, "w", (cookie_io_functions_t){.write = write_guarded}));
	}
	setvbuf(stdout, nullptr, isatty(STDOUT_FILENO) ? _IOLBF : _IOFBF, 0);
	setvbuf(stderr, nullptr, _IONBF, 0);
}

void guard_release_pipes(void)
{
	static bool released;

	for (struct guarded *g = guarded; !released && g < guarded + 2; g++)
		if (g->plain && !isatty(fileno(g->plain)) && !fflush(*g->stream) && !ferror(*g->stream))
			*g->stream = g->plain;
	released = true;
}

char *guard_own(const char *sequence)
{
	char *text = must(calloc(strlen(sequence) + 1, sizeof(mark))), *to = text;

	for (; *sequence; sequence++) {
		to = stpcpy(to, *sequence < ' ' ? mark : "");
		*to++ = *sequence;
	}
	return text;
}

char *guard_text(const char *text)
{
	size_t len = strlen(text), size;

	return filter(text, &len, &size);
}

void guard_reply(json_t *reply)
{
	_free_ char *text = json_is_string(reply) ? escape_text(json_string_value(reply), "\t") : nullptr;
	const char *key;
	json_t *value;

	if (text)
		json_string_set_nocheck(reply, text);
	for (size_t i = 0; i < json_array_size(reply); i++)
		guard_reply(json_array_get(reply, i));
	json_object_foreach(reply, key, value)
	{
		if (!json_is_object(value) || (strcmp(key, "definition") && strcmp(key, "unit")))
			guard_reply(value);
	}
}
