// SPDX-License-Identifier: GPL-2.0
/* Shell-like splitting of the lines that `netctl apply` reads. */
#include "userland/tools/cli/words.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/text/trim.h"

#define BLANKS " \t\n"

/* ---- line endings ---- */

/* Follows the quotes, escapes and comments of a text. */
struct scan {
	enum { IN_BLANKS, IN_WORD, IN_SINGLE, IN_DOUBLE, IN_COMMENT } place;
	bool escaped;
};

/* Returns true if `c` ends a command. */
static bool scan_next(struct scan *s, char c)
{
	if (s->escaped) {
		s->escaped = false;
		s->place = s->place == IN_BLANKS && c != '\n' ? IN_WORD : s->place;
		return false;
	}
	if (s->place == IN_SINGLE || s->place == IN_DOUBLE) {
		s->escaped = s->place == IN_DOUBLE && c == '\\';
		s->place = c == (s->place == IN_SINGLE ? '\'' : '"') ? IN_WORD : s->place;
		return false;
	}
	if (c == '\n')
		s->place = IN_BLANKS;
	else if (s->place == IN_COMMENT || (c == '#' && s->place == IN_BLANKS))
		s->place = IN_COMMENT;
	else if (c == '\\')
		s->escaped = true;
	else
		s->place = c == '\''	       ? IN_SINGLE
			   : c == '"'	       ? IN_DOUBLE
			   : strchr(BLANKS, c) ? IN_BLANKS
					       : IN_WORD;
	return c == '\n';
}

static bool is_quoted(const struct scan *s)
{
	return s->place == IN_SINGLE || s->place == IN_DOUBLE;
}

/* A script that inserts a value from a CRLF file into a line leaves a CR between two words. */
static void blank_stray_returns(char *text)
{
	struct scan s = {0};

	if (!strchr(text, '\n'))
		return;
	for (; *text; scan_next(&s, *text++))
		if (*text == '\r' && !is_quoted(&s) && !s.escaped && (text[1] == ' ' || text[1] == '\t'))
			*text = ' ';
}

/* Returns the first line ending outside quotes. */
static const char *file_ending(const char *text)
{
	struct scan s = {0};

	while (*text && (is_quoted(&s) || !strchr("\r\n", *text)))
		scan_next(&s, *text++);
	return *text != '\r' ? "\n" : text[1] == '\n' ? "\r\n" : "\r";
}

/* Between quotes, only the file's own ending is converted, because an exported value may contain any other. */
void words_unify_endings(char *text)
{
	const char *ending;
	struct scan s = {0};
	char *to = text;

	blank_stray_returns(text);
	ending = file_ending(text);
	for (const char *from = text; *from; to++) {
		const char *match = is_quoted(&s) ? ending : strncmp(from, "\r\n", 2) ? "\r" : "\r\n";
		const bool ends = !strncmp(from, match, strlen(match));

		*to = ends ? '\n' : *from;
		from += ends ? strlen(match) : 1;
		scan_next(&s, *to);
	}
	*to = '\0';
}

/* ---- words ---- */

/* Returns true if a shell would replace what begins at `at`, between double quotes. */
static bool is_expansion(const char *at)
{
	return *at == '`' ||
	       (*at == '$' && at[1] && (isalnum((unsigned char)at[1]) || strchr("_{([@*#?-$!", at[1])));
}

/* Returns true if `at` is a backslash that continues its line, even if no line follows. */
static bool is_continuation(const char *at)
{
	return *at == '\\' && (at[1] == '\n' || !at[1]);
}

/* Returns why the text at `at` looks pasted from a document, or NULL. */
static const char *odd_character(const char *at)
{
	return typed_odd((char[]){at[0], at[1], at[1] ? at[2] : '\0', '\0'});
}

/* Returns why a shell would read the word that begins at `at` differently, or NULL. */
static const char *start_error(const char *at)
{
	if (*at == '~')
		return "~ is not expanded; write the whole path, or quote the word";
	if (*at == '\\' && at[1] && !at[1 + strspn(at + 1, " \t")])
		return "the blank after the last backslash is an argument; delete it to continue the line";
	return nullptr;
}

/*
 * Copy one word from *from to `to`, removing its quotes. Returns NULL, or why the word may not mean what its author
 * expects.
 */
static const char *take_word(char **from, char *to)
{
	char quote = '\0', c;

	if (start_error(*from))
		return start_error(*from);
	for (; (c = **from) && (quote || !strchr(BLANKS, c)); ++*from) {
		if (c == quote) {
			quote = '\0';
		} else if (!quote && (c == '"' || c == '\'')) {
			quote = c;
		} else if (quote != '\'' && is_continuation(*from)) {
			*from += (*from)[1] == '\n';
		} else if (c == '\\' && (!quote || (quote == '"' && strchr("$`\"\\", (*from)[1])))) {
			*to++ = *++*from;
		} else if (!quote && strchr("$`;&|<>()", c)) {
			return "shell syntax is not supported; quote special characters";
		} else if (quote == '"' && is_expansion(*from)) {
			return "$ and ` are not expanded; use --env NAME or --keep-env NAME for your own "
			       "variable, "
			       "or single quotes for the text itself";
		} else if (!quote && odd_character(*from)) {
			return odd_character(*from);
		} else {
			*to++ = c;
		}
	}
	*from += c != '\0';
	*to = '\0';
	return quote ? "a closing quote is missing" : nullptr;
}

int words_split(char *line, const char *words[WORDS_MAX], const char **why)
{
	int n = 0;

	*why = nullptr;
	for (;;) {
		line += strspn(line, BLANKS);
		if (is_continuation(line)) {
			line++;
			continue;
		}
		if (!*line || *line == '#')
			return n;
		if (n == WORDS_MAX) {
			*why = "too many words";
			return -1;
		}
		words[n++] = line;
		if ((*why = take_word(&line, line)))
			return -1;
	}
}

char *words_next_line(char **rest)
{
	char *line = *rest, *at = line;
	struct scan s = {0};

	while (at && *at && !scan_next(&s, *at))
		at++;
	*rest = at && *at ? at + 1 : nullptr;
	if (at)
		*at = '\0';
	return line;
}
