// SPDX-License-Identifier: GPL-2.0
/* netctl images and netctl image del: the container images that are stored on this node. */
#include <string.h>
#include <unistd.h>

#include "userland/lib/image/reference.h"
#include "userland/lib/image/store.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"

static int need_root(void)
{
	return geteuid() ? print_error(EXIT_FAILED, "use sudo", "only root can read the image store")
			 : EXIT_OK;
}

static int run_images(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"IMAGE", "reference", TABLE_BOLD},
		{"ID", "id"},
		{"SIZE", "bytes", TABLE_BYTES | TABLE_RIGHT},
		{"APPS", "apps"},
	};
	json_t *images;

	if (need_root())
		return EXIT_FAILED;
	images = image_store_list();
	netctl_show(c, images, columns, ARRAY_SIZE(columns),
		    "no images on this node; `ssi-run --image IMAGE` imports one");
	json_decref(images);
	return EXIT_OK;
}

/* An ID or digest selects all names of the image. */
static json_t *select_images(const char *given)
{
	json_t *all = image_store_list(), *selected = json_array(), *image;
	char reference[IMAGE_REFERENCE_MAX];
	bool valid = image_reference_complete(given, reference);
	size_t i;

	json_array_foreach(all, i, image)
	{
		if (!strcmp(field_text(image, "id"), given) ||
		    (*given && !strcmp(field_text(image, "digest"), given)) ||
		    (valid && !strcmp(field_text(image, "reference"), reference)))
			json_array_append(selected, image);
	}
	json_decref(all);
	return selected;
}

static int remove_image(json_t *image, const char *given)
{
	const char *user = json_string_value(json_array_get(json_object_get(image, "apps"), 0));
	int err = user ? 0 : image_store_remove(image);

	if (user)
		return print_error(EXIT_FAILED, "stop the application or migrate it first",
				   "%s is in use by %s", given, user);
	json_object_set_new(image, "changed", json_true());
	return err < 0 ? print_error(EXIT_FAILED,
				     "run netctl as root, and check that the file system is writable",
				     "cannot remove %s: %s", given, strerror(-err))
		       : EXIT_OK;
}

static void print_removed(const char *id)
{
	json_t *left = select_images(id);

	printf(json_array_size(left) ? "removed this name; %s has other names and stays\n" : "removed %s\n",
	       id);
	json_decref(left);
}

static int run_image_del(struct netctl *c)
{
	json_t *images = select_images(c->arg[0]), *image;
	int r = need_root();
	size_t i;

	if (r == EXIT_OK && !json_array_size(images))
		r = print_error(EXIT_FAILED, "`netctl images` lists this node's images", "%s: no such image",
				c->arg[0]);
	json_array_foreach(images, i, image) r = r ?: remove_image(image, c->arg[0]);
	if (r == EXIT_OK && !netctl_json(c, images))
		print_removed(field_text(json_array_get(images, 0), "id"));
	json_decref(images);
	return r;
}

const struct netctl_command cmd_images = {
	.name = "images",
	.summary = "list the container images on this node",
	.run = run_images,
};

const struct netctl_command cmd_image_del = {
	.name = "image del",
	.summary = "remove a container image from this node",
	.args = {{.value = "IMAGE", .kind = VALUE_TEXT}},
	.run = run_image_del,
};
