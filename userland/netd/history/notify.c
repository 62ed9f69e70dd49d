// SPDX-License-Identifier: GPL-2.0
/*
 * Gives the important events to the programs in notify.d, in order. Each program has a cursor in the table `conf`, which
 * names the node that runs the program, the last delivered event and the last failure. Any node that has the program takes
 * the cursor of a dead node, or of a node on which the program keeps failing, with a compare-and-set. The cursor advances
 * after the delivery, so a failure repeats an event.
 */
#include <ctype.h>
#include <dirent.h>
#include <inttypes.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "history_int.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/system/run_parts.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/membership/member.h"
#include "userland/lib/proto/messages/cluster.h"

#define DIRECTORY    NETD_ETC_DIR "/notify.d"
#define PREFIX	     "~notify/"
#define KEY_SIZE     (sizeof(PREFIX) + 16)
#define LIMIT_MS     60000
#define RETRY_MAX_MS 60000
#define RELIEF_MS    3000    /* for the attempts of a failing node, before the next node tries */
#define TURN_MS	     1000    /* each further node waits this much longer */
#define BACKLOG_MS   3600000 /* a program that is installed again gets no older events */

struct cursor {
	uint64_t version;
	uint32_t node; /* 0 after that node has lost the program */
	struct event_position at;
	char failure[160];
};

/* A program that is or was on this node. */
struct program {
	struct program *next;
	bool is_busy; /* the program or a write of its cursor is under way */
	struct child *child;
	struct cursor cursor;	     /* at the start of the program */
	struct event_position given; /* the event that the program has */
	uint64_t retry_ms, delay_ms, changed_ms;
	uint32_t failing_node; /* another node on which the program fails, or 0 */
	uint64_t failing_since_ms;
	char key[KEY_SIZE], path[];
};

static struct {
	struct netd *netd; /* NULL after notify_stop() */
	struct kddm_set *table;
	struct program *programs;
	bool is_due;
} notify;

/* ---- cursors: "NODE POSITION NAME/FAILURE" ---- */

static bool is_cursor(const struct kddm_object *obj)
{
	return obj->key_len == KEY_SIZE - 1 && !memcmp(obj->key, PREFIX, strlen(PREFIX));
}

static struct cursor parse_cursor(const struct kddm_object *obj, char name[NAME_MAX + 1])
{
	char text[256] = "", at[POSITION_SIZE] = "", *rest;
	struct cursor c = {.version = obj ? obj->version : KDDM_ABSENT};

	if (obj)
		memcpy(text, obj->value, obj->value_len);
	*name = '\0';
	c.node = (uint32_t)strtoul(text, &rest, 10);
	if (sscanf(rest, " %47s %255[^/]/%159[^\n]", at, name, c.failure) >= 2)
		c.at = event_position_parse(at);
	return c;
}

static void advance(struct program *p);

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	struct program *p = arg;

	p->is_busy = false;
	if (notify.netd && !result->status)
		advance(p);
	else
		notify_wake();
}

static void write_cursor(struct program *p)
{
	struct kddm_batch *b = kddm_batch_new(notify.netd->kddm, false);
	char text[256], at[POSITION_SIZE];

	snprintf(text, sizeof(text), "%u %s %.64s/%.120s", p->cursor.node,
		 event_position_format(p->cursor.at, at), p->path + sizeof(DIRECTORY), p->cursor.failure);
	kddm_require(b,
		     kddm_put(b, notify.table, p->key, KEY_SIZE - 1, text, strlen(text), p->cursor.version));
	p->is_busy = true;
	kddm_batch_submit(b, on_written, p);
}

/* ---- one program ---- */

static void on_exited(void *arg, const struct spawn_result *result)
{
	struct program *p = arg;

	p->child = nullptr;
	snprintf(p->cursor.failure, sizeof(p->cursor.failure), "%s", result->failure ?: "");
	p->delay_ms = result->failure ? MIN(2 * p->delay_ms + 1000, RETRY_MAX_MS) : 0;
	p->retry_ms = uv_now(notify.netd->loop) + p->delay_ms;
	if (result->failure)
		log_warn("%s %s", p->path, result->failure);
	else
		p->cursor.at = p->given;
	write_cursor(p);
}

