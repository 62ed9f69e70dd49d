/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The supervisor's steps for an application that runs from a container image, in the order of a start. They
 * do nothing for other applications. Functions that return int return 0, or -errno after printing an error.
 *
 * The writable layer is the last of the application's data directories. Unlike the others, it is new at each
 * start and is deleted when the application exits or leaves the node.
 */
#ifndef SSI_RUN_APP_IMAGE_H
#define SSI_RUN_APP_IMAGE_H

#include "userland/run/app/options/opts.h"

/* At a first start, imports the image and creates the start record from it. */
int app_image_capture(void);
/* Returns false after printing an error if a restart would erase a declared volume; see image/volumes.h. */
bool app_image_keeps_volumes(const struct run_opts *o, json_t *description);
/* Reads the image's description from the start record, and gives the application a new layer. */
int app_image_begin(void);
/*
 * Creates the empty layer, and keeps the image from being removed. Call it before creating the namespaces, whose
 * processes inherit `image_root`.
 */
int app_image_claim(void);
/*
 * Mounts the volume, the root and the sandbox in the application's namespaces. A restore does this in its own steps. Returns
 * -ECANCELED after printing the cause.
 */
int app_image_mount(void);
void app_image_release(void);

/* Lets all of the image's users reopen a stdio pipe, as they do through /dev/stdout. */
void app_image_open_pipe(int pipe);
/* Returns the signal that the program expects instead of `sig`. */
int app_image_signal(int sig);
/* Returns the working directory within the root, or NULL if there is no image. */
const char *app_image_workdir(void);

#endif
