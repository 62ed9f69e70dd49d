// SPDX-License-Identifier: GPL-2.0
/* Presents the output and the results of commands: labelled, grouped or as JSON; see session.h. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/tools/exec/session.h"
#include "userland/lib/util/text/guard.h"
#include "userland/lib/util/text/escape.h"

static constexpr int LINE_BYTES = (1 << 20); /* a longer line is printed in pieces */
static constexpr int KEPT_BYTES = (4 << 20); /* per node and stream */

static const char *const state_names[] = {
	[TARGET_EXITED] = "exited",
	[TARGET_TIMED_OUT] = "timed-out",
	[TARGET_NOT_STARTED] = "not-started",
	[TARGET_UNKNOWN] = "unknown",
};

/* Prints one line with one write. Only a terminal gets it escaped. */
static void print_line(int stream, const char *label, const char *data, size_t len)
{
	static int terminal[2] = {-1, -1};
	struct buffer line = {0};
	size_t start;

	if (terminal[stream] < 0)
		terminal[stream] = isatty(stream ? STDERR_FILENO : STDOUT_FILENO);
	guard_release_pipes();
	if (label) {
		buffer_add(&line, label, strlen(label));
		buffer_add(&line, ": ", 2);
	}
	start = line.len;
	buffer_add(&line, data, len);
	buffer_add(&line, "\n", 1);
	for (char *c = line.data + start; terminal[stream] && c < line.data + start + len; c++)
		*c = *c == '\r' ? ' ' : *c; /* progress meters print carriage returns */
	if (stream)
		fflush(stdout);
	fwrite(line.data, 1, line.len, stream ? stderr : stdout);
	buffer_free(&line);
}

/* Prints the complete lines, and with `all` also the rest. */
static void print_lines(int stream, const char *label, struct buffer *b, bool all)
{
	while (b->len) {
		const char *end = memchr(b->data, '\n', b->len);
		size_t len = end ? (size_t)(end - b->data) : b->len;

		if (!end && !all && len < LINE_BYTES)
			return;
		print_line(stream, label, b->data, len);
		buffer_drop(b, len + (end != nullptr));
	}
}

/* The caller of ssi-rsh may have made the descriptor non-blocking. */
static void write_stderr(const char *data, size_t len)
{
	for (ssize_t n; len; data += n, len -= (size_t)n) {
		while ((n = write(STDERR_FILENO, data, len)) < 0 && errno == EAGAIN)
			poll(&(struct pollfd){STDERR_FILENO, POLLOUT}, 1, -1);
		if (n < 0)
			return;
	}
}

void output_take(struct target *t, enum output_mode mode, int stream, const char *data, size_t len)
{
	struct buffer *b = &t->output[stream];

	if (mode == OUTPUT_RAW) {
		write_stderr(data, len);
		return;
	}
	if (mode == OUTPUT_KEPT && len > KEPT_BYTES - b->len) {
		len = KEPT_BYTES - b->len;
		t->truncated = true;
	}
	buffer_add(b, data, len);
	if (mode == OUTPUT_LABELLED)
		print_lines(stream, t->node, b, !len);
}

/* ---- groups ---- */

enum likeness { SAME_STDOUT, SAME_STDERR, SAME_RESULT, SAME_TRUNCATION };

static bool alike(const struct target *a, const struct target *b, enum likeness by)
{
	if (by == SAME_RESULT)
		return a->state == b->state && !strcmp(a->reason, b->reason);
	if (by == SAME_TRUNCATION)
		return a->truncated == b->truncated;
	return a->output[by].len == b->output[by].len &&
	       !memcmp(a->output[by].data, b->output[by].data, a->output[by].len);
}

/* Returns the names of the group that target `first` starts, or NULL if an earlier target is in it. */
static char *group_names(const struct target *targets, size_t n, size_t first, enum likeness by)
{
	struct buffer names = {0};

	for (size_t i = 0; i < n; i++) {
		if (!alike(&targets[first], &targets[i], by))
			continue;
		if (i < first)
			return nullptr;
		buffer_add(&names, ",", names.len > 0);
		buffer_add(&names, targets[i].node, strlen(targets[i].node));
	}
	buffer_add(&names, "", 1);
	return names.base;
}

void output_print_grouped(const struct target *targets, size_t n)
{
	for (int stream = 0; stream < 2; stream++) {
		for (size_t i = 0; i < n; i++) {
			struct buffer text = targets[i].output[stream];
			_free_ char *names = text.len ? group_names(targets, n, i, stream) : nullptr;

			if (!names)
				continue;
			fflush(stdout);
			fprintf(stream ? stderr : stdout, "==> %s%s <==\n", names, stream ? " (stderr)" : "");
			print_lines(stream, nullptr, &text, true);
		}
	}
	for (size_t i = 0; i < n; i++) {
		_free_ char *names = targets[i].truncated ? group_names(targets, n, i, SAME_TRUNCATION)
							  : nullptr;

		if (names)
			print_error(0, "omit --group to see all of it",
				    "%s: the output was truncated at %d MiB", names, KEPT_BYTES >> 20);
	}
}

void output_print_failures(const struct target *targets, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		const struct target *t = &targets[i];
		_free_ char *names = target_succeeded(t) ? nullptr : group_names(targets, n, i, SAME_RESULT);

		if (names)
			print_error(0, REMEDY_IN_TEXT, "%s: %s%s", names,
				    t->state == TARGET_NOT_STARTED ? "not started: "
				    : t->state == TARGET_UNKNOWN   ? "unknown: "
								   : "",
				    t->reason);
	}
}

/* ---- JSON ---- */

/* Bytes that are not valid UTF-8 become '?'. */
static json_t *text_json(const char *data, size_t len)
{
	_free_ char *copy = must(malloc(len + 1));

	memcpy(copy, data ?: "", len);
	for (size_t i = 0, n; i < len; i += n ?: 1)
		if (!(n = utf8_decode(copy + i, len - i, &(uint32_t){0})))
			copy[i] = '?';
	return json_stringn_nocheck(copy, len);
}

json_t *output_json(const struct target *t)
{
	bool ended = t->state == TARGET_EXITED || t->state == TARGET_TIMED_OUT;

	return json_pack("{ss ss so so so so sb}", "node", t->node, "state", state_names[t->state], "status",
			 ended ? json_integer(t->status) : json_null(), "reason",
			 text_json(t->reason, strlen(t->reason)), "stdout",
			 text_json(t->output[0].data, t->output[0].len), "stderr",
			 text_json(t->output[1].data, t->output[1].len), "truncated", t->truncated);
}
