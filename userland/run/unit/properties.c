// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/properties.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>

#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/unit_file.h"
#include "userland/run/system/systemd.h"

#define COPY_DIR "/run/systemd/system/"

static char prefix[32]; /* of the copy's name */

/* The caller frees the result. */
static char *without_prefix(const char *text)
{
	char *copy = must(strdup(text));

	for (char *at = copy; *prefix && (at = strstr(at, prefix));)
		memmove(at, at + strlen(prefix), strlen(at + strlen(prefix)) + 1);
	return copy;
}

/* ---- reading properties ---- */

union basic_value {
	const char *s;
	uint8_t y;
	int32_t i;
	uint32_t u;
	int64_t x;
};

static json_t *read_value(sd_bus_message *m);

static json_t *read_container(sd_bus_message *m, char type, const char *contents)
{
	json_auto_t *items = json_array();
	json_t *item;

	if (sd_bus_message_enter_container(m, type, contents) < 0)
		return nullptr;
	while ((item = read_value(m)))
		json_array_append_new(items, item);
	if (sd_bus_message_exit_container(m) < 0)
		return nullptr;
	return json_incref(type == SD_BUS_TYPE_VARIANT ? json_array_get(items, 0) : items);
}

/* Returns NULL at the end of the current container. */
static json_t *read_value(sd_bus_message *m)
{
	union basic_value v = {.x = 0};
	_free_ char *text = nullptr;
	const char *contents;
	char type;

	if (sd_bus_message_peek_type(m, &type, &contents) <= 0)
		return nullptr;
	if (contents)
		return read_container(m, type, contents);
	if (sd_bus_message_read_basic(m, type, &v) <= 0)
		return nullptr;
	if (strchr("sog", type))
		return json_string(text = without_prefix(v.s));
	if (type == 'y')
		return json_integer(v.y);
	if (type == 'b')
		return json_boolean(v.i);
	return strchr("iuxt", type) ? json_integer(type == 'i' ? v.i : type == 'u' ? v.u : v.x) : json_null();
}

static json_t *get_properties(sd_bus *bus, const char *unit, sd_bus_message **reply)
{
	json_auto_t *pairs = nullptr;
	_free_ char *path = nullptr;
	json_t *properties, *value;
	const char *name;
	int r = sd_bus_path_encode(MANAGER_PATH "/unit", unit, &path);

	if (r >= 0)
		r = sd_bus_call_method(bus, MANAGER, path, "org.freedesktop.DBus.Properties", "GetAll",
				       nullptr, reply, "s", "");
	pairs = r < 0 ? nullptr : read_value(*reply);
	if (!pairs) {
		errno = r < 0 ? -r : EPROTO;
		return nullptr;
	}
	properties = json_object();
	for (size_t i = 0; json_unpack(json_array_get(pairs, i), "[s o]", &name, &value) == 0; i++)
		json_object_set(properties, name, value);
	return properties;
}

json_t *unit_properties(sd_bus *bus, const char *unit)
{
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = nullptr;

	return get_properties(bus, unit, &reply);
}

/* ---- passing properties on ---- */

/* Copies the rest of the current container. */
static int copy_values(sd_bus_message *from, sd_bus_message *to)
{
	const char *contents;
	char type;
	int r;

	while ((r = sd_bus_message_peek_type(from, &type, &contents)) > 0) {
		union basic_value v = {.x = 0};
		_free_ char *text = nullptr;

		if (contents) {
			if ((r = sd_bus_message_enter_container(from, type, contents)) >= 0 &&
			    (r = sd_bus_message_open_container(to, type, contents)) >= 0 &&
			    (r = copy_values(from, to)) >= 0 &&
			    (r = sd_bus_message_exit_container(from)) >= 0)
				r = sd_bus_message_close_container(to);
		} else if ((r = sd_bus_message_read_basic(from, type, &v)) >= 0) {
			text = type == 's' ? without_prefix(v.s) : nullptr;
			r = sd_bus_message_append_basic(to, type, text ?: (void *)&v);
		}
		if (r < 0)
			break;
	}
	return r;
}

static int append_property(sd_bus_message *from, json_t *names, sd_bus_message *to)
{
	const char *name;
	int r = sd_bus_message_read(from, "s", &name);

	if (r < 0 || !json_object_get(names, name))
		return r < 0 ? r : sd_bus_message_skip(from, "v");
	if ((r = sd_bus_message_open_container(to, 'r', "sv")) < 0 ||
	    (r = sd_bus_message_append(to, "s", name)) < 0 || (r = copy_values(from, to)) < 0)
		return r;
	return sd_bus_message_close_container(to);
}

