// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/guards.h"

#include <sys/socket.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/own_sockets.h"
#include "userland/lib/bpf/network/unix_aliases.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/publish.h"
#include "userland/streams/names/visitors.h"

/* A visitor's own directory can hide a program of this node that has the same path, so the sockets are compared. */
static void add_sockets(json_t *wanted, const struct visitor *v)
{
	struct unix_listener_spec spec;
	const char *key;
	json_t *entry;

	json_object_foreach(v->list, key, entry)
	{
		const json_t *visible = json_array_get(json_object_get(node_sockets, key), HOME_LIST_SOCKET);
		struct unix_real_name name = {};

		if (!json_equal(visible, json_array_get(entry, OWN_SOCKETS_SOCKET)) ||
		    !app_unix_sockets_parse_list_entry(key, entry, &spec) || spec.name.type == SOCK_DGRAM)
			continue;
		name.type = spec.name.type;
		name.len = spec.name.len;
		memcpy(name.text, spec.name.text, name.len);
		json_object_setn_new_nocheck(wanted, (const char *)&name, sizeof(name),
					     json_pack("[II]", (json_int_t)away_app_number(v->home),
						       (json_int_t)(*key == '/' ? spec.uid : 0)));
	}
}

static void apply(const char *key, const json_t *value)
{
	const struct unix_guard guard = {(uint32_t)json_integer_value(json_array_get(value, 0)),
					 (uint32_t)json_integer_value(json_array_get(value, 1))};
	struct unix_real_name name;

	memcpy(&name, key, sizeof(name));
	unix_aliases_guard(&name, value ? &guard : nullptr);
}

void guards_update(void)
{
	static json_t *guards; /* [home, owner] by struct unix_real_name */
	json_auto_t *old = guards;
	const struct visitor *v;
	const char *key;
	json_t *value;

	guards = json_object();
	LIST_FOREACH(v, &visitors, entry)
		add_sockets(guards, v);
	json_object_foreach(guards, key, value)
	{
		if (!json_equal(value, json_object_getn(old, key, sizeof(struct unix_real_name))))
			apply(key, value);
	}
	json_object_foreach(old, key, value)
	{
		if (!json_object_getn(guards, key, sizeof(struct unix_real_name)))
			apply(key, nullptr);
	}
}
