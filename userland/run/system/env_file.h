/* SPDX-License-Identifier: GPL-2.0 */
/* Reads the files of --env-file, which have the syntax of podman's. */
#ifndef SSI_RUN_ENV_FILE_H
#define SSI_RUN_ENV_FILE_H

#include <jansson.h>
#include <stdio.h>

/* These append the NAME=VALUE strings to the array `list`. They return 0, or -1 after printing an error. */
int env_file_read(const char *path, json_t *list);
/* `path` names the file in messages. */
int env_file_parse(const char *path, FILE *file, json_t *list);

#endif