static void run(struct program *p, const struct event *e)
{
	static const char *const fields[] = {"id",    "time", "type",  "object",
					     "event", "node", "actor", "text"};
	char vars[8][EVENT_TEXT_SIZE + 32], failure[96], *argv[] = {p->path, nullptr};
	char *env[] = {SPAWN_BASE_ENV, vars[0], vars[1], vars[2], vars[3],
		       vars[4],	       vars[5], vars[6], vars[7], nullptr};
	json_auto_t *json = event_to_json(e);
	size_t len;
	_free_ char *line = jsonline_text(json, &len);
	int err;

	for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
		snprintf(vars[i], sizeof(*vars), "NETSSI_%s=%s", fields[i], field_text(json, fields[i]));
		for (char *c = vars[i]; *c != '='; c++)
			*c = (char)toupper(*c);
	}
	p->given = e->at;
	p->is_busy = true;
	err = spawn_child_process(notify.netd->loop,
				  &(struct spawn_options){argv, env, line, .limit_ms = LIMIT_MS,
							  .done = on_exited, .arg = p},
				  &p->child);
	snprintf(failure, sizeof(failure), "cannot be started: %s", strerror(-err));
	if (err)
		on_exited(p, &(struct spawn_result){.failure = failure});
}

static const struct event *next_event(struct event_position after, uint64_t since_ms)
{
	const struct event *next = nullptr;

	for (const struct event *e = history_newest(); e && event_position_before(after, e->at);
	     e = history_older(e))
		if (e->important && e->time_ms >= since_ms)
			next = e;
	return next;
}

/* Returns the Unix time of the program's installation or last change, or 0 if the program is gone. */
static uint64_t installed_ms(const struct program *p)
{
	struct stat file, link;

	if (stat(p->path, &file) || lstat(p->path, &link) || !S_ISREG(file.st_mode) || !(file.st_mode & 0111))
		return 0;
	file = file.st_ctime > link.st_ctime ? file : link;
	return (uint64_t)file.st_ctim.tv_sec * 1000 + (uint64_t)file.st_ctim.tv_nsec / 1000000;
}

/* A new program begins with the events since its installation. */
static void take_cursor(struct program *p, uint64_t installed)
{
	const struct cursor was = p->cursor;
	const struct event *e = next_event(was.at, was.node	 ? 0
						   : was.version ? installed - BACKLOG_MS
								 : installed);

	if (!e)
		return;
	p->cursor = (struct cursor){
		was.version, member_own_node_number(notify.netd->member), {e->at.index, e->at.stamp - 1}};
	write_cursor(p);
}

/* The nodes try in the order of their numbers, beginning after the failing one. */
static unsigned int turn_after(struct member *m, uint32_t node)
{
	unsigned int turn = 0;

	while ((node = node % NODES_MAX + 1) != member_own_node_number(m))
		turn += member_node_is_alive(m, node);
	return turn;
}

/* Takes the cursor from a live node on which the program fails, once this node's turn has come. */
static void relieve(struct program *p, uint64_t installed)
{
	struct member *m = notify.netd->member;
	const uint64_t now = uv_now(notify.netd->loop);
	char detail[256];

	if (p->failing_node != p->cursor.node)
		p->failing_since_ms = now;
	p->failing_node = p->cursor.node;
	notify_wake();
	if (now < p->retry_ms ||
	    now < p->failing_since_ms +
			    MIN(RELIEF_MS + turn_after(m, p->cursor.node) * TURN_MS, RETRY_MAX_MS))
		return;
	snprintf(detail, sizeof(detail), "%.80s %s", p->path, p->cursor.failure);
	history_record(&(
		struct event){.id = event_id(p->key, member_node_name(m, p->cursor.node), p->cursor.at.index),
			      .group = EVENTS_ROUTINE,
			      .type = "node",
			      .object = member_node_name(m, p->cursor.node),
			      .event = "notify-failed",
			      .node = member_node_name(m, p->cursor.node),
			      .cause = detail,
			      .detail = "another node tries to deliver the event"});
	take_cursor(p, installed);
}

static void advance(struct program *p)
{
	struct member *m = notify.netd->member;
	const uint64_t installed = installed_ms(p);
	char name[NAME_MAX + 1];
	const struct event *e;

	if (p->is_busy)
		return;
	p->cursor = parse_cursor(kddm_find_object(notify.table, p->key, KEY_SIZE - 1), name);
	if (!*p->cursor.failure || p->cursor.node == member_own_node_number(m))
		p->failing_node = 0;
	if (p->cursor.node != member_own_node_number(m)) {
		if (installed && !member_node_is_alive(m, p->cursor.node))
			take_cursor(p, installed);
		else if (installed && *p->cursor.failure)
			relieve(p, installed);
	} else if (!installed) {
		p->cursor.node = 0;
		write_cursor(p);
	} else if (uv_now(notify.netd->loop) < p->retry_ms && installed == p->changed_ms) {
		notify_wake();
	} else if ((e = next_event(p->cursor.at, 0))) {
		p->changed_ms = installed;
		run(p, e);
	}
}

/* ---- all programs ---- */

static void add_program(const char *name)
{
	struct program *p = notify.programs;

	while (p && strcmp(p->path + sizeof(DIRECTORY), name))
		p = p->next;
	if (p || !run_parts_accepts_name(name))
		return;
	p = must(calloc(1, sizeof(*p) + sizeof(DIRECTORY) + strlen(name) + 1));
	sprintf(p->path, DIRECTORY "/%s", name);
	sprintf(p->key, PREFIX "%016" PRIx64, event_id("notify", name, 0));
	p->next = notify.programs;
	notify.programs = p;
}

