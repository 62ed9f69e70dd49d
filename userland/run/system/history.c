// SPDX-License-Identifier: GPL-2.0
#include "userland/run/system/history.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <syslog.h>
#include <systemd/sd-journal.h>
#include <time.h>

#include "userland/lib/proto/formats/history_file.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/output_line.h"

#define STAMP_MAX	 24
#define JOURNAL_RETRY_US 1000000

struct buffer {
	char text[32 << 10];
	size_t len;
};

static struct {
	char path[PATH_MAX], service[NAME_MAX]; /* "" if closed */
	int file, journal;
	int64_t stamp, journal_tried;
	size_t lost; /* lines that the file lacks, and has no note about */
	char line[HISTORY_LINE_MAX];
	size_t len;
	struct buffer for_file, for_journal; /* one write for each line would slow down a busy program */
} history = {.file = -1, .journal = -1};

void history_open(const char *app)
{
	snprintf(history.path, sizeof(history.path), HISTORY_DIR "/%s.log", app);
	snprintf(history.service, sizeof(history.service), "%.*s", (int)strcspn(app, "@"), app);
}

static size_t count_lines(const char *text, size_t len)
{
	size_t count = 0;

	while (len--)
		count += *text++ == '\n';
	return count;
}

/* A full disk may have cut off the last line, so the note begins with a newline. It gets the stamp of `b`. */
static void append_or_count(const struct buffer *b)
{
	ssize_t written = 0;

	if (history.lost &&
	    dprintf(history.file,
		    "\n%lld ssi-run: %zu lines are missing here, because the disk was full or has failed\n",
		    atoll(b->text) - 1, history.lost) > 0)
		history.lost = 0;
	if (!history.lost)
		written = write(history.file, b->text, b->len);
	written = MAX(written, 0);
	history.lost += count_lines(b->text + written, b->len - (size_t)written);
}

/* netd removes the files of a deleted service, whose name may be in use again. */
static void write_file(const struct buffer *b)
{
	char older[PATH_MAX + 2];
	struct stat st = {0};

	if (fstat(history.file, &st) == 0 && st.st_nlink && st.st_size >= HISTORY_FILE_MAX) {
		snprintf(older, sizeof(older), "%s.1", history.path);
		rename(history.path, older);
	}
	if (!st.st_nlink || st.st_size >= HISTORY_FILE_MAX) {
		close_fd(&history.file);
		mkdir(HISTORY_DIR, 0700);
		history.file =
			open(history.path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
	}
	append_or_count(b);
}

static void write_journal(const struct buffer *b)
{
	if (history.journal < 0 && history.stamp - history.journal_tried >= JOURNAL_RETRY_US) {
		history.journal_tried = history.stamp;
		history.journal = sd_journal_stream_fd(history.service, LOG_INFO, true);
	}
	if (history.journal >= 0 && send(history.journal, b->text, b->len, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 &&
	    errno != EAGAIN)
		close(take_fd(history.journal));
}

static void write_buffers(void)
{
	if (!history.for_file.len)
		return;
	write_file(&history.for_file);
	write_journal(&history.for_journal);
	history.for_file.len = history.for_journal.len = 0;
}

static void append_line(struct buffer *b, const char *text, size_t len)
{
	memcpy(b->text + b->len, text, len);
	b->len += len;
	b->text[b->len++] = '\n';
}

static void add_line(const char *text, size_t len)
{
	struct buffer *b = &history.for_file;
	struct timespec now;
	int64_t us;

	if (b->len + STAMP_MAX + len > sizeof(b->text))
		write_buffers();
	clock_gettime(CLOCK_REALTIME, &now);
	us = now.tv_sec * 1000000LL + now.tv_nsec / 1000;
	history.stamp = us > history.stamp ? us : history.stamp + 1;
	b->len += (size_t)sprintf(b->text + b->len, "%" PRId64 " ", history.stamp);
	append_line(b, text, len);
	append_line(&history.for_journal, text, len);
}

void history_write(const char *data, size_t len)
{
	for (size_t i = 0; *history.path && i < len; i++) {
		if (data[i] == '\n' || history.len == sizeof(history.line)) {
			add_line(history.line, history.len);
			history.len = 0;
		}
		if (data[i] != '\n')
			history.line[history.len++] = data[i];
	}
	write_buffers();
}

void history_note(const char *fmt, ...)
{
	char text[HISTORY_LINE_MAX] = "ssi-run: ";
	va_list ap;

	if (!*history.path)
		return;
	va_start(ap, fmt);
	vsnprintf(text + strlen(text), sizeof(text) - strlen(text), fmt, ap);
	va_end(ap);
	add_line(text, strcspn(text, "\n"));
	write_buffers();
}

void history_flush(void)
{
	if (history.len)
		history_write("\n", 1);
}

json_t *history_export(void)
{
	return *history.path ? json_pack("{sI so}", "stamp", (json_int_t)history.stamp, "line",
					 output_line_to_json(history.line, history.len))
			     : nullptr;
}

void history_import(json_t *state)
{
	if (field_int(state, "stamp") > history.stamp)
		history.stamp = field_int(state, "stamp");
	history_write(field_text(state, "line"), strlen(field_text(state, "line")));
}
