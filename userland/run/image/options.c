// SPDX-License-Identifier: GPL-2.0
#include "userland/run/image/options.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/system/env_file.h"

static int refuse(const char *name, const char *value, const char *why)
{
	log_err("--%s %s: %s", name, value, why);
	return -1;
}

static int append(json_t **list, json_t *item)
{
	if (!*list)
		*list = json_array();
	return json_array_append_new(*list, item);
}

/* As with podman, a name without a value passes on the caller's variable if it is set. */
static bool add_variable(json_t **list, const char *text)
{
	size_t len = strcspn(text, "= \t");
	_free_ char *own = nullptr;

	if (!len || (text[len] && text[len] != '='))
		return false;
	if (!text[len] && getenv(text))
		own = must_format("%s=%s", text, getenv(text));
	if (text[len] || own)
		append(list, json_string_nocheck(own ?: text));
	return true;
}

static int add_mount(struct image_options *o, const char *value)
{
	_free_ char *copy = must(strdup(value));
	char *rest = copy, *source = strsep(&rest, ":"), *place = strsep(&rest, ":");

	if (!place || *source != '/' || *place != '/' || (rest && strcmp(rest, "ro") && strcmp(rest, "rw")))
		return refuse("mount", value, "use PATH:PLACE or PATH:PLACE:ro, with two absolute paths");
	if (append(&o->mounts, json_pack("{ss ss ss}", "source", source, "place", place, "kind",
					 rest && !strcmp(rest, "ro") ? "read-only" : "bind")) < 0)
		return refuse("mount", value, "not valid UTF-8");
	return 0;
}

static int set_pull(struct image_options *o, const char *value)
{
	static const char *const words[] = {
		[PULL_MISSING] = "missing", [PULL_ALWAYS] = "always", [PULL_NEVER] = "never"};

	for (o->pull = PULL_MISSING; o->pull <= PULL_NEVER; o->pull++)
		if (!strcmp(value, words[o->pull]))
			return 0;
	return refuse("pull", value, "use missing, always or never");
}

int image_option(struct image_options *o, const char *name, const char *value)
{
	if (!strcmp(name, "image"))
		return image_reference_complete(value, o->reference)
			       ? 0
			       : refuse(name, value,
					"not an image reference; use a name such as redis:8, or oci:DIR:TAG");
	o->dependent = name;
	if (!value) {
		*(!strcmp(name, "init") ? &o->init : &o->health) = true;
		return 0;
	}
	if (!strcmp(name, "env"))
		return add_variable(&o->env, value) ? 0 : refuse(name, value, "use NAME=VALUE or NAME");
	if (!strcmp(name, "env-file"))
		return env_file_read(value, o->env_files = o->env_files ?: json_array());
	if (!strcmp(name, "mount"))
		return add_mount(o, value);
	if (!strcmp(name, "pull"))
		return set_pull(o, value);
	if (!strcmp(name, "entrypoint")) {
		o->entrypoint = value;
		return 0;
	}
	o->workdir = value;
	return *value == '/' ? 0 : refuse(name, value, "use an absolute path");
}

char *image_option_data(struct image_options *o, int index, const char *value)
{
	const char *colon = strchr(value, ':'), *place = colon ? colon + 1 : value;

	if (strchr(place, ':'))
		refuse("data", value, "no options may follow DIR:PLACE; for a read-only path, use --mount");
	else if (*place != '/' || colon == value)
		refuse("data", value,
		       "with --image, use DIR:PLACE, where PLACE is an absolute path in the image");
	else if (append(&o->mounts, json_pack("{si ss ss}", "data", index, "place", place, "kind", "volume")))
		refuse("data", value, "not valid UTF-8");
	else
		return must(strndup(value, strcspn(value, ":")));
	return nullptr;
}
