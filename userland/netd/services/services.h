/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps the declared instances of all services running. Commands: services and service-*. */
#ifndef SSI_SERVICES_H
#define SSI_SERVICES_H

#include <jansson.h>

struct netd;
struct supervisor;

int services_start(struct netd *n);
void services_stop(struct netd *n);

/* Report that a local application has exited, and that its supervisor is gone. */
void services_app_exited(struct supervisor *k, json_t *event);
void services_supervisor_gone(void);

#endif
