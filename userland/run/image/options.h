/* SPDX-License-Identifier: GPL-2.0 */
/* The options of ssi-run that go with --image. */
#ifndef SSI_RUN_IMAGE_OPTIONS_H
#define SSI_RUN_IMAGE_OPTIONS_H

#include <jansson.h>

#include "userland/lib/image/reference.h"

/* By default, a registry is contacted only for a missing image, and other sources are always compared. */
enum image_pull { PULL_DEFAULT, PULL_MISSING, PULL_ALWAYS, PULL_NEVER };

struct image_options {
	char reference[IMAGE_REFERENCE_MAX]; /* complete; "" without --image */
	const char *dependent;		     /* the name of a given option that requires --image, or NULL */
	enum image_pull pull;
	json_t *kept; /* the image that a service has resolved before, or NULL; "digest" may be its only field */
	bool has_run;			  /* the service has run with that image and its present mounts */
	bool init;			  /* --init: the program is not PID 1 */
	bool health;			  /* --health-from-image */
	const char *entrypoint, *workdir; /* NULL: the image's */
	json_t *env, *env_files;	  /* "NAME=VALUE" strings, which need not be UTF-8 */
	json_t *mounts;			  /* see description.h; the places are not resolved yet */
};

/* Parses the option with the long name `name`. Returns 0, or -1 after printing an error. */
int image_option(struct image_options *o, const char *name, const char *value);
/*
 * Parses DIR[:PLACE], the value of the --data option number `index`. Returns DIR, which the caller frees, or
 * NULL after printing an error.
 */
char *image_option_data(struct image_options *o, int index, const char *value);

#endif
