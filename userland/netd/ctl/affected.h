/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_NETD_AFFECTED_H
#define SSI_NETD_AFFECTED_H

#include <jansson.h>

/* Appends the applications that a problem can affect, which are the keys of `apps`, to its text. Returns that text. */
json_t *problem_text_append_affected_apps(json_t *text, json_t *apps);

#endif
