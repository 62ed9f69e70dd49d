/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The application's replicated volume (ssi-run --volume). It is mounted only in the application's mount namespace, so
 * the kernel unmounts it when the last process has exited, and no other namespace can keep it busy.
 */
#ifndef SSI_APP_VOLUME_H
#define SSI_APP_VOLUME_H

#include <sys/types.h>

#include "ckpt/error.h"

/* The place in an application with an image, from which the volume is bound into the image's root. */
#define APP_VOLUME_OF_IMAGE "/run/netssi/volume"

struct app_volume {
	const char *name; /* NULL if the application has no volume */
	const char *place;
	uid_t uid; /* of the program */
	gid_t gid;
};

/* The volume of the application that this process supervises. */
extern struct app_volume app_volume;

/* These run in the application's mount namespace, do nothing without a volume, and return 0 or -errno. */
int app_volume_mount(char error[CKPT_ERROR_MAX]);
/* Writes all changes to both copies. Emptying the journal shortens the target's mount. */
int app_volume_flush(bool empty_journal, char error[CKPT_ERROR_MAX]);

/* Returns true if `device` is the volume's. */
bool app_volume_has_device_number(dev_t device);
/* Returns the percentage in use, or -errno. -ENXIO means that the volume is not mounted for `pid`. */
int app_volume_used_percent(pid_t pid);

#endif
