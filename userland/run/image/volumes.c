// SPDX-License-Identifier: GPL-2.0
#include "userland/run/image/volumes.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/quote.h"
#include "userland/run/image/description.h"

#define DEFAULT_DIRS "/var/lib/netssi-data"

/* Returns DIR:PLACE. The directories of a service must not contain each other, as its volumes in two images may. */
static char *default_data(const char *service, const char *place)
{
	_free_ char *flat = must(strdup(place + 1));

	for (char *slash = flat; (slash = strchr(slash, '/'));)
		*slash = '_';
	return must_format(DEFAULT_DIRS "/%s/%s:%s", service, flat, place);
}

bool image_volumes_are_kept(json_t *description, const char *service, bool may_have_data)
{
	const char *place =
		field_string(json_array_get(json_object_get(description, "unmounted"), 0), "place");
	_free_ char *value = nullptr, *word = nullptr;

	if (!place)
		return true;
	value = service && may_have_data ? default_data(service, place) : must_format("DIR:%s", place);
	word = words_quote(value);
	log_err("a restart erases the image's volume %s; add --%s %s, or --no-data if its files are "
		"disposable",
		place, may_have_data ? "data" : "mount", word);
	return false;
}

static json_t *unmounted_in_image(const struct image_options *o)
{
	_close_ int messages = dup(STDERR_FILENO), null = open("/dev/null", O_WRONLY | O_CLOEXEC);
	struct image_start start;

	dup2(null, STDERR_FILENO);
	image_describe(o, "0", (char *[]){"true", nullptr}, &start);
	dup2(messages, STDERR_FILENO);
	return json_object_get(start.description, "unmounted");
}

static bool has_mount(const struct image_options *o, const char *place)
{
	for (size_t i = 0; i < json_array_size(o->mounts); i++)
		if (field_equals(json_array_get(o->mounts, i), "place", place))
			return true;
	return false;
}

json_t *image_volumes_default_data(const struct image_options *o, const char *service, json_t *stored)
{
	json_t *values = json_array(), *places = stored ? nullptr : unmounted_in_image(o), *volume;
	size_t i;

	json_array_foreach(places, i, volume)
	{
		_free_ char *value = default_data(service, field_text(volume, "place"));

		log_notice("note: %s gets --data %s for its image's volume, and waits if the node with that "
			   "data "
			   "fails; --volume would fail over",
			   service, value);
		json_array_append_new(values, json_string(value));
	}
	each_option_use(use, stored) {
		const char *colon = !strcmp(use.name, "data") && use.value ? strchr(use.value, ':') : nullptr;

		if (colon && image_volumes_is_default(use.value) && !has_mount(o, colon + 1))
			json_array_append_new(values, json_string(use.value));
	}
	return values;
}

bool image_volumes_is_default(const char *dir)
{
	return !strncmp(dir, DEFAULT_DIRS "/", strlen(DEFAULT_DIRS "/"));
}

/* An image may make its volume readable for all users, and the IDs of its own users belong to others on the node. */
void image_volumes_create_default(const char *dir)
{
	if (!image_volumes_is_default(dir))
		return;
	mkdir(DEFAULT_DIRS, 0700);
	safe_path_make_owned(dir, 0755, 0, 0);
}