static void add_installed_programs(void)
{
	DIR *dir = opendir(DIRECTORY);

	for (const struct dirent *e; dir && (e = readdir(dir));)
		add_program(e->d_name);
	if (dir)
		closedir(dir);
}

void notify_wake(void)
{
	notify.is_due = true;
}

void notify_tick(void)
{
	if (!notify.is_due)
		return;
	notify.is_due = false;
	add_installed_programs();
	for (struct program *p = notify.programs; p; p = p->next)
		advance(p);
}

static void on_inserted(void *arg, const struct kddm_object *obj)
{
	char name[NAME_MAX + 1];

	if (!is_cursor(obj))
		return;
	parse_cursor(obj, name);
	add_program(name);
	notify_wake();
}

static void on_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	on_inserted(arg, obj);
}

static void on_reset(void *arg)
{
	const struct kddm_object *obj;

	kddm_for_each(notify.table, obj) on_inserted(arg, obj);
}

static void on_node_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	notify_wake();
}

/* ---- reports ---- */

/* Lists the programs that are on this node or that a live node runs, and whether they have accepted the event. */
static json_t *list_programs(const struct event *e)
{
	struct member *m = notify.netd->member;
	json_t *list = json_array();
	char name[NAME_MAX + 1];

	for (const struct program *p = notify.programs; p; p = p->next) {
		const struct cursor c =
			parse_cursor(kddm_find_object(notify.table, p->key, KEY_SIZE - 1), name);
		const bool runs = member_node_is_alive(m, c.node);

		if (runs || installed_ms(p))
			json_array_append_new(list,
					      json_pack("{ss ss? sb ss?}", "program", p->path, "node",
							runs ? member_node_name(m, c.node) : nullptr,
							"delivered", e && !event_position_before(c.at, e->at),
							"failure", runs && *c.failure ? c.failure : nullptr));
	}
	return list;
}

static void add_problem(json_t *problems, json_t *text, const char *remedy)
{
	json_array_append_new(problems, json_pack("{ss so ss}", "severity", "warning", "problem", text,
						  "remedy", remedy));
}

void notify_append_problems(json_t *problems)
{
	json_auto_t *programs = list_programs(nullptr);
	struct skipped_part skipped;
	json_t *p;
	size_t i;

	if (run_parts_skipped(DIRECTORY, &skipped))
		add_problem(problems, json_string(skipped.text), skipped.remedy);
	json_array_foreach(programs, i, p)
	{
		if (field_string(p, "failure"))
			add_problem(problems,
				    json_sprintf("notifications are delayed: %s on %s %s",
						 field_text(p, "program"), field_text(p, "node"),
						 field_text(p, "failure")),
				    "repair or remove the program; `journalctl -u netd` on that node has its "
				    "messages");
	}
}

static uint64_t test_id(json_t *args)
{
	return event_id("test", member_own_node_name(notify.netd->member),
			DECODE(notify_arguments, args).test);
}

static void ctl_state(void *arg, struct ctl_request *r, json_t *args)
{
	add_installed_programs();
	ctl_reply_ok(r, list_programs(history_find(test_id(args))));
}

static void ctl_test(void *arg, struct ctl_request *r, json_t *args)
{
	history_record(&(struct event){.id = test_id(args),
				       .group = EVENTS_COMMAND,
				       .important = true,
				       .type = "cluster",
				       .event = "notify test",
				       .node = member_own_node_name(notify.netd->member),
				       .actor = ctl_request_actor(r),
				       .cause = "command"});
	for (struct program *p = notify.programs; p; p = p->next)
		p->retry_ms = 0;
	ctl_reply_ok(r, nullptr);
}

int notify_start(struct netd *n)
{
	static const struct kddm_observer_ops cursors = {
		.insert = on_inserted, .update = on_updated, .reset = on_reset};
	static const struct kddm_observer_ops nodes = {.update = on_node_updated};

	notify.netd = n;
	notify.table = kddm_find_set_by_id(n->kddm, OBJECT_CONF);
	ctl_register_command(n->ctl, "notify-test", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_test, nullptr);
	ctl_register_command(n->ctl, "notify-state", CTL_MEMBER, ctl_state, nullptr);
	return kddm_add_observer(notify.table, &cursors, nullptr)
		       ?: kddm_add_observer(kddm_find_set_by_id(n->kddm, OBJECT_NODES), &nodes, nullptr);
}

void notify_stop(void)
{
	notify.netd = nullptr;
	for (struct program *p = notify.programs; p; p = p->next)
		spawn_terminate_and_forget_child(&p->child);
}
