/* SPDX-License-Identifier: GPL-2.0 */
/* Reads the assignments of a systemd unit file or drop-in; see systemd.syntax(7). */
#ifndef SSI_UNIT_FILE_H
#define SSI_UNIT_FILE_H

#include <stdio.h>

/* The value keeps its quotes, escapes and specifiers. */
typedef void unit_setting_fn(void *arg, const char *section, const char *key, const char *value);

/* Returns 0, or -errno like text_read(). */
int unit_file_read(FILE *file, unit_setting_fn *fn, void *arg);

#endif
