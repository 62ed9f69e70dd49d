// SPDX-License-Identifier: GPL-2.0
#include "userland/run/image/description.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "ckpt/root/mount.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/image/layers.h"
#include "userland/lib/image/root.h"
#include "userland/lib/image/store.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/log.h"
#include "userland/run/image/healthcheck.h"
#include "userland/run/image/import.h"
#include "userland/run/image/place.h"

#define DEFAULT_PATH "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

/* Shortens a string from the image to valid UTF-8. The result is valid until the next call. */
static const char *shown(const char *text)
{
	static json_t *clean;

	json_decref(clean);
	clean = jsonline_string(text, 256);
	return json_string_value(clean);
}

/* Docker and podman ignore the case of field names, and handwritten configurations rely on that. */
static json_t *with_standard_names(json_t *given)
{
	static const char *const names[] = {"architecture", "config",  "Entrypoint",  "Cmd",
					    "Env",	    "User",    "WorkingDir",  "Volumes",
					    "StopSignal",   "Shell",   "Healthcheck", "Test",
					    "Interval",	    "Timeout", "Retries"};
	json_t *result = json_object(), *value;
	const char *key;

	json_object_foreach(given, key, value)
	{
		const bool nested = !strcasecmp(key, "config") || !strcasecmp(key, "Healthcheck");

		for (size_t i = 0; i < ARRAY_SIZE(names); i++)
			if (!strcasecmp(key, names[i]) && !json_is_null(value))
				json_object_set_new(result, names[i],
						    nested ? with_standard_names(value) : json_incref(value));
	}
	return result;
}

/* ---- command, environment and stop signal ---- */

static void append_strings(json_t *list, json_t *more)
{
	json_t *item;
	size_t i;

	json_array_foreach(more, i, item) if (json_is_string(item)) json_array_append(list, item);
}

/* As with podman, --entrypoint takes a program or a JSON array. */
static json_t *parse_entrypoint(const char *text)
{
	json_t *words = json_loads(text, 0, nullptr);

	if (json_is_array(words))
		return words;
	json_decref(words);
	return json_pack("[o]", json_string_nocheck(text));
}

/* The entrypoint [""] stands for none. As with podman, any --entrypoint but [] discards the image's Cmd. */
static json_t *build_command(json_t *config, const char *entrypoint, char *const *args)
{
	json_auto_t *given = entrypoint ? parse_entrypoint(entrypoint) : nullptr;
	json_t *cmd = json_array();

	append_strings(cmd, given ?: json_object_get(config, "Entrypoint"));
	if (json_array_size(cmd) == 1 && !json_string_length(json_array_get(cmd, 0)))
		json_array_clear(cmd);
	if (!json_array_size(given) && !*args)
		append_strings(cmd, json_object_get(config, "Cmd"));
	for (; *args; args++)
		json_array_append_new(cmd, json_string_nocheck(*args));
	return cmd;
}

/* Later values win. As with podman, --env overrides --env-file wherever it stands. */
static json_t *build_environment(json_t *config, const struct image_options *o, const char *home)
{
	json_t *env = json_pack("[ss]", DEFAULT_PATH, "container=netssi");

	json_array_append_new(env, json_sprintf("HOME=%s", home));
	append_strings(env, json_object_get(config, "Env"));
	append_strings(env, o->env_files);
	append_strings(env, o->env);
	return env;
}

static int stop_signal(const char *text)
{
	const char *name = strncasecmp(text, "SIG", 3) ? text : text + 3;
	static const char *const aliases[] = {[SIGABRT] = "IOT", [SIGCHLD] = "CLD", [SIGPOLL] = "IO"};
	int number = atoi(name);

	if (!strncasecmp(name, "RTMIN", 5))
		number = SIGRTMIN + atoi(name + 5) % NSIG;
	if (!strncasecmp(name, "RTMAX", 5))
		number = SIGRTMAX + atoi(name + 5) % NSIG;
	for (int sig = 1; sig <= SIGPOLL; sig++)
		if (aliases[sig] && !strcasecmp(name, aliases[sig]))
			return sig;
	for (int sig = 1; sig < SIGRTMIN; sig++)
		if (sigabbrev_np(sig) && !strcasecmp(name, sigabbrev_np(sig)))
			return sig;
	if (number > 0 && number < NSIG)
		return number;
	if (*text)
		log_warn("the image has the unknown stop signal '%s'; SIGTERM is used instead", shown(text));
	return SIGTERM;
}

