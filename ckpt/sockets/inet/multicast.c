// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates multicast group memberships and outgoing interfaces, which CRIU does not handle. The kernel cannot list the groups of
 * one socket, but a node has few groups, so each socket is queried for each group. On the target, UDP
 * sockets rejoin before the processes resume. They use the interface on the same network (as with the VIP's
 * interface), or else the one with the same name.
 */
#include "ckpt/sockets/inet/multicast.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "ckpt/sockets/socket_checks.h"
#include "ckpt/sockets/sockopt.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/net/interface.h"
#include "userland/lib/util/json/json_fields.h"

#define GROUPS_FILE "groups"
#define GROUPS_MAX  256
#define SOURCES_MAX 64 /* the kernel's default limit is 10 for IPv4 and 64 for IPv6 */

/* ---- groups of this node ---- */

static struct group {
	uint32_t ifindex;
	struct sockaddr_storage addr;
} groups[GROUPS_MAX];
static size_t n_groups;

/* The all-hosts and IPv6 solicited-node groups are joined by the interface itself. */
static bool is_interface_group(int family, const uint8_t *a)
{
	static const uint8_t all[] = {224, 0, 0, 1}, solicited[13] = {0xff, 2, [11] = 1, 0xff};

	if (family == AF_INET)
		return memcmp(a, all, sizeof(all)) == 0;
	return memcmp(a, solicited, sizeof(solicited)) == 0 ||
	       (a[0] == 0xff && a[1] <= 2 && a[15] == 1 && !memcmp(a + 2, (uint8_t[13]){0}, 13));
}

static void add_group(uint32_t ifindex, int family, const uint8_t *addr)
{
	struct group *g = &groups[n_groups];

	if (n_groups == GROUPS_MAX || is_interface_group(family, addr))
		return;
	n_groups++;
	*g = (struct group){.ifindex = ifindex, .addr.ss_family = (sa_family_t)family};
	if (family == AF_INET)
		memcpy(&((struct sockaddr_in *)&g->addr)->sin_addr, addr, 4);
	else
		memcpy(&((struct sockaddr_in6 *)&g->addr)->sin6_addr, addr, 16);
}

static void read_groups(const char *path, int family)
{
	FILE *f = fopen(path, "re");
	char line[256], hex[64];
	unsigned int ifindex = 0, group;
	uint8_t addr[16];

	while (f && fgets(line, sizeof(line), f)) {
		if (family == AF_INET) {
			if (line[0] != '\t')
				sscanf(line, "%u", &ifindex);
			else if (sscanf(line, " %8X", &group) == 1)
				add_group(ifindex, family, (const uint8_t *)&group);
		} else if (sscanf(line, "%u %*s %32[0-9a-f]", &ifindex, hex) == 2 && strlen(hex) == 32) {
			for (int i = 0; i < 16; i++)
				sscanf(hex + 2 * i, "%2hhx", &addr[i]);
			add_group(ifindex, family, addr);
		}
	}
	if (f)
		fclose(f);
}

void multicast_groups_read_host_memberships(void)
{
	n_groups = 0;
	read_groups("/proc/self/net/igmp", AF_INET);
	read_groups("/proc/self/net/igmp6", AF_INET6);
}

/* ---- groups of a socket ---- */

struct filter {
	struct group_filter head;
	struct sockaddr_storage more[SOURCES_MAX];
};

static int level_of(const struct sockaddr_storage *addr)
{
	return addr->ss_family == AF_INET ? IPPROTO_IP : IPPROTO_IPV6;
}

static bool is_member(int fd, const struct group *g, struct filter *f)
{
	socklen_t len = GROUP_FILTER_SIZE(SOURCES_MAX);

	*f = (struct filter){
		.head = {.gf_interface = g->ifindex, .gf_group = g->addr, .gf_numsrc = SOURCES_MAX}};
	return getsockopt(fd, level_of(&g->addr), MCAST_MSFILTER, f, &len) == 0;
}

void migration_check_raw_socket_multicast(struct migration_check *c, const struct ckpt_process_fd *f, int fd)
{
	struct filter filter;
	int protocol = 0;
	socklen_t len = sizeof(protocol);

	getsockopt(fd, SOL_SOCKET, SO_PROTOCOL, &protocol, &len);
	for (size_t i = 0; protocol != IPPROTO_UDP && i < n_groups; i++) {
		if (!is_member(fd, &groups[i], &filter))
			continue;
		migration_check_add_fd(c, KIND_SOCKET_STATE, f,
				       "the multicast group membership of a raw socket cannot be migrated",
				       "make the program leave the group, or run it without multicast");
		return;
	}
}

