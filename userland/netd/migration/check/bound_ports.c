// SPDX-License-Identifier: GPL-2.0
#include "bound_ports.h"

#include <limits.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "requirements.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/system/net/sockdiag.h"

struct search {
	json_t *refusals, *files;
	/* ssi-streams shares netd's cgroup, and gives its reservations up. An earlier copy may still be exiting. */
	uint64_t netd, app;
};

static uint64_t cgroup_id(const char *path)
{
	struct stat st;

	return stat(path, &st) < 0 ? 0 : st.st_ino;
}

static uint64_t own_cgroup(void)
{
	_procfs_ struct procfs file = procfs_open(getpid(), "cgroup");
	char path[PATH_MAX] = "";

	while (procfs_next_line(&file))
		if (!strncmp(file.line, "0::", 3))
			snprintf(path, sizeof(path), "%s%s", cgroup_root() ?: "", file.line + 3);
	return cgroup_id(path);
}

static bool covers(const struct ipaddr *bound, bool only6, const struct ipaddr *other)
{
	return ipaddr_equal(bound, other) || (ipaddr_any(bound) && (bound->family == other->family ||
								    (bound->family == DIP_INET6 && !only6)));
}

/* CRIU binds with SO_REUSEADDR and SO_REUSEPORT, which can succeed beside a socket that has them too. */
static bool can_share(const struct ipaddr *address, const struct sockdiag_sock *other, bool only6)
{
	const int type = other->proto == IPPROTO_TCP ? SOCK_STREAM : SOCK_DGRAM;
	_close_ int fd = socket(ipaddr_af(address), type | SOCK_CLOEXEC, 0);
	struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = htons(other->port)};
	struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = htons(other->port)};

	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int));
	setsockopt(fd, SOL_IP, IP_FREEBIND, &(int){1}, sizeof(int));
	if (address->family != DIP_INET6) {
		memcpy(&four.sin_addr, address->addr, sizeof(four.sin_addr));
		return bind(fd, (struct sockaddr *)&four, sizeof(four)) == 0;
	}
	setsockopt(fd, SOL_IPV6, IPV6_V6ONLY, &(int){only6}, sizeof(int));
	memcpy(&six.sin6_addr, address->addr, sizeof(six.sin6_addr));
	return bind(fd, (struct sockaddr *)&six, sizeof(six)) == 0;
}

static bool conflicts(json_t *needs, bool may_share, const struct sockdiag_sock *s)
{
	struct ipaddr wanted;
	json_t *need;
	size_t i;

	json_array_foreach(needs, i, need)
	{
		const bool only6 = field_true(need, "only6");

		if (ipaddr_parse(field_text(need, "address"), &wanted) &&
		    (covers(&wanted, only6, &s->addr) || covers(&s->addr, s->only6, &wanted)) &&
		    !(may_share && can_share(&wanted, s, only6)))
			return true;
	}
	return false;
}

static void check_socket(void *arg, const struct sockdiag_sock *s)
{
	const char *protocol = s->proto == IPPROTO_TCP ? "tcp" : "udp";
	char key[32], remedy[128], owner[APP_NAME_MAX] = "", reason[128];
	struct search *search = arg;
	json_t *port;

	if (s->cgroup == search->netd || s->cgroup == search->app)
		return;
	snprintf(key, sizeof(key), "&%u/%s", s->port, protocol);
	port = json_object_get(search->files, key);
	if (!conflicts(json_object_get(port, "bound"), s->proto == IPPROTO_TCP, s) &&
	    !conflicts(json_object_get(port, "reused"), true, s))
		return;
	if (claims_find_app_of_cgroup(s->cgroup, owner))
		snprintf(remedy, sizeof(remedy), "choose another node, or stop or migrate %s", owner);
	else
		snprintf(remedy, sizeof(remedy),
			 "stop that program; `ss -%cap sport = :%u` on the target node names it", *protocol,
			 s->port);
	snprintf(reason, sizeof(reason), "another program has this port on the target node%s%s",
		 *owner ? ": " : "", owner);
	move_check_add(search->refusals, KIND_PORT_TAKEN, key + 1, remedy, reason);
	json_object_del(search->files, key);
}

void move_check_port_conflicts(json_t *refusals, json_t *files, const char *app)
{
	struct search search = {refusals, files, own_cgroup(), 0};
	struct sockdiag *diag;
	char path[PATH_MAX];

	if (sockdiag_open(&diag) < 0)
		return;
	app_cgroup_path(app, path);
	search.app = cgroup_id(path);
	sockdiag_dump(diag, IPPROTO_TCP, SOCKDIAG_LISTEN, check_socket, &search);
	sockdiag_dump(diag, IPPROTO_UDP, SOCKDIAG_UDP, check_socket, &search);
	sockdiag_close(diag);
}
