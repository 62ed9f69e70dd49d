// SPDX-License-Identifier: GPL-2.0
#include "claims_owner.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "claims_int.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/membership/member.h"

/* A `proto` of 0 matches both protocols. */
static bool describe_owner(struct netd *n, const char *app, uint32_t node, uint8_t proto, uint16_t port,
			   char out[PORT_OWNER_SIZE])
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;
		struct app_record owner = {0};
		struct port_claim_record v;

		if (k->port != port || (proto && k->proto != proto) ||
		    (k->vip == PORT_VIP_LOCAL && k->node != node))
			continue;
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.flags & PORT_RING || !strncmp(v.app, app, strcspn(app, "@") + 1) ||
		    (!*v.app && v.node == node))
			continue;
		tables_read_app_record(&n->sets, v.app, &owner, nullptr);
		snprintf(out, PORT_OWNER_SIZE, "port %u/%s belongs to %s%s on %s", port,
			 k->proto == IPPROTO_TCP ? "tcp" : "udp",
			 !*v.app		     ? "a pinned claim"
			 : owner.flags & APP_SERVICE ? "service "
						     : "application ",
			 v.app, member_node_name(n->member, v.node));
		return true;
	}
	return false;
}

void claims_report_refusal(struct port_claims_subsystem *c, const char *app, uint32_t pid, const char *comm,
			   uint8_t proto, uint16_t port)
{
	static uint32_t told_pid; /* a program that keeps trying gets one warning */
	char owner[PORT_OWNER_SIZE] = "another node has the port", text[PORT_OWNER_SIZE + 32];
	bool known =
		describe_owner(c->netd, app, member_own_node_number(c->netd->member), proto, port, owner);

	if (!known &&
	    claims_port_is_used_by_lessee(c, &(struct port_claim_key){.proto = proto, .port = port})) {
		snprintf(owner, sizeof(owner), "port %u belongs to an outgoing connection on %s", port,
			 member_node_name(c->netd->member,
					  ephemeral_ports_find_lease_holder(c->netd->datapath, port)));
		known = true;
	}
	log_notice("%s (PID %u, %.16s) requested %s port %u: address in use; %s", app, pid, comm,
		   proto == IPPROTO_TCP ? "TCP" : "UDP", port, owner);
	if (!known || pid == told_pid)
		return;
	told_pid = pid;
	snprintf(text, sizeof(text), "warning: address in use: %s", owner);
	c->events->say(c->netd, app, text);
}

/* The highest number is taken, because small ones are often parts of a time or an address. */
bool claims_find_mentioned_owner(struct netd *n, const char *app, uint32_t node, const char *text,
				 char out[PORT_OWNER_SIZE])
{
	unsigned long found = 0;

	for (char *end; (text = strpbrk(text, "0123456789")); text = end) {
		const unsigned long port = strtoul(text, &end, 10);

		if (port > found && port <= UINT16_MAX &&
		    describe_owner(n, app, node, 0, (uint16_t)port, out))
			found = port;
	}
	return found;
}