/* ---- outgoing interfaces of a socket ---- */

/* The images contain positions in this table. */
static const struct outgoing {
	int level, name;
	bool is_big_endian;
} outgoing[] = {{IPPROTO_IP, IP_MULTICAST_IF},
		{IPPROTO_IP, IP_UNICAST_IF, true},
		{IPPROTO_IPV6, IPV6_MULTICAST_IF},
		{IPPROTO_IPV6, IPV6_UNICAST_IF, true}};

/* Returns 0 if the option selects no interface. */
static uint32_t outgoing_index(const struct open_socket *is, int fd, const struct outgoing *o)
{
	const int value = is->flags & OPEN_SOCKET_INTERFACE ? sockopt_get(fd, o->level, o->name) : -1;

	if (o == outgoing)
		return is->flags & OPEN_SOCKET_INTERFACE ? is->multicast_index : 0;
	return value == -1 ? 0 : o->is_big_endian ? ntohl((uint32_t)value) : (uint32_t)value;
}

/* IP_MULTICAST_IF can also name the source address. That is kept if this node has it, as it has the VIP. */
static int set_outgoing(int fd, json_t *saved_option)
{
	const size_t position = (size_t)field_int(saved_option, "outgoing");
	const uint32_t index = interface_find(json_object_get(saved_option, "on"));
	struct ip_mreqn request = {.imr_address.s_addr = (in_addr_t)field_int(saved_option, "address")};
	const struct outgoing *o;

	if (!index || position >= ARRAY_SIZE(outgoing))
		return -ENODEV;
	o = &outgoing[position];
	if (o != outgoing)
		return sockopt_set(fd, o->level, o->name, (int)(o->is_big_endian ? htonl(index) : index))
			       ? 0
			       : -errno;
	if (setsockopt(fd, o->level, o->name, &request, sizeof(request)) < 0)
		request.imr_address.s_addr = INADDR_ANY;
	request.imr_ifindex = (int)index;
	return setsockopt(fd, o->level, o->name, &request, sizeof(request)) < 0 ? -errno : 0;
}

static void require_interface(json_t *files, uint32_t index)
{
	char key[IF_NAMESIZE + 1] = "%";

	if (index && if_indextoname(index, key + 1))
		json_object_set_new(files, key, interface_json(index));
}

static void copy_description(void *to, const struct open_socket *is)
{
	*(struct open_socket *)to = *is;
}

void multicast_add_interfaces_to_requirements(json_t *files, int fd)
{
	struct open_socket is = {0};
	struct filter filter;

	if (sockopt_get(fd, SOL_SOCKET, SO_TYPE) != SOCK_STREAM &&
	    sockopt_get(fd, SOL_SOCKET, SO_DOMAIN) != AF_UNIX)
		open_sockets_own_file(fd, copy_description, &is);
	for (size_t i = 0; i < n_groups; i++)
		if (is_member(fd, &groups[i], &filter))
			require_interface(files, groups[i].ifindex);
	for (size_t i = 0; i < ARRAY_SIZE(outgoing); i++)
		require_interface(files, outgoing_index(&is, fd, &outgoing[i]));
}

/* ---- dump --------------------------------------------------------------------------------------- */

static json_t *saved;

static json_t *text_of(const struct sockaddr_storage *addr)
{
	char text[INET6_ADDRSTRLEN] = "";

	inet_ntop(addr->ss_family,
		  addr->ss_family == AF_INET ? (const void *)&((const struct sockaddr_in *)addr)->sin_addr
					     : (const void *)&((const struct sockaddr_in6 *)addr)->sin6_addr,
		  text, sizeof(text));
	return json_string(text);
}

