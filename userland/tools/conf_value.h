/* SPDX-License-Identifier: GPL-2.0 */
/* What netd.conf says, for a tool that looks at a machine without netd. */
#ifndef SSI_CONF_VALUE_H
#define SSI_CONF_VALUE_H

#include <stddef.h>

/* `out` stays as it is when the key is not there, or the file may not be read. */
void conf_value(const char *key, char *out, size_t size);

#endif
