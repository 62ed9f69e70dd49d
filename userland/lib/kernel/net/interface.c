// SPDX-License-Identifier: GPL-2.0
/* Matches network interfaces across nodes; see interface.h. */
#include "userland/lib/kernel/net/interface.h"
#include "userland/lib/util/json/json_fields.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

/*
 * Formats the subnet of an address. Returns false if the address has no subnet that identifies the
 * interface.
 */
static bool network_of(const struct ifaddrs *a, char *out, size_t size)
{
	struct in6_addr net = {0}, mask;
	char text[INET6_ADDRSTRLEN];
	int family = a->ifa_addr && a->ifa_netmask ? a->ifa_addr->sa_family : 0;

	if (family == AF_INET) {
		net.s6_addr32[0] = ((struct sockaddr_in *)a->ifa_addr)->sin_addr.s_addr;
		mask.s6_addr32[0] = ((struct sockaddr_in *)a->ifa_netmask)->sin_addr.s_addr;
	} else if (family == AF_INET6) {
		net = ((struct sockaddr_in6 *)a->ifa_addr)->sin6_addr;
		mask = ((struct sockaddr_in6 *)a->ifa_netmask)->sin6_addr;
	}
	/* Skip link-local and host addresses; an IPv6 VIP is a host address. */
	if ((family != AF_INET && family != AF_INET6) ||
	    (family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&net)) ||
	    mask.s6_addr32[family == AF_INET ? 0 : 3] == ~0U)
		return false;
	for (int i = 0; i < (family == AF_INET ? 1 : 4); i++)
		net.s6_addr32[i] &= mask.s6_addr32[i];
	snprintf(out, size, "%s", inet_ntop(family, &net, text, sizeof(text)));
	return true;
}

json_t *interface_json(unsigned int index)
{
	char name[IF_NAMESIZE] = "", net[INET6_ADDRSTRLEN];
	json_t *networks = json_array();
	struct ifaddrs *all = nullptr;

	if_indextoname(index, name);
	if (getifaddrs(&all) == 0)
		for (struct ifaddrs *a = all; a; a = a->ifa_next)
			if (strcmp(a->ifa_name, name) == 0 && network_of(a, net, sizeof(net)))
				json_array_append_new(networks, json_string(net));
	freeifaddrs(all);
	return json_pack("{ss so}", "name", name, "networks", networks);
}

static bool is_in(json_t *networks, const char *net)
{
	json_t *one;
	size_t i;

	json_array_foreach(networks, i, one) if (strcmp(json_string_value(one) ?: "", net) == 0) return true;
	return false;
}

unsigned int interface_find(json_t *o)
{
	json_t *networks = json_object_get(o, "networks");
	struct ifaddrs *all = nullptr;
	char net[INET6_ADDRSTRLEN];
	unsigned int found = 0;

	if (getifaddrs(&all) == 0)
		for (struct ifaddrs *a = all; a && !found; a = a->ifa_next)
			if (network_of(a, net, sizeof(net)) && is_in(networks, net))
				found = if_nametoindex(a->ifa_name);
	freeifaddrs(all);
	return found ?: if_nametoindex(field_text(o, "name"));
}