void multicast_groups_record_socket_memberships(const struct ckpt_process_fd *f, int fd)
{
	struct filter filter;

	if (!saved) {
		multicast_groups_read_host_memberships();
		saved = json_array();
	}
	for (size_t i = 0; i < ARRAY_SIZE(outgoing); i++) {
		const uint32_t index = outgoing_index(&f->socket, fd, &outgoing[i]);

		if (index)
			json_array_append_new(saved, json_pack("{si si si si so}", "pid",
							       process_pid_in_own_namespace(f->pid), "fd",
							       f->fd, "outgoing", (int)i, "address",
							       sockopt_get(fd, IPPROTO_IP, IP_MULTICAST_IF),
							       "on", interface_json(index)));
	}
	for (size_t i = 0; i < n_groups; i++) {
		json_t *sources = json_array();

		if (!is_member(fd, &groups[i], &filter)) {
			json_decref(sources);
			continue;
		}
		for (uint32_t k = 0; k < filter.head.gf_numsrc && k < SOURCES_MAX; k++)
			json_array_append_new(sources, text_of(&filter.head.gf_slist[k]));
		json_array_append_new(
			saved, json_pack("{si si so so sb so}", "pid", process_pid_in_own_namespace(f->pid),
					 "fd", f->fd, "group", text_of(&groups[i].addr), "on",
					 interface_json(groups[i].ifindex), "only",
					 filter.head.gf_fmode == MCAST_INCLUDE, "sources", sources));
	}
}

int multicast_groups_save(const char *dir)
{
	char path[PATH_MAX];
	int err = 0;

	snprintf(path, sizeof(path), "%s/" GROUPS_FILE, dir);
	if (json_array_size(saved))
		err = json_dump_file(saved, path, JSON_COMPACT) < 0 ? -EIO : 0;
	json_decref(saved);
	saved = nullptr;
	return err;
}

/* ---- restore ------------------------------------------------------------------------------------ */

static bool address_of(json_t *text, struct sockaddr_storage *addr)
{
	const char *s = json_string_value(text) ?: "";

	*addr = (struct sockaddr_storage){.ss_family = strchr(s, ':') ? AF_INET6 : AF_INET};
	return inet_pton(addr->ss_family, s,
			 addr->ss_family == AF_INET ? (void *)&((struct sockaddr_in *)addr)->sin_addr
						    : (void *)&((struct sockaddr_in6 *)addr)->sin6_addr) == 1;
}

/* A socket that several processes share is joined repeatedly, which causes the two ignored errors. */
static int join(int fd, json_t *g)
{
	struct group_source_req source = {.gsr_interface = interface_find(json_object_get(g, "on"))};
	struct group_req all = {.gr_interface = source.gsr_interface};
	bool only = field_true(g, "only");
	json_t *text;
	int err = 0;
	size_t i;

	if (!address_of(json_object_get(g, "group"), &all.gr_group))
		return -EPROTO;
	source.gsr_group = all.gr_group;
	if (!only && setsockopt(fd, level_of(&all.gr_group), MCAST_JOIN_GROUP, &all, sizeof(all)) < 0 &&
	    errno != EADDRINUSE)
		err = -errno;
	json_array_foreach(json_object_get(g, "sources"), i, text)
	{
		if (address_of(text, &source.gsr_source) &&
		    setsockopt(fd, level_of(&all.gr_group),
			       only ? MCAST_JOIN_SOURCE_GROUP : MCAST_BLOCK_SOURCE, &source,
			       sizeof(source)) < 0 &&
		    errno != EADDRNOTAVAIL)
			err = err ?: -errno;
	}
	return err;
}

static pid_t to_host_pid(const pid_t *pids, json_int_t inner)
{
	while (pids && *pids && process_pid_in_own_namespace(*pids) != inner)
		pids++;
	return pids ? *pids : 0;
}

int multicast_groups_rejoin(const pid_t *pids, const char *dir)
{
	json_t *all, *g;
	char path[PATH_MAX];
	int err = 0;
	size_t i;

	snprintf(path, sizeof(path), "%s/" GROUPS_FILE, dir);
	all = json_load_file(path, 0, nullptr);
	json_array_foreach(all, i, g)
	{
		struct ckpt_process_fd f = {.pid = to_host_pid(pids, field_int(g, "pid")),
					    .fd = (int)field_int(g, "fd")};
		_close_ int fd = f.pid ? fds_dup_from_process(&f) : -1;
		int failed = fd < 0 ? 0 : json_object_get(g, "outgoing") ? set_outgoing(fd, g) : join(fd, g);

		err = err ?: failed;
	}
	json_decref(all);
	return err;
}
