// SPDX-License-Identifier: GPL-2.0
/* Reads the options from the description of an application that another supervisor has started. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/json_fields.h"
#include "userland/run/app/options/opts_int.h"
#include "userland/run/app/options/switches.h"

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
	char **out = calloc(count + 1, sizeof(*out));

	for (i = 0; out && i < count; i++)
		out[i] = strdup(json_string_value(json_array_get(list, i)) ?: "");
	if (n)
		*n = (int)count;
	return out;
}

int opts_from_json(struct run_opts *o, json_t *desc)
{
	const char *name = NULL, *cwd = "/", *data_node = "";
	json_t *cmd = NULL, *data = NULL;
	int uid = 0, gid = 0;

	if (json_unpack(desc, "{s:s s?s s:o s?o s?s s?i s?i}", "name", &name, "cwd", &cwd, "cmd", &cmd,
			"data", &data, "data_node", &data_node, "uid", &uid, "gid", &gid) < 0 ||
	    !opts_full_name_ok(name) || !json_is_array(cmd))
		return -EPROTO;
	memcpy(o->name, name, strlen(name) + 1);
	snprintf(o->cwd, sizeof(o->cwd), "%s", cwd);
	o->uid = (uid_t)uid;
	o->gid = (gid_t)gid;
	switches_from_hello(o, desc);
	o->generation = field_int(desc, "generation");
	o->recorded = field_true(desc, "record");
	o->share = strchr(name, '@');
	json_decref(o->rules);
	o->rules = json_incref(json_object_get(desc, "rules"));
	opts_take_settings(o, desc);
	o->image = json_incref(json_object_get(desc, "image"));
	snprintf(o->hostname, sizeof(o->hostname), "%s", field_text(desc, "hostname"));
	o->weight = (int)field_int(desc, "weight");
	snprintf(o->data_node, sizeof(o->data_node), "%s", data_node);
	o->cmd = strings(cmd, NULL);
	o->data = strings(data, &o->n_data);
	health_from_json(&o->health, json_object_get(desc, "health"));
	return o->cmd && o->data ? 0 : -ENOMEM;
}
