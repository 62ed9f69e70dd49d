/* SPDX-License-Identifier: GPL-2.0 */
/* Advice for the options of `podman run` that ssi-run lacks. */
#ifndef SSI_RUN_IMAGE_PODMAN_OPTIONS_H
#define SSI_RUN_IMAGE_PODMAN_OPTIONS_H

/* `option` is "-X...", "--NAME" or "--NAME=VALUE". Returns the remedy, or NULL if the option is not podman's. */
const char *podman_option_remedy(const char *option);

#endif