/* ---- mounts ---- */

/* Returns true if the image has a directory at this path. */
static bool has_directory(int root, const char *path)
{
	_close_ int fd = image_open(root, path, O_PATH | O_DIRECTORY);

	return fd >= 0;
}

/* A file is mounted over a symlink, such as /etc/localtime, but a directory is mounted at the link's target. */
static bool mounts_directory(int root, json_t *mount)
{
	struct stat st;

	return json_object_get(mount, "data") || has_directory(root, field_text(mount, "place")) ||
	       (stat(field_text(mount, "source"), &st) == 0 && S_ISDIR(st.st_mode));
}

static bool is_reserved(const char *place)
{
	return !*place || data_dirs_overlap(place, "/proc") || data_dirs_overlap(place, "/sys") ||
	       data_dirs_overlap(place, "/dev");
}

/* Returns true if one of the mounts has this place or, with `or_above`, a parent of it. */
static bool is_mounted(json_t *mounts, const char *place, bool or_above)
{
	json_t *m;
	size_t i;

	json_array_foreach(mounts, i, m)
	{
		const char *its = field_text(m, "place");

		if (!strcmp(its, place) ||
		    (or_above && strlen(its) < strlen(place) && data_dirs_overlap(its, place)))
			return true;
	}
	return false;
}

static void insert_sorted(json_t *mounts, json_t *mount)
{
	size_t at = json_array_size(mounts);

	while (at &&
	       strcmp(field_text(json_array_get(mounts, at - 1), "place"), field_text(mount, "place")) > 0)
		at--;
	json_array_insert(mounts, at, mount);
}

static int add_given(json_t *mounts, int root, json_t *mount)
{
	const char *given = field_text(mount, "place");
	char place[PATH_MAX];

	if (!image_place_resolve(root, given, mounts_directory(root, mount), place) || is_reserved(place) ||
	    is_mounted(mounts, place, false)) {
		log_err("cannot mount anything at %s; choose a place that is used only once, and that is not "
			"/ "
			"or in /dev, /proc or /sys",
			given);
		return -1;
	}
	if (json_object_set_new(mount, "place", json_string(place)) < 0) {
		log_err("%s is a symlink to a name that is not valid UTF-8; choose another place", given);
		return -1;
	}
	insert_sorted(mounts, mount);
	return 0;
}

static bool is_directory_or_missing(int root, const char *place)
{
	_close_ int fd = image_open(root, place, O_PATH);

	return fd < 0 || has_directory(root, place);
}

static json_t *outermost_places(json_t *sorted)
{
	json_t *list = json_array(), *entry;
	size_t i;

	json_array_foreach(sorted, i, entry)
	{
		if (!is_mounted(list, field_text(entry, "place"), true))
			json_array_append(list, entry);
	}
	return list;
}

static void list_volumes(json_t *description, int root, json_t *config)
{
	json_t *mounts = json_object_get(description, "mounts"), *missing = json_array(), *unused;
	json_auto_t *unmounted = json_array();
	char place[PATH_MAX];
	const char *volume;

	json_object_foreach(json_object_get(config, "Volumes"), volume, unused)
	{
		json_auto_t *entry = nullptr;

		if (!image_place_resolve(root, volume, true, place) || is_reserved(place))
			continue;
		entry = json_pack("{ss}", "place", place);
		if (is_mounted(mounts, place, true) || !has_directory(root, place))
			insert_sorted(missing, entry);
		if (!is_mounted(mounts, place, true) && is_directory_or_missing(root, place))
			insert_sorted(unmounted, entry);
	}
	json_object_set_new(description, "volumes", missing);
	json_object_set_new(description, "unmounted", outermost_places(unmounted));
}

static int set_mounts(json_t *description, int root, json_t *config, json_t *given)
{
	json_t *mounts = json_array(), *mount;
	size_t i;

	json_object_set_new(description, "mounts", mounts);
	json_array_foreach(given, i, mount) if (add_given(mounts, root, mount) < 0) return -1;
	list_volumes(description, root, config);
	return 0;
}

