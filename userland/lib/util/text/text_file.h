/* SPDX-License-Identifier: GPL-2.0 */
/* Reads the files that people write. Such a file is in UTF-8, or in UTF-16 with a byte-order mark. */
#ifndef SSI_TEXT_FILE_H
#define SSI_TEXT_FILE_H

#include <stddef.h>
#include <stdio.h>

/*
 * These return the text in UTF-8 without a byte-order mark, and the caller frees it. On failure they return NULL and
 * set errno, which text_strerror() describes. `file` may be NULL after a failed fopen().
 */
[[nodiscard]] char *text_read(FILE *file, size_t max);
[[nodiscard]] char *text_read_path(const char *path, size_t max);
const char *text_strerror(int err);

/* Like strsep(), for lines that end with LF, CRLF or CR. */
char *text_next_line(char **rest);

#endif
