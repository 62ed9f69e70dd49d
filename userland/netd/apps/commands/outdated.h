/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_OUTDATED_H
#define SSI_OUTDATED_H

#include <jansson.h>

struct netd;

/*
 * Find applications whose executables or libraries were replaced by an upgrade. They lack the upgrade's
 * fixes until they are restarted. Each node checks its own applications. `apps` (stolen) is the array
 * returned by `netctl apps`. Each object gets the key "outdated" with the paths of the replaced files,
 * unless its node does not reply within `ms`.
 */
typedef void outdated_fn(void *arg, json_t *apps);
void outdated_ask(struct netd *n, json_t *apps, unsigned int ms, outdated_fn *done, void *arg);

int outdated_start(struct netd *n);

#endif
