// SPDX-License-Identifier: GPL-2.0
/* The commands that list and change the settings of the cluster. */
#include <string.h>

#include "cluster_cmd.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/system/vip/source_reserved.h"
#include "userland/netd/membership/member_applied.h"
#include "userland/netd/netd.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/messages/cluster.h"
#include "userland/netd/membership/member.h"

static const struct member_setting_definition *setting_named(const char *key)
{
	const struct member_setting_definition *s;

	for (size_t i = 0; key && (s = member_setting_definition_at(i)); i++)
		if (!strcmp(s->key, key))
			return s;
	return nullptr;
}

static json_t *value_json(const struct member_setting_definition *s, unsigned long value)
{
	return s->words ? json_string(s->words[value]) : json_integer((json_int_t)value);
}

static json_t *setting_json(struct netd *n, const struct member_setting_definition *s)
{
	return json_pack("{s:s, s:o, s:o, s:s}", "key", s->key, "value",
			 value_json(s, member_get_setting_uint(n->member, s->key)), "default",
			 value_json(s, s->fallback), "text", s->help);
}

struct setting_change {
	struct netd *n;
	struct ctl_request *r;
	const struct member_setting_definition *s;
};

/* Also called after the timeout, because the change is committed. */
static void setting_applied(void *arg, int status)
{
	struct setting_change *c = arg;
	json_t *o = setting_json(c->n, c->s);

	json_object_set_new(o, "changed", json_true());
	ctl_reply_ok(c->r, json_pack("[o]", o));
	free(c);
}

static void setting_done(void *arg, const struct member_error *error)
{
	struct setting_change *c = arg;

	if (error) {
		ctl_fail(c->r, error->code, error->remedy, "%s", error->text);
		free(c);
		return;
	}
	member_await_all_applied(c->n->member, setting_applied, c);
}

/* Check that a source port block fits into this node's ephemeral port range. Otherwise fail the request. */
static bool block_fits(struct ctl_request *r, const char *key, const char *value)
{
	uint16_t low, high;

	source_range(&low, &high);
	if (strcmp(key, "source_block") || strtoul(value, nullptr, 10) <= high - low + 1ul)
		return true;
	ctl_fail(r, CTL_FAILED,
		 "choose a smaller block size, or widen net.ipv4.ip_local_port_range on all nodes",
		 "a block of %s source ports is larger than this node's ephemeral port range, %u to %u",
		 value, low, high);
	return false;
}

static bool setting_is(struct netd *n, const struct member_setting_definition *s, const char *value)
{
	unsigned int number = member_get_setting_uint(n->member, s->key);
	char now[16];

	snprintf(now, sizeof(now), "%u", number);
	return !strcmp(s->words ? s->words[number] : now, value);
}

/* Validate the arguments of `set`. Returns NULL after failing the request. */
static const struct member_setting_definition *parse_set(struct netd *n, struct ctl_request *r, json_t *args,
							 const char **value)
{
	const struct setting_arguments given = DECODE(setting_arguments, args);
	const char *key = given.key;
	const struct member_setting_definition *s = setting_named(key);

	*value = given.value;
	if (!key || !*value)
		ctl_fail(r, CTL_USAGE, "usage: netctl set KEY VALUE", "set: the key or the value is missing");
	else if (!s)
		ctl_fail(r, CTL_FAILED, "`netctl set` lists the settings", "there is no setting '%s'", key);
	else if (setting_is(n, s, *value))
		return s;
	else if (!block_fits(r, key, *value))
		return nullptr;
	else if (member_validate_setting(key, *value))
		ctl_fail(r, CTL_USAGE, "`netctl set` lists the settings", "%s %s, not \"%s\"", key,
			 member_validate_setting(key, *value), *value);
	else
		return s;
	return nullptr;
}

static void cmd_set_check(void *arg, struct ctl_request *r, json_t *args)
{
	const char *value;

	if (parse_set(arg, r, args, &value))
		ctl_reply_ok(r, nullptr);
}

static void cmd_set(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const char *value;
	const struct member_setting_definition *s = parse_set(n, r, args, &value);
	struct setting_change *c;
	json_t *o;

	if (!s)
		return;
	/* A repeated `failover off` begins its time again. */
	if (setting_is(n, s, value) && (strcmp(s->key, "failover") || strcmp(value, "off"))) {
		o = setting_json(n, s);
		json_object_set_new(o, "changed", json_false());
		ctl_reply_ok(r, json_pack("[o]", o));
		return;
	}
	c = must(calloc(1, sizeof(*c)));
	*c = (struct setting_change){n, r, s};
	member_set_with_note(n->member, s->key, value, ctl_request_note(r), setting_done, c);
}

static void cmd_settings(void *arg, struct ctl_request *r, json_t *args)
{
	const struct member_setting_definition *s;
	json_t *list = json_array();

	for (size_t i = 0; (s = member_setting_definition_at(i)); i++)
		json_array_append_new(list, setting_json(arg, s));
	ctl_reply_ok(r, list);
}

int cluster_setting_commands_register(struct netd *n)
{
	ctl_register_command(n->ctl, "set", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, cmd_set, n);
	ctl_register_command(n->ctl, "set-check", CTL_ROOT | CTL_MEMBER | CTL_OFTEN, cmd_set_check, n);
	ctl_register_command(n->ctl, "settings", CTL_MEMBER, cmd_settings, n);
	return 0;
}
