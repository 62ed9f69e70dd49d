/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Combines an image's configuration with the user's options. The result is the application's command,
 * environment and user, which go into the start record, and the description of its root, which is also the
 * field "image" of the hello:
 *
 *   reference digest file   as in lib/image/store.h
 *   workdir                 the working directory within the root
 *   stop                    the signal that replaces SIGTERM
 *   init                    true with --init
 *   health                  the image's HEALTHCHECK, if it has one; see healthcheck.h
 *   passwd group            lines for a user and a group that the image does not name
 *   mounts                  [{"kind","source","place"}], parents first. The kind is "volume", "bind",
 *                           "read-only" or "node". A volume has "data", the index of its --data directory.
 *                           Only IMAGE_LAYOUT_BASIC uses the kind "node".
 *   volumes                 [{"place"}], parents first: the declared volumes that may have to be created
 *   unmounted               [{"place"}]: the outermost declared volumes that no mount keeps; see volumes.h
 *   layer                   the writable layer
 *   layout                  an enum image_layout; absent if release 0.2 started the application
 *
 * "layer", "layout" and the sources of volumes are added on the node where the application starts.
 */
#ifndef SSI_RUN_IMAGE_DESCRIPTION_H
#define SSI_RUN_IMAGE_DESCRIPTION_H

#include <jansson.h>

#include "userland/run/image/options.h"
#include "userland/run/image/user.h"

struct image_start {
	json_t *description;
	json_t *cmd, *env; /* strings that need not be UTF-8; later variables replace earlier ones */
	struct image_user user;
};

/*
 * Imports the image if necessary. `user` is the value of --user or NULL, and `args` are the words after the
 * options. Returns 0, or -1 after printing an error.
 */
int image_describe(const struct image_options *o, const char *user, char *const *args,
		   struct image_start *out);
/* Imports the described image if this node lacks it. Returns 0, or -1 after printing an error. */
int image_provide(json_t *description);
/* Sets `image_root` (lib/image/root.h), which then points into the description. Returns 0 or -errno. */
int image_select(json_t *description);

#endif
