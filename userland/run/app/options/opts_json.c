// SPDX-License-Identifier: GPL-2.0
/* Converts the options to and from the hello, which describes an application to netd and to its next supervisor. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/run/app/options/option_fields.h"
#include "userland/run/app/options/opts_int.h"

#define HELLO_LIST_MAX (100 << 10)

/* Truncates the list, because a command line can exceed the protocol's line limit. */
static json_t *strings_json(char **list)
{
	json_t *out = json_array();
	size_t len = 0;

	for (char **s = list; s && *s && len < HELLO_LIST_MAX; s++) {
		len += strlen(*s) + 4;
		json_array_append_new(out, jsonline_string(*s, PATH_MAX));
	}
	return out;
}

static void add_flag(json_t *flags, const char *flag, bool is_set)
{
	if (is_set)
		json_array_append_new(flags, json_string(flag));
}

json_t *opts_to_flags(const struct run_opts *o)
{
	json_t *flags = json_array();

	for (const struct option_field *f = option_fields; f->name; f++) {
		if (f->hello_key && f->type == FIELD_SWITCH)
			add_flag(flags, f->hello_key, option_field(bool, o, f));
	}
	add_flag(flags, "follows", o->follows);
	add_flag(flags, "service", o->service);
	add_flag(flags, "local-tcp", o->local_tcp == LOCAL_TCP_AUTO);
	add_flag(flags, "local-tcp-spin", o->local_tcp == LOCAL_TCP_SPIN);
	return flags;
}

json_t *opts_to_json(const struct run_opts *o)
{
	json_t *hello = json_pack(
		"{si si so so so so ss sO* sO* sO* sO* so*}", "uid", (int)o->uid, "gid", (int)o->gid, "cmd",
		strings_json(o->cmd), "cwd", jsonline_string(o->cwd, PATH_MAX), "flags", opts_to_flags(o),
		"data", strings_json(o->data), "data_node", o->data_node, "rules", o->rules, "image",
		o->image, "settings", json_object_size(o->settings) ? o->settings : nullptr, "unit_limits",
		o->unit_limits, "generation", o->generation ? json_integer(o->generation) : nullptr);

	json_object_set_new(hello, "written", json_incref(o->written) ?: json_array());
	for (const struct option_field *f = option_fields; f->name; f++) {
		if (f->hello_key && f->type == FIELD_NUMBER)
			json_object_set_new(hello, f->hello_key, json_integer(option_field(int, o, f)));
		else if (f->hello_key && f->type == FIELD_NAME && option_field(char, o, f))
			json_object_set_new(hello, f->hello_key, json_string(&option_field(char, o, f)));
	}
	return hello;
}

static void read_hello_keys(struct run_opts *o, json_t *hello)
{
	for (const struct option_field *f = option_fields; f->name; f++) {
		if (!f->hello_key)
			continue;
		if (f->type == FIELD_SWITCH)
			option_field(bool, o, f) = field_contains(hello, "flags", f->hello_key);
		else if (f->type == FIELD_NUMBER)
			option_field(int, o, f) = (int)field_int(hello, f->hello_key);
		else
			snprintf(&option_field(char, o, f), OPTS_NAME_MAX + 1, "%s",
				 field_text(hello, f->hello_key));
	}
	o->follows = field_contains(hello, "flags", "follows");
	o->service = field_contains(hello, "flags", "service");
	o->local_tcp = field_contains(hello, "flags", "local-tcp-spin") ? LOCAL_TCP_SPIN
		       : field_contains(hello, "flags", "local-tcp")	? LOCAL_TCP_AUTO
									: LOCAL_TCP_PLAIN;
}

void opts_take_settings(struct run_opts *o, json_t *from)
{
	json_decref(o->settings);
	json_decref(o->unit_limits);
	o->settings = json_incref(json_object_get(from, "settings"));
	o->unit_limits = json_incref(json_object_get(from, "unit_limits"));
}

static char **strings(json_t *list, int *n)
{
	size_t i, count = json_array_size(list);
	char **out = must(calloc(count + 1, sizeof(*out)));

	for (i = 0; i < count; i++)
		out[i] = must(strdup(json_string_value(json_array_get(list, i)) ?: ""));
	if (n)
		*n = (int)count;
	return out;
}

int opts_from_json(struct run_opts *o, json_t *desc)
{
	const char *name = nullptr, *cwd = "/", *data_node = "";
	json_t *cmd = nullptr, *data = nullptr;
	int uid = 0, gid = 0;

	if (json_unpack(desc, "{s:s s?s s:o s?o s?s s?i s?i}", "name", &name, "cwd", &cwd, "cmd", &cmd,
			"data", &data, "data_node", &data_node, "uid", &uid, "gid", &gid) < 0 ||
	    !opts_full_name_ok(name) || !json_is_array(cmd))
		return -EPROTO;
	memcpy(o->name, name, strlen(name) + 1);
	snprintf(o->cwd, sizeof(o->cwd), "%s", cwd);
	o->uid = (uid_t)uid;
	o->gid = (gid_t)gid;
	read_hello_keys(o, desc);
	o->generation = field_int(desc, "generation");
	o->share = strchr(name, '@');
	json_decref(o->rules);
	o->rules = json_incref(json_object_get(desc, "rules"));
	o->job = field_true(o->rules, "job");
	opts_take_settings(o, desc);
	o->image = json_incref(json_object_get(desc, "image"));
	snprintf(o->data_node, sizeof(o->data_node), "%s", data_node);
	o->cmd = strings(cmd, nullptr);
	o->data = strings(data, &o->n_data);
	health_from_json(&o->health, json_object_get(desc, "health"));
	return 0;
}
