// SPDX-License-Identifier: GPL-2.0
#include "app_history.h"

#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/proto/formats/history_file.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/output_line.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/records/service_table.h"

#define TAIL_BYTES (256 << 10) /* of the files of one node, and of the merged lines */
#define ANSWER_MS  5000
#define NEWEST	   "*" /* in a cursor, for the nodes that have not answered */

/* A line is the array [stamp, text]. */
struct tail {
	json_t *lines;
	json_int_t from; /* older lines have been left out, so those of other nodes must be too */
};

static json_int_t stamp_of(const json_t *line)
{
	return json_integer_value(json_array_get(line, 0));
}

static int by_stamp(const void *a, const void *b)
{
	json_int_t one = stamp_of(*(json_t *const *)a), other = stamp_of(*(json_t *const *)b);

	return (one > other) - (one < other);
}

/* A control character takes six bytes in JSON, and the reply must not exceed JSONLINE_MAX. */
static size_t cost_of(const json_t *text)
{
	return MAX(json_string_length(text) + 1, json_dumpb(text, nullptr, 0, JSON_ENCODE_ANY) / 2);
}

/* Sorts the lines, and keeps the newest ones. */
static void tail_trim(struct tail *t, json_int_t max)
{
	size_t n = json_array_size(t->lines), first = n, bytes = 0;
	_free_ json_t **all = must(calloc(n + 1, sizeof(*all)));
	json_t *kept = json_array();

	for (size_t i = 0; i < n; i++)
		all[i] = json_array_get(t->lines, i);
	qsort(all, n, sizeof(*all), by_stamp);
	while (first && (json_int_t)(n - first) < max && bytes < TAIL_BYTES &&
	       stamp_of(all[first - 1]) >= t->from)
		bytes += cost_of(json_array_get(all[--first], 1));
	if (first)
		t->from = stamp_of(all[first - 1]) + 1;
	while (first < n)
		json_array_append(kept, all[first++]);
	json_decref(t->lines);
	t->lines = kept;
}

/* ---- this node's files ---- */

/* Adds the complete lines in the last `room` bytes of the file. Returns the number of bytes read. */
static size_t read_file(struct tail *t, const char *path, size_t room, const char *prefix, json_int_t after)
{
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	_free_ char *text = must(malloc(room + 1));
	struct stat st;
	off_t skipped = fstat(fd, &st) == 0 && st.st_size > (off_t)room ? st.st_size - (off_t)room : 0;
	ssize_t n = pread(fd, text, room, skipped);
	bool cut = skipped;

	if (n <= 0)
		return 0;
	text[n] = '\0';
	for (char *line = text, *end, *rest; (end = memchr(line, '\n', (size_t)(text + n - line)));
	     line = end + 1) {
		json_int_t stamp = strtoll(line, &rest, 10);
		json_auto_t *shown = nullptr;

		if ((cut && line == text) || rest >= end || *rest != ' ')
			continue;
		if (cut && stamp > t->from)
			t->from = stamp;
		cut = false;
		if (stamp <= after)
			continue;
		shown = output_line_to_json(rest + 1, (size_t)(end - rest - 1));
		json_array_append_new(t->lines, json_pack("[I s+]", stamp, prefix, json_string_value(shown)));
	}
	return (size_t)n;
}

static void read_instance(struct tail *t, const char *path, size_t room, const char *prefix, json_int_t after)
{
	char older[PATH_MAX];

	snprintf(older, sizeof(older), "%s.1", path);
	room -= read_file(t, path, room, prefix, after);
	if (room)
		read_file(t, older, room + HISTORY_LINE_MAX, prefix, after);
}

static bool disk_is_full(void)
{
	struct statvfs fs;

	return statvfs(HISTORY_DIR, &fs) == 0 && (!fs.f_bavail || fs.f_flag & ST_RDONLY);
}

