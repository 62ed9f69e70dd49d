// SPDX-License-Identifier: GPL-2.0
/*
 * Turns commands into events. The event of a command is part of the batch that has the command's note. A command without
 * such a batch is recorded when it succeeds.
 */
#include "history_int.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/text/table.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/membership/member.h"

enum moment {
	ON_SUCCESS, /* unless a batch has had the note */
	ON_WRITE,
	ON_REQUEST, /* the node may be unable to write afterwards */
	NEVER,	    /* the events of the command's effects name its actor */
};

static const struct command {
	const char *cmd, *event, *type;
	const char *object;  /* the argument, or else the field of the result, that names the object */
	const char *details; /* the arguments that are recorded */
	enum moment moment;
} commands[] = {
	{"init", "init", "node", "node"},
	{"join", "join", "node", "node", "witness no_vote"},
	{"leave", "leave requested", "node", "node", "force", ON_REQUEST},
	{"drain", "drain", "node", "node", "until_boot rolling allow_restart"},
	{"resume", "resume", "node", "node", "rolling"},
	{"recover", "recover", "cluster", "", "force"},
	{"token", "token", "cluster", "", "ttl_s"},
	{"key-rotate", "key rotate", "cluster", "", "overlap_s", ON_WRITE},
	{"shutdown", "shutdown", "cluster", "", "cancel poweroff", ON_WRITE},
	{"set", "set", "setting", "key", "value", ON_WRITE},
	{"vip-add", "vip add", "vip", "addr", "prefix dev mode", ON_WRITE},
	{"vip-del", "vip del", "vip", "addr", nullptr, ON_WRITE},
	{"port-add", "port add", "port", "port", "last proto vip node", ON_WRITE},
	{"port-del", "port del", "port", "port", "last proto vip", ON_WRITE},
	{"service-add", "service add", "service", "name", nullptr, NEVER},
	{"service-await", "service start", "service", "name", nullptr, NEVER},
	{"service-start", "service start", "service", "name", nullptr, NEVER},
	{"service-stop", "service stop", "service", "name", nullptr, NEVER},
	{"service-restart", "service restart", "service", "name", nullptr, NEVER},
	{"service-rollback", "service rollback", "service", "name", nullptr, NEVER},
	{"service-del", "service del", "service", "name", nullptr, NEVER},
	{"service-reload", "service reload", "service", "app"},
	{"service-relocate", "restart", "service", "app", nullptr, NEVER},
	{"app-start", "ssi-run", "app", "name", nullptr, NEVER},
	{"job-submit", "submitted", "job", "name", nullptr, ON_WRITE},
	{"migrate", "migrate", "app", "app", "port pid node", NEVER},
	{"balance", "balance", "cluster", "", nullptr, NEVER},
	{"return", "return", "node", "node", nullptr, NEVER},
	{"cancel", "cancel", "app", "app"},
	{"signal", "signal", "app", "app", "sig"},
	{"freeze", "freeze", "app", "app"},
	{"thaw", "thaw", "app", "app"},
	{"weight", "weight", "app", "app", "weight", ON_WRITE},
	{"rules-set", "rules", "app", "app", "rules", ON_WRITE},
	{"checkpoint", "checkpoint", "app", "app", "dir leave_running"},
	{"service-restore", "restore", "service", "app", "dir node"},
	{"restart", "restore", "app", "app", "dir node"},
	{"data-revert", "data revert", "app", "app", "dir node", ON_WRITE},
	{"data-prune", "data prune", "app", "app", "dir node", ON_WRITE},
	{"data-accept", "data accept", "app", "app", "dir node", ON_WRITE},
	{"data-forget", "data forget", "app", "app", "dir node", ON_WRITE},
	{"volume-create", "volume create", "volume", "volume", "bytes copies nodes from", ON_WRITE},
	{"volume-grow", "volume grow", "volume", "volume", "bytes", ON_WRITE},
	{"volume-move", "volume move", "volume", "volume", "from to", ON_WRITE},
	{"volume-verify", "volume verify", "volume", "volume", nullptr, ON_WRITE},
	{"volume-compare", "volume verify", "volume", "volume", "only_compare", ON_WRITE},
	{"volume-retry", "volume retry", "volume", "volume", nullptr, ON_WRITE},
	{"volume-del", "volume del", "volume", "volume", nullptr, ON_WRITE},
	{"volume-revert", "volume revert", "volume", "volume", "node"},
	{"volume-resolve", "volume resolve", "volume", "volume", "node whole"},
	{"notify-test", "notify test", "cluster", "", nullptr, NEVER},
};

