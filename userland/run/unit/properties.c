// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/properties.h"

#include <errno.h>

#include "userland/lib/proto/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"
#include "userland/run/base/systemd.h"
#include "userland/run/unit/syntax.h"

static json_t *read_value(sd_bus_message *m);

static json_t *read_container(sd_bus_message *m, char type, const char *contents)
{
	json_auto_t *items = json_array();
	json_t *item;

	if (sd_bus_message_enter_container(m, type, contents) < 0)
		return NULL;
	while ((item = read_value(m)))
		json_array_append_new(items, item);
	if (sd_bus_message_exit_container(m) < 0)
		return NULL;
	return json_incref(type == SD_BUS_TYPE_VARIANT ? json_array_get(items, 0) : items);
}

/* Returns NULL at the end of the current container. */
static json_t *read_value(sd_bus_message *m)
{
	union {
		const char *s;
		int32_t i;
		uint32_t u;
		int64_t x;
	} v = {.x = 0};
	const char *contents;
	char type;

	if (sd_bus_message_peek_type(m, &type, &contents) <= 0)
		return NULL;
	if (contents)
		return read_container(m, type, contents);
	if (sd_bus_message_read_basic(m, type, &v) <= 0)
		return NULL;
	if (strchr("sog", type))
		return json_string(v.s);
	if (type == 'b')
		return json_boolean(v.i);
	return strchr("iuxt", type) ? json_integer(type == 'i' ? v.i : type == 'u' ? v.u : v.x) : json_null();
}

json_t *unit_properties(const char *unit)
{
	_cleanup_(sd_bus_flush_close_unrefp) sd_bus *bus = NULL;
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
	json_auto_t *pairs = NULL;
	_free_ char *path = NULL;
	json_t *properties, *value;
	const char *name;
	int r = sd_bus_path_encode(MANAGER_PATH "/unit", unit, &path);

	if (r >= 0)
		r = manager_open(&bus);
	if (r >= 0)
		r = sd_bus_call_method(bus, MANAGER, path, "org.freedesktop.DBus.Properties", "GetAll", NULL,
				       &reply, "s", "");
	pairs = r < 0 ? NULL : read_value(reply);
	if (!pairs) {
		errno = r < 0 ? -r : EPROTO;
		return NULL;
	}
	properties = json_object();
	for (size_t i = 0; json_unpack(json_array_get(pairs, i), "[s o]", &name, &value) == 0; i++)
		json_object_set(properties, name, value);
	return properties;
}

json_t *unit_files(json_t *properties)
{
	json_t *files = json_pack("[s]", field_text(properties, "FragmentPath")), *path;
	size_t i;

	json_array_foreach(json_object_get(properties, "DropInPaths"), i, path)
	{
		if (!strstr(json_string_value(path), "/" UNIT_BLOCK_FILE))
			json_array_append(files, path);
	}
	return files;
}

json_t *unit_keys(json_t *files)
{
	json_t *keys = json_object(), *path;
	size_t i;

	json_array_foreach(files, i, path)
	{
		_fclose_ FILE *file = fopen(json_string_value(path), "re");

		if (file)
			syntax_read_assignments(file, keys);
	}
	return keys;
}
