// SPDX-License-Identifier: GPL-2.0
#include "userland/run/trial.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "ckpt/root/mount.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/image/root.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/options/volume_option.h"
#include "userland/run/app/setup/app_image.h"
#include "userland/run/image/description.h"
#include "userland/run/image/place.h"
#include "userland/run/image/volumes.h"

/* The files as the program will see them. */
struct view {
	int root;
	json_t *unknown; /* the directories that the start creates or mounts */
	const char *workdir;
};

/* Returns false only if the path will certainly not be a directory (S_IFDIR) or a program (S_IFREG). */
static bool may_exist(const struct view *v, const char *path, mode_t type)
{
	char whole[2 * PATH_MAX], place[PATH_MAX], other[PATH_MAX];
	struct stat st;
	json_t *dir;
	size_t i;

	snprintf(whole, sizeof(whole), "%s/%s", *path == '/' ? "" : v->workdir, path);
	if (!image_place_resolve(v->root, whole, true, place))
		return false;
	json_array_foreach(v->unknown, i, dir)
	{
		if (image_place_resolve(v->root, json_string_value(dir) ?: "", true, other) &&
		    data_dirs_overlap(place, other))
			return true;
	}
	if (fstatat(v->root, *place ? place + 1 : ".", &st, AT_SYMLINK_NOFOLLOW) < 0)
		return errno != ENOENT &&
		       errno != ENOTDIR; /* on NFS, root may have fewer rights than the user */
	return (st.st_mode & S_IFMT) == type && (type == S_IFDIR || st.st_mode & 0111);
}

/* Returns the last PATH of a list of NAME=VALUE, or NULL. */
static const char *search_path(json_t *env)
{
	for (size_t i = json_array_size(env); i--;) {
		const char *variable = json_string_value(json_array_get(env, i));

		if (!strncmp(variable, "PATH=", strlen("PATH=")))
			return variable + strlen("PATH=");
	}
	return nullptr;
}

static bool finds_program(const struct view *v, const char *program, const char *path, const char *where)
{
	_free_ char *list = strchr(program, '/') || !path ? nullptr : must(strdup(path));
	bool found = !list && (!strchr(program, '/') || may_exist(v, program, S_IFREG));
	char file[PATH_MAX], *rest = list;

	for (const char *dir; !found && (dir = strsep(&rest, ":"));) {
		snprintf(file, sizeof(file), "%s/%s", *dir ? dir : ".", program);
		found = may_exist(v, file, S_IFREG);
	}
	if (!found)
		log_err("cannot run '%s': %s has no such executable file; check its name and PATH", program,
			where);
	return found;
}

static bool finds_in_image(const struct run_opts *o, const struct view *node)
{
	json_auto_t *places = json_pack("[s s]", "/proc", "/dev");
	_close_ int image = -1, root = -1;
	struct image_start start;
	json_t *mount;
	size_t i;

	if (image_describe(&o->image_options, o->user, o->cmd, &start) < 0 ||
	    !app_image_keeps_volumes(o, start.description))
		return false;
	json_array_foreach(json_object_get(start.description, "mounts"), i, mount)
	{
		const char *source = field_text(mount, "source");

		json_array_append(places, json_object_get(mount, "place"));
		if (field_equals(mount, "kind", "volume") || access(source, F_OK) == 0 ||
		    may_exist(node, source, S_IFDIR))
			continue;
		log_err("--mount %s: no such file or directory; create it on this node", source);
		return false;
	}
	image = rootfs_mount_image_detached(field_text(start.description, "file"));
	root = image_open_direct(image, ROOT_FILES, O_PATH | O_DIRECTORY);
	return json_object_get(o->settings, "pre") ||
	       finds_program(&(struct view){root, places, field_text(start.description, "workdir")},
			     json_string_value(json_array_get(start.cmd, 0)), search_path(start.env),
			     "the image");
}

static void add_directories(json_t *list, const struct run_opts *o, const char *option)
{
	json_t *entry;
	size_t i;

	json_array_foreach(json_object_get(o->settings, option), i, entry)
		json_array_append(list, json_array_get(entry, 0));
}

/* systemd creates the state directory of a unit. */
static bool finds_data(const struct run_opts *o, const struct view *node, bool adopts)
{
	char other[NAME_MAX + 1];

	for (int i = 0; i < o->n_data && !*o->data_node; i++) {
		if (data_dirs_taken(o->data[i], o->name, other))
			log_err("--data %s: overlaps a data directory of application %s; give each "
				"application "
				"its own directory",
				o->data[i], other);
		else if (!may_exist(node, o->data[i], S_IFDIR) && !image_volumes_is_default(o->data[i]) &&
			 (adopts || !field_true(o->settings, SETTING_UNIT)))
			log_err("--data %s: No such file or directory; create it%s", o->data[i],
				adopts ? "" : ", or use --node to name the node that has it");
		else
			continue;
		return false;
	}
	return true;
}

bool trial_finds_data(const struct run_opts *o, bool adopts)
{
	_close_ int root = open("/", O_PATH | O_CLOEXEC);
	json_auto_t *unknown = json_array();

	if (!adopts) {
		add_directories(unknown, o, "directory");
		add_directories(unknown, o, "runtime-directory");
	}
	return finds_data(o, &(struct view){root, unknown, o->cwd}, adopts);
}

bool trial_finds_files(const struct run_opts *o, bool data_follows)
{
	_close_ int root = open("/", O_PATH | O_CLOEXEC);
	json_auto_t *unknown = json_array();
	const struct view node = {root, unknown, o->cwd};

	add_directories(unknown, o, "directory");
	add_directories(unknown, o, "runtime-directory");
	for (int i = 0; data_follows && i < o->n_data; i++)
		json_array_append_new(unknown, json_string(o->data[i]));
	if (!finds_data(o, &node, false))
		return false;
	if (*o->image_options.reference)
		return finds_in_image(o, &node);
	/* A command of --pre may create any file, and the data may be on another node. */
	if (json_object_get(o->settings, "pre") || (*o->data_node && !data_follows))
		return true;
	json_array_append_new(unknown, json_string(volume_option_place(o)));
	if (!may_exist(&node, o->cwd, S_IFDIR)) {
		log_err("--workdir %s: no such directory; create it on this node", o->cwd);
		return false;
	}
	return finds_program(&node, *o->cmd, search_path(o->image_options.env) ?: getenv("PATH"), "the node");
}
