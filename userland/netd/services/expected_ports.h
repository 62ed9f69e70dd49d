/* SPDX-License-Identifier: GPL-2.0 */
/* Makes new clients of a service wait, instead of being refused, while the service restarts. */
#ifndef SSI_EXPECTED_PORTS_H
#define SSI_EXPECTED_PORTS_H

struct netd;
struct port_claim_key;

int expected_ports_start(struct netd *n);
void expected_ports_stop(void);
/* Call when a service or an instance has changed. */
void expected_ports_update(void);
/* Call periodically. No table changes when a time limit ends, or when a server with clients closes its listener. */
void expected_ports_poll(void);
/* Calls `fn` for each port on which this node refuses no connection. `app` is the instance that has listened last. */
typedef void expected_port_fn(void *arg, const struct port_claim_key *k, const char *service,
			      const char *app);
void expected_ports_for_each(expected_port_fn *fn, void *arg);

#endif
