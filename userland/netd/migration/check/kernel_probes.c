// SPDX-License-Identifier: GPL-2.0
#include "kernel_probes.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "requirements.h"
#include "userland/lib/kernel/limit_ceiling.h"
#include "userland/lib/kernel/net/node_address.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

static void probe_socket(json_t *refusals, const char *call, json_t *need)
{
	int family, type, protocol;
	_close_ int fd = -1;

	if (json_unpack(json_object_get(need, "arguments"), "[iii]", &family, &type, &protocol) < 0)
		return;
	fd = socket(family, type | SOCK_CLOEXEC, protocol);
	if (fd >= 0)
		return;
	if (errno == EACCES && type == SOCK_DGRAM && (protocol == IPPROTO_ICMP || protocol == IPPROTO_ICMPV6))
		move_check_add(
			refusals, KIND_TARGET_LIMIT, "net.ipv4.ping_group_range",
			"make the range begin at 0 there, as in `sysctl net.ipv4.ping_group_range='0 0'`",
			"the application has a ping socket, which root may not create on the target node");
	else if (errno == EAFNOSUPPORT || errno == EPROTONOSUPPORT || errno == ESOCKTNOSUPPORT)
		move_check_add(
			refusals, KIND_TARGET_KERNEL, call,
			"enable the protocol on the target node, or load its module there",
			family == AF_INET6 && errno == EAFNOSUPPORT
				? "the application has an IPv6 socket, but the target node has no IPv6"
				: "the target's kernel lacks a kind of socket that the application has");
}

static void probe_route(json_t *refusals, const char *peer, json_t *need)
{
	struct in6_addr from, to;

	if (node_address_parse(field_text(need, "from"), &from) && node_address_parse(peer, &to) &&
	    node_lacks_route(&from, &to))
		move_check_add(
			refusals, KIND_TARGET_NETWORK, peer,
			"add a route on the target node, or close the connection",
			"a socket is connected to this address, to which the target node has no route");
}

static void probe_interface(json_t *refusals, const char *name, json_t *need)
{
	if (if_nametoindex(name) != field_int(need, "index"))
		move_check_add(
			refusals, KIND_TARGET_NETWORK, name,
			"make the program close the socket, or choose a node where `ip link` shows the "
			"same number",
			"a packet socket is bound to this interface, which is missing or has another "
			"index on the target node");
}

/*
 * Linux derives the default limits on a user's processes and signals from the memory: half of kernel.threads-max, which is
 * usually one for each 256 KiB. Such a limit is the node's capacity, as its memory is, and matters only if the present use
 * exceeds it. The second term covers a raised sysctl.
 */
static bool is_sufficient_capacity(json_t *need, rlim_t most)
{
	const json_int_t resource = field_int(need, "resource");
	const int64_t of_threads = value_read("", 0, "/proc/sys/kernel/threads-max") / 2;
	const int64_t of_memory = value_read("MemTotal:", 0, "/proc/meminfo") / 512;

	return (resource == RLIMIT_NPROC || resource == RLIMIT_SIGPENDING) &&
	       most >= (rlim_t)MIN(of_threads, of_memory) && most > (rlim_t)field_int(need, "used");
}

static void probe_limit(json_t *refusals, const char *name, json_t *need)
{
	const rlim_t most = limit_ceiling((int)field_int(need, "resource"));
	char reason[128];

	snprintf(reason, sizeof(reason),
		 "the program's hard limit would fall, because the target node grants at most %llu",
		 (unsigned long long)most);
	if ((rlim_t)field_int(need, "hard") > most && !is_sufficient_capacity(need, most))
		move_check_add(refusals, KIND_PROCESS_ATTRIBUTE, name,
			       "give netd there CAP_SYS_RESOURCE or a higher limit; nofile also depends on "
			       "the sysctl fs.nr_open",
			       reason);
}

static void probe_name(json_t *refusals, const char *shown, json_t *need)
{
	const char *hex = field_text(need, "hex");
	char path[PATH_MAX] = "";

	for (size_t n = 0; n < sizeof(path) - 1 && hex[0] && hex[1]; hex += 2)
		sscanf(hex, "%2hhx", (unsigned char *)&path[n++]);
	if (access(path, F_OK) < 0 && errno == ENOENT)
		move_check_add(refusals, KIND_TARGET_FILE, shown,
			       "copy it to the target node, or pass its directory to ssi-run --data",
			       "a file that the application uses is missing on the target node");
}

/* A trial bind() could make that of another program fail. */
static void probe_netlink_port(json_t *refusals, const char *name, json_t *need)
{
	_procfs_ struct procfs sockets = procfs_open(getpid(), "net/netlink");
	unsigned int protocol, port;

	while (procfs_next_line(&sockets))
		if (sscanf(sockets.line, "%*s %u %u", &protocol, &port) == 2 &&
		    protocol == field_int(need, "protocol") && port == field_int(need, "port"))
			move_check_add(
				refusals, KIND_PORT_TAKEN, name,
				"choose another node, or stop that program; `ss -f netlink -p` names it",
				"another program has this port on the target node");
}

static void probe_service(json_t *refusals, const char *path)
{
	_close_ int root = open("/", O_PATH | O_CLOEXEC);

	if (*path == '/' && !unix_name_taken(root, path + 1))
		move_check_add(
			refusals, KIND_TARGET_NETWORK, path, "start the same service on the target node",
			"the application sends datagrams to this socket, but nothing receives them on the "
			"target node");
}

void move_check_requirement_by_probing(json_t *refusals, const char *text, json_t *need, bool connections)
{
	const char *kind = field_text(need, "kind");

	if (strcmp(kind, "socket") == 0)
		probe_socket(refusals, text, need);
	else if (strcmp(kind, "route") == 0 && connections)
		probe_route(refusals, text, need);
	else if (strcmp(kind, "service") == 0 && connections)
		probe_service(refusals, text);
	else if (strcmp(kind, "netlink") == 0)
		probe_netlink_port(refusals, text, need);
	else if (strcmp(kind, "interface") == 0)
		probe_interface(refusals, text, need);
	else if (strcmp(kind, "limit") == 0)
		probe_limit(refusals, text, need);
	else if (strcmp(kind, "name") == 0)
		probe_name(refusals, text, need);
}
