// SPDX-License-Identifier: GPL-2.0
/* Validates the ownership, manifest and images of a checkpoint directory. */
#include "restore_dir.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/tables/records/objects.h"
#include "userland/lib/proto/formats/manifest.h"
#include "userland/lib/util/system/safe_path.h"

__attribute__((format(printf, 3, 4))) static bool reject(struct restore_dir *d, const char *remedy,
							 const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(d->error, sizeof(d->error), fmt, ap);
	va_end(ap);
	snprintf(d->remedy, sizeof(d->remedy), "%s", remedy);
	return false;
}

/*
 * Anyone who can write to the directory can run code as root on this node, so only root may have write
 * access.
 */
static bool examine_owner(struct restore_dir *d, const char *dir)
{
	char at[PATH_MAX];
	struct stat st;

	if (lstat(dir, &st) < 0)
		return reject(d, "the directory must exist on the node that restores the checkpoint",
			      "%.300s: %s", dir, strerror(errno));
	if (!S_ISDIR(st.st_mode))
		return reject(d, "specify the checkpoint directory", "%.300s is not a directory", dir);
	if (st.st_uid != 0 || (st.st_mode & 022))
		return reject(
			d,
			"make sure that you trust its contents, then run `chown root` and `chmod go-w` on it",
			"%.300s is writable by users other than root", dir);
	if (safe_path(dir, at) < 0)
		return reject(d, "copy it to a path whose parent directories are writable only by root",
			      "%.200s: %.200s is writable by users other than root", dir, at);
	return true;
}

/* The path names either one version or a directory of versions. In the second case, select the latest. */
static bool examine_versions(struct restore_dir *d)
{
	char manifest[RESTORE_DIR_MAX + 32];

	snprintf(manifest, sizeof(manifest), "%s/" CKPT_MANIFEST, d->path);
	snprintf(d->from, sizeof(d->from), "%s", d->path);
	d->version = (unsigned int)atoi(strrchr(d->path, '/') + 1);
	if (access(manifest, F_OK) == 0)
		return true;
	d->version = 0;
	dir_each(e, opendir(d->path))
		if (e.number > (int)d->version)
			d->version = (unsigned int)e.number;
	if (!d->version)
		return reject(d, "create one with `netctl checkpoint APP DIR`",
			      "%.300s contains no checkpoint", d->path);
	snprintf(d->from, sizeof(d->from), "%s/%u", d->path, d->version);
	return examine_owner(d, d->from);
}

/* `below` is "", or "/N" for the subdirectory of pre-dump N. */
static bool examine_images(struct restore_dir *d, const char *below, json_t *round)
{
	json_t *image, *version = json_object_get(round, "version");
	char path[RESTORE_DIR_MAX + 300], of[32] = "";
	const char *name;
	struct stat st;

	if (version)
		snprintf(of, sizeof(of), " of version %d", (int)json_integer_value(version));
	json_object_foreach(json_object_get(round, "images"), name, image)
	{
		snprintf(path, sizeof(path), "%s%s/%.256s", d->from, below, name);
		if (lstat(path, &st) < 0)
			return reject(d, "restore another version",
				      "the checkpoint %.300s is incomplete: %.64s%s is missing", d->from,
				      name, of);
		if (!S_ISREG(st.st_mode) || st.st_size != field_int(image, "size"))
			return reject(d, "restore another version",
				      "the checkpoint %.300s is damaged: %.64s%s has the wrong size or type",
				      d->from, name, of);
		d->bytes += st.st_size;
		if (strncmp(name, "pages-", strlen("pages-")) == 0 && st.st_size > d->largest_pages)
			d->largest_pages = st.st_size;
	}
	return true;
}

static bool examine_rounds(struct restore_dir *d)
{
	json_t *round;
	char below[16];
	size_t i;

	json_array_foreach(json_object_get(d->manifest, "rounds"), i, round)
	{
		snprintf(below, sizeof(below), "/%d", (int)i + 1);
		if (!examine_images(d, below, round))
			return false;
	}
	return examine_images(d, "", d->manifest);
}

static bool examine_manifest(struct restore_dir *d)
{
	static const char *const remedy = "restore another version";
	char path[RESTORE_DIR_MAX + 32];
	json_int_t format;
	json_t *desc;
	const char *app;

	snprintf(path, sizeof(path), "%s/" CKPT_MANIFEST, d->from);
	d->manifest = json_load_file(path, JSON_REJECT_DUPLICATES, nullptr);
	if (!json_object_get(d->manifest, "netssi"))
		return reject(d, remedy, "%.300s is not a netssi checkpoint, or its manifest is damaged",
			      d->from);
	format = field_int(d->manifest, "netssi");
	if (format < 1 || format > CKPT_FORMAT)
		return reject(d, "restore it with the release that created it",
			      "%.300s has an unsupported checkpoint format", d->from);
	app = field_string(d->manifest, "app");
	desc = json_object_get(d->manifest, "desc");
	if (!app || !*app || strlen(app) >= APP_NAME_MAX || strchr(app, '/') || strchr(app, '@') ||
	    strcmp(field_text(desc, "name"), app) || !json_array_size(json_object_get(desc, "cmd")) ||
	    !json_object_size(json_object_get(d->manifest, "images")))
		return reject(d, remedy, "the manifest of %.300s is damaged", d->from);
	return examine_rounds(d);
}

void restore_dir_read(struct restore_dir *d)
{
	if (examine_owner(d, d->path) && examine_versions(d))
		examine_manifest(d);
}