static struct member *member;

static json_t *value_text(json_t *value)
{
	_free_ char *text = json_is_object(value) ? json_dumps(value, 0)
			    : value		  ? table_text(value, 0)
						  : nullptr;

	return text ? jsonline_string(text, EVENT_TEXT_SIZE) : nullptr;
}

static json_t *setting_change(const char *key, const char *value)
{
	const struct member_setting_definition *s;
	unsigned int was;

	for (size_t i = 0; (s = member_setting_definition_at(i)) && strcmp(s->key, key); i++)
		;
	if (!s)
		return nullptr;
	was = member_get_setting_uint(member, key);
	return s->words ? json_sprintf("from %s to %s", s->words[was], value)
			: json_sprintf("from %u to %s", was, value);
}

static json_t *detail_of(const struct command *c, json_t *args)
{
	char text[EVENT_TEXT_SIZE] = "";
	size_t len;

	if (!strcmp(c->cmd, "set"))
		return setting_change(field_text(args, "key"), field_text(args, "value"));
	for (const char *name = c->details; name && (len = strcspn(name, " ")); name += len + !!name[len]) {
		json_t *value = json_object_getn(args, name, len);
		json_auto_t *shown = json_is_true(value) ? nullptr : value_text(value);

		if (value && !json_is_false(value) && !json_is_null(value))
			snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s%.*s%s%s",
				 *text ? ", " : "", (int)len, name, shown ? " " : "",
				 json_string_value(shown) ?: "");
	}
	return jsonline_string(text, sizeof(text));
}

static const struct command *command_of(json_t *note)
{
	return json_object_get(note, "command") ? &commands[field_int(note, "command")] : nullptr;
}

static struct event event_of(json_t *note)
{
	const struct command *c = command_of(note);
	const char *self = member_own_node_name(member);

	return (struct event){.id = event_id(c->cmd, self, (uint64_t)field_int(note, "begun")),
			      .group = strcmp(c->type, "job") ? EVENTS_COMMAND : EVENTS_RUN,
			      .type = c->type,
			      .object = field_string(note, "object")
						?: strcmp(c->type, "node") ? nullptr
									   : self,
			      .event = c->event,
			      .node = self,
			      .actor = field_text(note, "actor"),
			      .cause = "command",
			      .detail = field_text(note, "detail")};
}

static void record(json_t *note)
{
	const struct event e = event_of(note);

	if (!history_find(e.id))
		history_record(&e);
}

void command_event_add(struct kddm_batch *b, json_t *note)
{
	if (command_of(note) && command_of(note)->moment != NEVER) {
		const struct event e = event_of(note);

		history_add(b, &e);
	}
}

static json_t *on_begin(const char *cmd, json_t *args, pid_t pid)
{
	const struct command *c = commands;
	char actor[ACTOR_SIZE];
	json_t *note;

	while (strcmp(c->cmd, cmd))
		if (++c == commands + ARRAY_SIZE(commands))
			return nullptr;
	actor_of_process(pid, actor);
	note = json_pack("{si sI ss so so* so* sO}", "command", (int)(c - commands), "begun",
			 (json_int_t)uv_hrtime(), "event", c->event, "actor",
			 jsonline_string(actor, sizeof(actor)), "object",
			 value_text(json_object_get(args, c->object)), "detail", detail_of(c, args), "args",
			 args);
	if (note && c->moment == ON_REQUEST)
		record(note);
	return note;
}

static void on_succeeded(json_t *note, json_t *result)
{
	const struct command *c = command_of(note);
	json_t *row = json_array_get(result, 0);

	if (c->moment != ON_SUCCESS || field_true(json_object_get(note, "args"), "dry_run") ||
	    json_is_false(json_object_get(row, "changed")))
		return;
	if (field_string(row, c->object))
		json_object_set(note, "object", json_object_get(row, c->object));
	record(note);
}

static bool awaits_success(json_t *note)
{
	return command_of(note)->moment == ON_SUCCESS && !history_find(event_of(note).id);
}

bool history_has_pending_events(struct netd *n)
{
	return unwritten_count() || ctl_any_running_note(n->ctl, awaits_success);
}

void command_events_start(struct netd *n)
{
	static const struct ctl_auditor auditor = {on_begin, on_succeeded};

	member = n->member;
	ctl_set_auditor(n->ctl, &auditor);
}
