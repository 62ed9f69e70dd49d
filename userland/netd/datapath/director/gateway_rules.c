// SPDX-License-Identifier: GPL-2.0
#include "gateway_rules.h"

#include "userland/netd/system/vip/gateway_probe.h"

/* Controls reach the node's firewall, which may log them, so they are sent only after a loss. */
unsigned int gateway_probes_due(const struct gateway_record *r)
{
	if (r->arrived & PROBE_ROUTED)
		return PROBE_ROUTED;
	return PROBE_ROUTED | PROBE_ROUTED_CONTROL | PROBE_ECHO |
	       (r->arrived & PROBE_ECHO ? 0 : PROBE_ECHO_CONTROL);
}

bool gateway_record_trial(struct gateway_record *r, unsigned int arrived)
{
	bool lacked_controls = r->arrived & (PROBE_ROUTED | PROBE_ECHO);

	r->arrived = arrived;
	if (arrived & PROBE_ROUTED || (arrived & PROBE_ECHO && !(arrived & PROBE_ROUTED_CONTROL))) {
		r->failures = 0;
		return false;
	}
	r->failures += !!arrived;
	return arrived || lacked_controls;
}
