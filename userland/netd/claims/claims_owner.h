/* SPDX-License-Identifier: GPL-2.0 */
/* Names the owner of a port for the user whose program has not got that port. */
#ifndef SSI_CLAIMS_OWNER_H
#define SSI_CLAIMS_OWNER_H

#include <stdint.h>

#define PORT_OWNER_SIZE 200

struct netd;
struct port_claims_subsystem;

/* Logs a refused bind() or listen(), and tells the application's user. */
void claims_report_refusal(struct port_claims_subsystem *c, const char *app, uint32_t pid, const char *comm,
			   uint8_t proto, uint16_t port);
/*
 * Writes "port 80/tcp belongs to service web on n1" for a port that `text` mentions and that `app` cannot get on
 * `node`. Returns false if there is none. Within one node, the kernel refuses a port without any event, so
 * only such a text identifies the port.
 */
bool claims_find_mentioned_owner(struct netd *n, const char *app, uint32_t node, const char *text,
				 char out[PORT_OWNER_SIZE]);

#endif