/* ---- the description ---- */

/* As with podman, a number gets a name, because many programs fail without one. */
static void name_user(json_t *description, const struct image_user *user)
{
	const char *home = field_text(description, "workdir");

	if (user->unnamed_user)
		json_object_set_new(description, "passwd",
				    json_sprintf("%u:*:%u:%u:container user:%s:/bin/sh\n", user->uid,
						 user->uid, user->gid, strpbrk(home, ":\n") ? "/" : home));
	if (user->unnamed_group)
		json_object_set_new(description, "group",
				    json_sprintf("%u:x:%u:%u\n", user->unnamed_group, user->unnamed_group,
						 user->uid));
}

/* The start continues, because the node may have an emulator, and some images state a wrong architecture. */
static void warn_about_architecture(const char *reference, const char *architecture)
{
#if defined(__x86_64__)
	static const char own[] = "amd64", compatible[] = "386";
#elif defined(__aarch64__)
	static const char own[] = "arm64", compatible[] = "arm";
#else
	const char *own = architecture, *compatible = own;
#endif

	if (*architecture && strcmp(architecture, own) != 0 && strcmp(architecture, compatible) != 0)
		log_warn("%s is for the architecture %s, but this node is %s; use an image for %s", reference,
			 shown(architecture), own, own);
}

/* ssi-init creates a missing directory, for which it needs a path without ".." or a dangling symlink. */
static json_t *working_directory(int root, const char *path)
{
	char place[PATH_MAX];
	bool is_new = !has_directory(root, path) && image_place_resolve(root, path, true, place) && *place;

	return json_string(is_new ? place : nullptr)
		       ?: json_sprintf("%s%.4000s", *path == '/' ? "" : "/", path);
}

static int apply_config(const struct image_options *o, int root, json_t *config, struct image_start *out)
{
	const char *workdir = o->workdir ?: field_text(config, "WorkingDir");

	if (!json_string_length(json_array_get(out->cmd, 0))) {
		log_err("%s has no command; add one after the options", o->reference);
		return -1;
	}
	json_object_set_new(out->description, "workdir", working_directory(root, workdir));
	out->env = build_environment(config, o,
				     out->user.unnamed_user ? field_text(out->description, "workdir")
				     : *out->user.home	    ? out->user.home
							    : "/");
	name_user(out->description, &out->user);
	json_object_set_new(out->description, "init", json_boolean(o->init));
	json_object_set_new(out->description, "health",
			    image_healthcheck(json_object_get(config, "Healthcheck"),
					      json_object_get(config, "Shell")));
	json_object_set_new(out->description, "stop",
			    json_integer(stop_signal(field_text(config, "StopSignal"))));
	return set_mounts(out->description, root, config, o->mounts);
}

/* A tag may name another image by now, so a service insists on its digest. */
static json_t *find_image(const struct image_options *o)
{
	const char *digest = field_string(o->kept, "digest"), *reference = field_string(o->kept, "reference");
	json_t *image;

	if (!digest || (reference && strcmp(reference, o->reference)))
		return image_import(o->reference, o->pull);
	image = image_store_find(o->reference);
	if (field_equals(image, "digest", digest))
		return image;
	json_decref(image);
	image = json_pack("{ss ss ss}", "reference", o->reference, "digest", digest, "file",
			  field_text(o->kept, "file"));
	if (o->pull == PULL_NEVER ? access(field_text(image, "file"), F_OK) == 0 : image_provide(image) == 0)
		return image;
	log_err("this node cannot get the service's image %.19s; provide it, or accept the current one with "
		"`netctl service restart --pull`",
		digest);
	json_decref(image);
	return nullptr;
}

int image_describe(const struct image_options *o, const char *user, char *const *args,
		   struct image_start *out)
{
	_close_ int image = -1, root = -1, file = -1;
	json_auto_t *written = nullptr, *all = nullptr;
	json_t *config;
	int err = -1;

