// SPDX-License-Identifier: GPL-2.0
/*
 * Returns the last lines of an application's log. A migrated application leaves a log file on every node it
 * ran on, so netd asks all nodes for the modification time and then fetches the lines from the newest file.
 */
#include "app_log.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/proto/formats/job_output.h"
#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/output_line.h"
#include "userland/lib/util/text/format.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

#define TAIL_BYTES (256 << 10)
#define LINE_SHOWN 4096
#define ANSWER_MS  5000

/* Returns the end of the file and stores its length in *len. Returns NULL if the file cannot be read. */
static char *read_tail(const char *path, size_t *len)
{
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	_free_ char *text = must(malloc(TAIL_BYTES));
	struct stat st;
	ssize_t n;

	if (fd < 0 || fstat(fd, &st) < 0)
		return nullptr;
	n = pread(fd, text, TAIL_BYTES, st.st_size > TAIL_BYTES ? st.st_size - TAIL_BYTES : 0);
	if (n < 0)
		return nullptr;
	*len = (size_t)n;
	return take_ptr(text);
}

/* Returns 0 if the file is missing. */
static int64_t written_ms(const char *path)
{
	struct stat st;

	return stat(path, &st) < 0 ? 0 : st.st_mtim.tv_sec * 1000LL + st.st_mtim.tv_nsec / 1000000;
}

static json_t *job_result(const char *app, const char *log)
{
	_free_ char *path = must_format(JOB_OUTPUT_DIR "/%s.status", app),
		    *rotated = must_format("%s.1", log);
	_fclose_ FILE *file = fopen(path, "re");
	struct stat st = {}, older = {};
	int status;

	stat(log, &st);
	stat(rotated, &older);
	return json_pack("{ss sI so*}", "file", log, "bytes", (json_int_t)(older.st_size + st.st_size),
			 "status", file && fscanf(file, "%d", &status) == 1 ? json_integer(status) : nullptr);
}

/* Returns a log_tail with the last `lines` lines of the log, or NULL if there is no log. */
static json_t *tail(const char *app, size_t lines)
{
	_free_ char *text = nullptr, *of_job = must_format(JOB_OUTPUT_DIR "/%s.log", app),
		    *of_other = must_format(NETD_RUN_DIR "/log/%s.log", app);
	json_auto_t *list = nullptr, *job = nullptr;
	const char *path;
	size_t len;

	if (!*app || *app == '.' || strchr(app, '/') || strlen(app) >= APP_NAME_MAX)
		return nullptr;
	path = written_ms(of_job) > written_ms(of_other) ? of_job : of_other;
	text = read_tail(path, &len);
	if (!text)
		return nullptr;
	job = path == of_job ? job_result(app, path) : nullptr;
	list = json_array();
	for (char *line = text, *end; line < text + len; line = end + 1) {
		end = memchr(line, '\n', (size_t)(text + len - line)) ?: text + len;
		json_array_append_new(list, output_line_to_json(line, (size_t)(end - line) < LINE_SHOWN
									      ? (size_t)(end - line)
									      : LINE_SHOWN));
		if (json_array_size(list) > lines)
			json_array_remove(list, 0);
	}
	return ENCODE(log_tail, .lines = output_lines_fit(list), .time_ms = (uint64_t)written_ms(path),
		      .job = job);
}

json_t *app_log_tail(const char *app, size_t lines)
{
	json_auto_t *answer = tail(app, lines);

	return json_incref(DECODE(log_tail, answer).lines);
}

/* ---- search across all nodes ---- */

struct search {
	struct netd *netd;
	struct ctl_request *request;
	char app[APP_NAME_MAX];
	int64_t lines;
	uint64_t latest_ms;
	uint32_t node; /* node with the newest log so far, 0 if none */
	unsigned int pending;
};

struct question {
	struct search *search;
	uint32_t node;
};

static void request_log(struct search *s, uint32_t node, int64_t lines, peer_answer_fn *done, void *arg)
{
	json_auto_t *request = ENCODE(log_request, .app = s->app, .lines = (uint32_t)lines);

	peer_call(s->netd->peers, node, "app-log", request, ANSWER_MS, done, arg);
}

static void on_log_lines_reply(void *arg, int status, json_t *answer)
{
	struct search *s = arg;
	json_t *lines = DECODE(log_tail, answer).lines;
	const char *node = member_node_name(s->netd->member, s->node);
	json_auto_t *row = json_pack("{sO* ss ss}", "lines", lines, "state", "ended", "node", node);

	json_object_update(row, DECODE(log_tail, answer).job);
	if (status < 0 || !lines)
		ctl_fail(s->request, KIND_BUSY, "try again", "the log of %s is on %s, which does not respond",
			 s->app, node);
	else
		ctl_reply_ok(s->request, json_pack("[O]", row));
	free(s);
}

static void search_unref(struct search *s)
{
	if (--s->pending)
		return;
	if (s->node) {
		request_log(s, s->node, s->lines, on_log_lines_reply, s);
		return;
	}
	apps_reply_unknown_app_error(s->netd, s->request, s->app);
	free(s);
}

static void on_log_time_reply(void *arg, int status, json_t *answer)
{
	struct question *q = arg;
	struct search *s = q->search;
	const uint64_t time_ms = DECODE(log_tail, answer).time_ms;

	if (status == 0 && time_ms > s->latest_ms) {
		s->latest_ms = time_ms;
		s->node = q->node;
	}
	free(q);
	search_unref(s);
}

static void search_node(void *arg, const struct member_node_status *node)
{
	struct search *s = arg;
	uint32_t number = node->info->number;
	struct question *q = member_node_is_alive(s->netd->member, number) ? must(malloc(sizeof(*q)))
									   : nullptr;

	if (!q)
		return;
	*q = (struct question){s, number};
	s->pending++;
	request_log(s, number, 0, on_log_time_reply, q);
}

void app_log_reply_for_exited_app(struct netd *n, struct ctl_request *r, const char *app, int64_t lines)
{
	struct search *s = strlen(app) < APP_NAME_MAX ? must(calloc(1, sizeof(*s))) : nullptr;

	if (!s) {
		apps_reply_unknown_app_error(n, r, app);
		return;
	}
	s->netd = n;
	s->request = r;
	s->lines = lines;
	s->pending = 1; /* reference held by this function */
	strcpy(s->app, app);
	member_for_each_node(n->member, search_node, s);
	search_unref(s);
}

static void peer_app_log(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct log_request asked = DECODE(log_request, request);

	peer_call_send_reply(call, tail(asked.app ?: "", asked.lines) ?: json_object());
}

int app_log_register_peer_handler(struct netd *n)
{
	return peer_register_call_handler(n->peers, "app-log", peer_app_log, n);
}
