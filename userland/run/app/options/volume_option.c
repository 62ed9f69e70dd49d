// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/options/volume_option.h"

#include <string.h>

#include "ckpt/root/app_volume.h"
#include "userland/lib/appfiles/data_dirs.h"

const char *volume_option_name(const struct run_opts *o)
{
	return json_string_value(json_array_get(json_object_get(o->settings, "volume"), 0));
}

const char *volume_option_place(const struct run_opts *o)
{
	return json_string_value(json_array_get(json_object_get(o->settings, "volume"), 1));
}

bool volume_option_covers(const struct run_opts *o, const char *path)
{
	const char *place = o->image || *o->image_options.reference ? nullptr : volume_option_place(o);

	return place && strlen(path) >= strlen(place) && data_dirs_overlap(place, path);
}

const char *volume_option_apply(struct run_opts *o)
{
	struct image_options *image = &o->image_options;
	const char *place = volume_option_place(o);

	if (!place || o->again)
		return nullptr;
	if (o->share || o->job)
		return "--volume cannot be combined with --share or --job, because one application at a time "
		       "uses a volume";
	if (!strcmp(o->node, OPTS_NODE_AUTO))
		return "--node auto cannot be combined with --volume; name a node that has a copy, or add a "
		       "service";
	if (!json_object_get(o->rules,
			     "move")) /* each migration leaves the volume without a mirror for a moment */
		json_object_set_new(o->rules, "move", json_string("manual"));
	/* A service's unit may have added its state directory. */
	for (; o->n_data; o->data[--o->n_data] = nullptr)
		if (!volume_option_covers(o, o->data[o->n_data - 1]))
			return "--volume cannot be combined with --data or a unit's state directory outside "
			       "the volume, which could not fail over; put all data on the volume";
	if (!*image->reference)
		return data_dirs_shared(place) ? "--volume: this is a system directory; choose a directory "
						 "that only this program uses"
					       : nullptr;
	image->mounts = image->mounts ?: json_array();
	json_array_append_new(image->mounts, json_pack("{ss ss ss}", "source", APP_VOLUME_OF_IMAGE, "place",
						       place, "kind", "volume"));
	return nullptr;
}