int unit_source_append(struct unit_source *u, json_t *names, sd_bus_message *to)
{
	int r = sd_bus_message_rewind(u->reply, true);

	if (r >= 0)
		r = sd_bus_message_enter_container(u->reply, 'a', "{sv}");
	while (r >= 0 && (r = sd_bus_message_enter_container(u->reply, 'e', "sv")) > 0)
		if ((r = append_property(u->reply, names, to)) >= 0)
			r = sd_bus_message_exit_container(u->reply);
	return r;
}

/* ---- the copy ---- */

static void list_files(struct unit_source *u)
{
	json_t *path;
	size_t i;

	u->files = json_pack("[s]", field_text(u->state, "FragmentPath"));
	json_array_foreach(json_object_get(u->state, "DropInPaths"), i, path)
	{
		if (strstr(json_string_value(path), "/" UNIT_BLOCK_FILE))
			u->is_blocked = true;
		else if (!strstr(json_string_value(path), "/" UNIT_GUARD_FILE) &&
			 !strstr(json_string_value(path), "/" UNIT_DATA_GUARD_FILE))
			json_array_append(u->files, path);
	}
}

struct unit_copy {
	FILE *file;
	struct unit_source *unit;
};

static void copy_setting(void *arg, const char *section, const char *key, const char *value)
{
	struct unit_copy *copy = arg;

	if (strcmp(section, "Unit") && strcmp(section, "Service"))
		return;
	fprintf(copy->file, "[%s]\n%s=%s\n", section, key, value);
	json_object_set_new(copy->unit->keys, key, json_string(value) ?: json_null());
	if (!strcmp(key, "SystemCallFilter"))
		json_array_append_new(copy->unit->filters, json_string(value));
}

static int write_copy(struct unit_source *u, int dir, const char *name)
{
	const int fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	_fclose_ FILE *out = fd < 0 ? nullptr : must(fdopen(fd, "w"));
	bool is_public = true;
	struct stat st;
	json_t *path;
	size_t i;

	if (!out)
		return -errno;
	json_array_foreach(u->files, i, path)
	{
		_fclose_ FILE *in = fopen(json_string_value(path), "re");
		/* A drop-in may be masked, or have been deleted. */
		const int err = in ? unit_file_read(in, copy_setting, &(struct unit_copy){out, u}) : 0;

		if (err < 0)
			return err;
		is_public &= !in || (fstat(fileno(in), &st) == 0 && st.st_mode & S_IROTH);
	}
	if (is_public) /* systemd would log a warning at each `netctl status` */
		fchmod(fd, 0644);
	return fflush(out) || ferror(out) ? -ENOSPC : 0;
}

/* systemd reads the directory again only if its time has changed, and the kernel's timestamps are coarse. */
static int load_copy(struct unit_source *u)
{
	_close_ int dir = open(COPY_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct timespec now[2] = {{.tv_nsec = UTIME_OMIT}};
	char name[2 * NAME_MAX];
	int err;

	if (dir < 0 || flock(dir, LOCK_EX) < 0)
		return -errno;
	snprintf(prefix, sizeof(prefix), "netssi%08x", arc4random());
	snprintf(name, sizeof(name), "%s%s", prefix, field_text(u->state, "Id"));
	err = write_copy(u, dir, name);
	clock_gettime(CLOCK_REALTIME, &now[1]);
	futimens(dir, now);
	if (!err && !(u->settings = get_properties(u->bus, name, &u->reply)))
		err = -errno;
	unlinkat(dir, name, 0);
	return err;
}

static int read_slices(struct unit_source *u)
{
	for (json_t *below = u->settings;
	     *field_text(below, "Slice") && !field_equals(below, "Slice", "-.slice");) {
		below = unit_properties(u->bus, field_text(below, "Slice"));
		if (!below)
			return -errno;
		json_array_append_new(u->slices, below);
	}
	return 0;
}

int unit_source_open(struct unit_source *u, const char *unit)
{
	int err;

	*u = (struct unit_source){.keys = json_object(),
				  .filters = json_array(),
				  .slices = json_array(),
				  .omitted = json_object()};
	err = manager_open(&u->bus);
	if (err < 0)
		return err;
	u->state = unit_properties(u->bus, unit);
	if (!u->state)
		return -errno;
	list_files(u);
	if (field_equals(u->state, "LoadState", "loaded"))
		return load_copy(u) ?: read_slices(u);
	u->settings = json_incref(u->state);
	return 0;
}

void unit_source_close(struct unit_source *u)
{
	json_decref(u->settings);
	json_decref(u->state);
	json_decref(u->files);
	json_decref(u->keys);
	json_decref(u->filters);
	json_decref(u->slices);
	json_decref(u->omitted);
	sd_bus_message_unref(u->reply);
	sd_bus_flush_close_unref(u->bus);
}
