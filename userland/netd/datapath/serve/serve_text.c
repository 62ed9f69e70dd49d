// SPDX-License-Identifier: GPL-2.0
#include "serve_text.h"

#include <stdio.h>
#include <string.h>

#define SET_BITS 6 /* nodes per character of a set, counted from '0', so that any set fits a value */

#define PEER_REMEDY "check the switches and firewalls between these nodes"

static const struct {
	const char *name, *text, *remedy;
} faults[FAULT_KINDS] = {
	[FAULT_NONE] = {"", "the cause is unknown", "see `journalctl -u netd` on that node"},
	[FAULT_TC_ORDER] = {"tc_order", "another BPF program takes the VIP's packets",
			    "run `systemctl restart netd` on that node to attach the data path first"},
	[FAULT_NOT_STEERED] =
		{"not_steered", "the data path does not see the VIP's packets",
		 "look for other programs with `bpftool net` and `tc filter show` on that node, "
		 "or restart its netd"},
	[FAULT_SWITCH] = {"switch", "the network does not deliver the VIP's packets",
			  "check the switch's flooding and filters; a network that does not flood needs "
			  "`--mode front`"},
	[FAULT_SEGMENT] = {"segment", "no frame arrives on the VIP's interface",
			   "check the cable, the VLAN and the XDP programs of that node's interface"},
	[FAULT_TUNNEL] = {"tunnel", "the VIP's packets do not arrive through the tunnel",
			  "open UDP port 7948 between the nodes, and allow ESP (IP protocol 50)"},
	[FAULT_ROUTING] =
		{"routing", "the kernel's routing rejects the VIP's packets",
		 "check `ip rule` and rp_filter on that node; other rules need a preference above 1"},
	[FAULT_RESOLUTION] =
		{"resolution", "address resolution for the VIP gets no answer",
		 "check arp_ignore (at most 2), arp_filter, and the filters of the nodes and the "
		 "switch"},
	[FAULT_CONFLICT] = {"conflict", "another host uses the VIP",
			    "remove the address from the host with that MAC"},
	[FAULT_LINK] = {"link", "the VIP's interface has no link",
			"check the cable, the switch port and `ip link` on that node"},
	[FAULT_PEER] = {"peer", "the tests with other nodes fail", PEER_REMEDY},
	[FAULT_DIRECTOR] = {"director", "the director's packets do not arrive", PEER_REMEDY},
	[FAULT_HOOKS] = {"hooks", "a takeover hook has failed",
			 "see the hook's output with `journalctl -u netd` on that node"},
	[FAULT_RECOVERING] = {"recovering", "the tests have passed only briefly since a fault",
			      "wait; the delay is 10 s, and up to 4 minutes after repeated faults"},
};

const char *serve_fault_name(enum serve_fault fault)
{
	return faults[fault].name;
}

const char *serve_fault_text(enum serve_fault fault)
{
	return faults[fault].text;
}

enum serve_fault serve_fault_by_name(const char *name)
{
	for (int i = 0; i < FAULT_KINDS; i++)
		if (!strcmp(faults[i].name, name))
			return i;
	return FAULT_NONE;
}

const char *serve_fault_remedy(enum serve_fault fault)
{
	return faults[fault].remedy;
}

/* In an address conflict, a client may have learnt either MAC. */
const char *serve_fault_certainty(enum serve_fault fault)
{
	return fault == FAULT_CONFLICT ? "may not" : "cannot";
}

struct serve_entry serve_entry_parse(const char *text)
{
	unsigned int role, outside, passed;
	struct serve_entry e = {};
	char cause[24];
	int at = 0;

	if (sscanf(text, "%u %23s %u %u %n", &role, cause, &outside, &passed, &at) != 4 ||
	    role >= SERVE_ROLES || outside >= OUTSIDE_KINDS)
		return e;
	e = (struct serve_entry){{role, serve_fault_by_name(cause)}, outside, .passed = passed};
	for (uint32_t n = 0; n < SERVE_NODES && text[at + n / SET_BITS] >= '0'; n++)
		node_set_put(&e.misses, n, (text[at + n / SET_BITS] - '0') >> n % SET_BITS & 1);
	return e;
}

void serve_entry_format(const struct serve_entry *e, char text[SERVE_ENTRY_TEXT])
{
	char set[SERVE_NODES / SET_BITS + 1];
	int len = 1;

	memset(set, '0', sizeof(set));
	for (uint32_t n = 0; n < SERVE_NODES; n++) {
		if (!node_set_has(&e->misses, n))
			continue;
		set[n / SET_BITS] += 1 << n % SET_BITS;
		len = n / SET_BITS + 1;
	}
	snprintf(text, SERVE_ENTRY_TEXT, "%d %s %d %d %.*s", e->state.role,
		 e->state.fault ? serve_fault_name(e->state.fault) : "-", e->outside, e->passed, len, set);
}
