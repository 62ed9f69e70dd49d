// SPDX-License-Identifier: GPL-2.0
/* Decides by its path whether a file that the application has written would be missed on another node. */
#include <fnmatch.h>
#include <libgen.h>
#include <stdlib.h>

#include "ckpt/datadir/data.h"
#include "ckpt/proc/files.h"
#include "ckpt/root/app_volume.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/run.h"
#include "userland/run/app/written/written.h"
#include "userland/run/app/written/written_int.h"

static struct {
	const char *path;
	enum place place;
	char *real;
} known[] = {
	{"/tmp", PLACE_TEMPORARY},
	{"/var/tmp", PLACE_TEMPORARY},
	{"/run", PLACE_OTHER},
	{"/var/log", PLACE_OTHER},
	{"/var/cache", PLACE_OTHER},
	{"/var/lib/netssi", PLACE_OTHER},
	{"/var/lib/netssi-files", PLACE_OTHER},
};

/* Logs, and the files that programs regenerate. A star also matches slashes. */
static const char *const dispensable[] = {
	"*[._]log",
	"*[._]log[.-][0-9]*",
	"*/.*_history",
	"*/.lesshst",
	"*/.viminfo",
	"/var/lib/lastlog/*",
	"/var/lib/wtmpdb/*",

	"*.pid",
	"*.lock",
	"*/.cache/*",
	"*/.npm/_*",
	"*/__pycache__/*",
	"*/tmp/cache/*",
	"*/caddy/autosave.json",
	"*/caddy/instance.uuid",
	"*/caddy/last_clean.json",
	"/var/lib/dovecot/instances",
	"/var/lib/dovecot/ssl-parameters.dat",
	"/var/lib/unbound/root.key",
	"/var/spool/squid/*",
};

static char **data; /* NULL-terminated */
static char *images_dir;

void places_refresh(const char *images)
{
	for (size_t i = 0; i < ARRAY_SIZE(known); i++) {
		free(known[i].real);
		known[i].real = realpath(known[i].path, nullptr);
	}
	for (char **dir = data; dir && *dir; dir++)
		free(*dir);
	free(data);
	data = must(calloc((size_t)run.opts.n_data + 2, sizeof(*data)));
	for (int i = 0; i < run.opts.n_data; i++)
		data[i] = data_dir_resolve_root_owned_symlinks(run.opts.data[i]);
	if (app_volume.name)
		data[run.opts.n_data] = data_dir_resolve_root_owned_symlinks(app_volume.place);
	if (images) {
		_free_ char *copy = must(strdup(images));

		free(images_dir);
		images_dir = realpath(dirname(copy), nullptr);
	}
}

bool place_has_images(const char *path)
{
	return images_dir && sandbox_path_is_within(path, images_dir);
}

/* A restore stages a data directory as DIR.netssi. */
static bool is_data(const char *path)
{
	for (char **dir = data; *dir; dir++)
		if (!strncmp(path, *dir, strlen(*dir)) && !strncmp(path + strlen(*dir), ".netssi", 7))
			return true;
	return files_path_is_in_data_dirs(data, path);
}

bool written_is_dispensable(const char *path)
{
	for (size_t i = 0; i < ARRAY_SIZE(dispensable); i++)
		if (fnmatch(dispensable[i], path, 0) == 0)
			return true;
	return false;
}

enum place place_of(const char *path)
{
	if (is_data(path) || files_path_is_provided_on_every_node(path))
		return PLACE_OTHER;
	for (size_t i = 0; i < ARRAY_SIZE(known); i++)
		if (known[i].real && sandbox_path_is_within(path, known[i].real))
			return known[i].place;
	return written_is_dispensable(path) ? PLACE_OTHER : PLACE_UNDECLARED;
}

enum place place_of_directory(const char *path)
{
	_free_ char *inside = must_format("%s/", path);

	return place_of(inside);
}
