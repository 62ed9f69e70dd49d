/* SPDX-License-Identifier: GPL-2.0 */
/* The option --volume NAME:DIR. The mount itself is in ckpt/root/app_volume.h. */
#ifndef SSI_RUN_VOLUME_OPTION_H
#define SSI_RUN_VOLUME_OPTION_H

#include "userland/run/app/options/opts.h"

/* Return NAME and DIR, or NULL without the option. */
const char *volume_option_name(const struct run_opts *o);
const char *volume_option_place(const struct run_opts *o);
/* Returns true if `path` is in the volume of an application without an image. */
bool volume_option_covers(const struct run_opts *o, const char *path);
/* Adapts the other options to the volume. Returns NULL, or the reason why they do not fit together. */
const char *volume_option_apply(struct run_opts *o);

#endif