static void peer_history(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const struct log_request asked = DECODE(log_request, request);
	json_t *cursor = asked.after;
	json_t *after = json_object_get(cursor, member_own_node_name(n->member))
				?: json_object_get(cursor, NEWEST);
	const char *name = asked.app ?: "";
	_cleanup_(globfree) glob_t found = {0};
	struct tail t = {json_array(), 0};
	char pattern[PATH_MAX], prefix[APP_NAME_MAX + 2];

	snprintf(pattern, sizeof(pattern), HISTORY_DIR "/%s{,@*}.log", name);
	if (!strpbrk(name, "/*?[{\\"))
		glob(pattern, GLOB_BRACE, nullptr, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *file = basename(found.gl_pathv[i]);
		int len = (int)(strlen(file) - strlen(".log"));

		/* The lines of several instances begin with their names. */
		snprintf(prefix, sizeof(prefix), len > (int)strlen(name) ? "%.*s: " : "", len, file);
		read_instance(&t, found.gl_pathv[i], TAIL_BYTES / found.gl_pathc, prefix,
			      json_integer_value(after));
	}
	tail_trim(&t, asked.lines);
	peer_call_send_reply(call, ENCODE(history_tail, .lines = t.lines, .from = (uint64_t)t.from,
					  .full = found.gl_pathc && disk_is_full()));
	json_decref(t.lines);
}

/* ---- all nodes ---- */

struct merge {
	struct ctl_request *request;
	int64_t lines;
	json_t *cursor, *missing;
	json_t *stamps; /* NULL unless requested */
};

static void advance_cursor(json_t *cursor, const char *key, json_int_t stamp)
{
	json_object_set_new(cursor, key,
			    json_integer(stamp > field_int(cursor, key) ? stamp : field_int(cursor, key)));
}

static void on_histories(void *arg, json_t *answers)
{
	_free_ struct merge *m = arg;
	json_int_t newest = field_int(m->cursor, NEWEST);
	json_t *texts = json_array(), *full = json_array(), *answer, *line;
	bool omitted = false; /* lines after the cursor, or any lines without one */
	struct tail t = {json_array(), 0};
	const char *node;
	size_t i;

	json_object_foreach(answers, node, answer)
	{
		const struct history_tail its = DECODE(history_tail, answer);
		const json_int_t from = (json_int_t)its.from;
		json_t *lines = its.lines;

		if (!lines) {
			json_array_append_new(m->missing, json_string(node));
			continue;
		}
		json_array_extend(t.lines, lines);
		if (its.full)
			json_array_append_new(full, json_string(node));
		t.from = from > t.from ? from : t.from;
		if (!json_object_get(m->cursor, node))
			advance_cursor(m->cursor, node, newest);
		omitted |= from > field_int(m->cursor, node) + 1;
		advance_cursor(m->cursor, node, from - 1);
		advance_cursor(m->cursor, node, stamp_of(json_array_get(lines, json_array_size(lines) - 1)));
		advance_cursor(m->cursor, NEWEST, field_int(m->cursor, node));
	}
	i = json_array_size(t.lines);
	tail_trim(&t, m->lines);
	omitted |= json_array_size(t.lines) < i;
	json_array_foreach(t.lines, i, line) json_array_append(texts, json_array_get(line, 1));
	json_array_foreach(t.lines, i, line) json_array_append(m->stamps, json_array_get(line, 0));
	json_decref(t.lines);
	ctl_reply_ok(m->request, json_pack("[{so ss so so so sb so*}]", "lines", texts, "state", "service",
					   "cursor", m->cursor, "missing", m->missing, "full", full,
					   "omitted", omitted, "stamps", m->stamps));
}

static void add_if_down(void *missing, const struct member_node_status *node)
{
	if (node->info->state != NODE_UP && !(node->info->flags & NODE_WITNESS))
		json_array_append_new(missing, json_string(node->info->name));
}

void service_log_reply_with_merged_lines(struct netd *n, struct ctl_request *r, const char *name,
					 int64_t lines, json_t *after, bool stamps)
{
	json_auto_t *request = ENCODE(log_request, .app = name, .lines = (uint32_t)lines, .after = after);
	struct merge *m = must(malloc(sizeof(*m)));

	*m = (struct merge){r, lines, json_is_object(after) ? json_copy(after) : json_object(), json_array(),
			    stamps ? json_array() : nullptr};
	member_for_each_node(n->member, add_if_down, m->missing);
	datapath_ask(n->datapath, 0, "app-history", request, ANSWER_MS, on_histories, m);
}

bool service_log_name_is_service_or_instance(struct netd *n, const char *name)
{
	char service[APP_NAME_MAX];
	struct app_record v;

	snprintf(service, sizeof(service), "%.*s", (int)strcspn(name, "@/"), name);
	return service_find(&n->sets, service) &&
	       (!tables_read_app_record(&n->sets, name, &v, nullptr) || v.flags & APP_SERVICE);
}

int service_log_register_peer_handler(struct netd *n)
{
	return peer_register_call_handler(n->peers, "app-history", peer_history, n);
}
