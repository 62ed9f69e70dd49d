// SPDX-License-Identifier: GPL-2.0
#include "app_rules.h"

#include <jansson.h>
#include <string.h>

#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define NAME_LEN   63

static const char *const move_words[] = {
	[RULE_MOVE_AUTO] = "auto", [RULE_MOVE_MANUAL] = "manual", [RULE_MOVE_NEVER] = "never"};

static bool parse_move(const char *word, enum rule_move *move)
{
	for (*move = RULE_MOVE_AUTO; word && *move <= RULE_MOVE_NEVER; ++*move)
		if (!strcmp(word, move_words[*move]))
			return true;
	return false;
}

static bool parse_checkpoint(const char *word, uint8_t *no)
{
	*no = word && !strcmp(word, "no");
	return *no || (word && !strcmp(word, "yes"));
}

/* Accepts "" and one name, or with `many` a comma-separated list. Pads `out` with zeros. */
static bool parse_names(const char *text, bool many, char *out, size_t size)
{
	if (!text || strlen(text) >= size)
		return false;
	for (const char *name = text; *name; name++) {
		size_t len = strspn(name, NAME_CHARS);

		if (!len || len > NAME_LEN || *name == '-' || *name == '.')
			return false;
		name += len;
		if (!*name)
			break;
		if (*name != ',' || !many || !name[1])
			return false;
	}
	memset(out, 0, size);
	memcpy(out, text, strlen(text));
	return true;
}

static bool is_count(json_t *value, json_int_t max)
{
	return json_is_integer(value) && json_integer_value(value) >= 0 && json_integer_value(value) <= max;
}

const char *app_rules_parse(json_t *json, struct app_rules *rules)
{
	json_t *move = json_object_get(json, "move"), *checkpoint = json_object_get(json, "checkpoint"),
	       *nodes = json_object_get(json, "nodes"), *apart = json_object_get(json, "apart"),
	       *job = json_object_get(json, "job"), *cpus = json_object_get(json, "cpus"),
	       *memory = json_object_get(json, "memory");
	struct app_rules r = *rules;

	if (move && !parse_move(json_string_value(move), &r.move))
		return "--move: use auto, manual or never";
	if (checkpoint && !parse_checkpoint(json_string_value(checkpoint), &r.no_checkpoint))
		return "--checkpoint: use yes or no";
	if (nodes && !parse_names(json_string_value(nodes), true, r.nodes, sizeof(r.nodes)))
		return "--nodes: use node names separated by commas, at most 255 characters in total";
	if (apart && !parse_names(json_string_value(apart), false, r.apart, sizeof(r.apart)))
		return "--apart: use at most 63 letters, digits, '.', '_' and '-', and start with neither "
		       "'.' nor '-'";
	if (cpus && !is_count(cpus, 1 << 20))
		return "--cpus: the number is out of range";
	if (memory && !is_count(memory, 1LL << 52))
		return "--memory: the size is out of range";
	r.job = job ? json_is_true(job) : r.job;
	r.cpus = cpus ? (uint32_t)json_integer_value(cpus) : r.cpus;
	r.memory = memory ? (uint64_t)json_integer_value(memory) : r.memory;
	*rules = r;
	return nullptr;
}

json_t *app_rules_json(const struct app_rules *r)
{
	bool known = r->move >= RULE_MOVE_AUTO && r->move <= RULE_MOVE_NEVER;
	json_t *o = json_pack("{ss ss ss ss}", "move", move_words[known ? r->move : RULE_MOVE_MANUAL],
			      "checkpoint", r->no_checkpoint ? "no" : "yes", "nodes", r->nodes, "apart",
			      r->apart);

	if (r->job)
		json_object_update_new(o, json_pack("{sb sI sI}", "job", 1, "cpus", (json_int_t)r->cpus,
						    "memory", (json_int_t)r->memory));
	return o;
}

bool app_rules_strict(const struct app_rules *r)
{
	return r->move == RULE_MOVE_NEVER || r->no_checkpoint || *r->nodes || *r->apart;
}

static bool is_listed(const char *list, const char *name)
{
	size_t len = strlen(name);

	for (const char *at = strstr(list, name); at && len; at = strstr(at + 1, name))
		if ((at == list || at[-1] == ',') && (!at[len] || at[len] == ','))
			return true;
	return false;
}

enum rules_verdict app_rules_check(const struct app_rules *r, enum rules_occasion occasion, const char *node,
				   bool rival)
{
	if (occasion == RULES_CHECKPOINT)
		return r->no_checkpoint ? RULES_NO_CHECKPOINT : RULES_ALLOW;
	if (occasion != RULES_START && r->move == RULE_MOVE_NEVER)
		return RULES_NO_MOVE;
	if (occasion == RULES_BALANCE && r->move != RULE_MOVE_AUTO)
		return RULES_ONLY_MANUAL;
	if (node && *r->nodes && !is_listed(r->nodes, node))
		return RULES_OTHER_NODES;
	return rival && *r->apart ? RULES_NOT_APART : RULES_ALLOW;
}

const char *app_rules_text(enum rules_verdict verdict)
{
	static const char *const texts[] = {
		[RULES_ALLOW] = "",
		[RULES_NO_CHECKPOINT] = "the rule --checkpoint no forbids checkpoints",
		[RULES_NO_MOVE] = "the rule --move never forbids migrations",
		[RULES_ONLY_MANUAL] = "the rule --move manual forbids automatic migrations",
		[RULES_OTHER_NODES] = "the rule --nodes excludes the node",
		[RULES_NOT_APART] = "the rule --apart excludes a node with another application of the group",
	};

	return texts[verdict];
}