	*out = (struct image_start){.description = find_image(o)};
	if (!out->description)
		return -1;
	image = rootfs_mount_image_detached(field_text(out->description, "file"));
	root = image < 0 ? image : image_open_direct(image, ROOT_FILES, O_PATH | O_DIRECTORY);
	if (root < 0) {
		log_err("cannot mount %s: %s; the kernel needs the modules erofs and loop", o->reference,
			strerror(-root));
		return -1;
	}
	file = image_open_direct(image, ROOT_CONFIG, O_RDONLY);
	written = json_loadfd(file, 0, nullptr);
	all = with_standard_names(written);
	config = json_object_get(all, "config");
	warn_about_architecture(o->reference, field_text(all, "architecture"));
	user = user ?: field_text(config, "User");
	out->cmd = build_command(config, o->entrypoint, args);
	if (!written)
		log_err("%s has an invalid configuration; build the image again", o->reference);
	else if (!image_user_find(root, user, &out->user))
		log_err("%s has no user or group '%s'; use --user with a name from the image, or with "
			"UID:GID",
			o->reference, shown(user));
	else
		err = apply_config(o, root, config, out);
	return err;
}

int image_provide(json_t *description)
{
	char pinned[IMAGE_REFERENCE_MAX];
	json_t *stored;
	int err = -1;

	if (access(field_text(description, "file"), F_OK) == 0)
		return 0;
	image_reference_pin(field_text(description, "reference"), field_text(description, "digest"), pinned);
	stored = image_import(pinned, PULL_DEFAULT);
	if (json_equal(json_object_get(stored, "digest"), json_object_get(description, "digest")))
		err = json_object_set(description, "file", json_object_get(stored, "file"));
	else if (stored)
		log_err("%s is a different image on this node; use a registry, or start the application "
			"where "
			"the image is and migrate it",
			pinned);
	json_decref(stored);
	return err;
}

static int read_mount(json_t *mount, struct image_mount *out)
{
	static const char *const kinds[] = {[IMAGE_VOLUME] = "volume",
					    [IMAGE_BIND] = "bind",
					    [IMAGE_BIND_READ_ONLY] = "read-only",
					    [IMAGE_NODE_FILE] = "node"};

	out->source = field_text(mount, "source");
	out->place = field_text(mount, "place");
	for (out->kind = IMAGE_VOLUME; out->kind <= IMAGE_NODE_FILE; out->kind++)
		if (!strcmp(field_text(mount, "kind"), kinds[out->kind]))
			return *out->source == '/' && *out->place == '/' ? 0 : -EPROTO;
	return -EPROTO;
}

/* Returns a list with a NULL at the end, or NULL. */
static const char **read_volumes(json_t *volumes)
{
	const char **list = must(calloc(json_array_size(volumes) + 1, sizeof(*list)));

	for (size_t i = 0; i < json_array_size(volumes); i++)
		list[i] = field_text(json_array_get(volumes, i), "place");
	return list;
}

int image_select(json_t *description)
{
	json_t *mounts = json_object_get(description, "mounts");
	const size_t n = json_array_size(mounts);
	const json_int_t layout = field_int(description, "layout");
	size_t used = 0;
	_free_ struct image_mount *list = must(calloc(n + 1, sizeof(*list)));
	_free_ const char **volumes = read_volumes(json_object_get(description, "volumes"));
	int err = image_is_layer(field_text(description, "layer")) ? 0 : -EPROTO;

	for (size_t i = 0; !err && i < n; i++) {
		err = read_mount(json_array_get(mounts, i), &list[used]);
		used += list[used].kind != IMAGE_NODE_FILE || layout == IMAGE_LAYOUT_BASIC;
	}
	if (err < 0 || layout < 0 || layout > IMAGE_LAYOUT_RUNTIME)
		return err ?: -EPROTO;
	free(image_root.mounts);
	free(image_root.volumes);
	image_root = (struct image_root){
		.file = field_text(description, "file"),
		.layer = field_text(description, "layer"),
		.mounts = take_ptr(list),
		.n_mounts = used,
		.volumes = take_ptr(volumes),
		.layout = (enum image_layout)layout,
		.nested = layout >= IMAGE_LAYOUT_RUNTIME && !field_true(description, "init"),
		.passwd_entry = field_text(description, "passwd"),
		.group_entry = field_text(description, "group"),
	};
	return 0;
}
