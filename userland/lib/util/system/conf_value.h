/* SPDX-License-Identifier: GPL-2.0 */
/* Read a value from netd.conf, for programs other than netd. */
#ifndef SSI_CONF_VALUE_H
#define SSI_CONF_VALUE_H

#include <stddef.h>

#define CONF_FILE_MAX (1 << 20)

/* Leaves `out` unchanged if the key is absent or the file is unreadable. */
void conf_value(const char *key, char *out, size_t size);

#endif
