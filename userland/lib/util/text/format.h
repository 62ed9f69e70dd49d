/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_FORMAT_H
#define SSI_FORMAT_H

#include <stdarg.h>
#include <stdio.h>

#include "userland/lib/util/cleanup.h"

/* Returns the text in memory that the caller frees. Like must(), it aborts without memory, so it is only for programs. */
__attribute__((format(printf, 1, 2))) static inline char *must_format(const char *fmt, ...)
{
	char *text;
	va_list ap;
	int len;

	va_start(ap, fmt);
	len = vasprintf(&text, fmt, ap);
	va_end(ap);
	return (char *)must(len < 0 ? nullptr : text);
}

#endif
