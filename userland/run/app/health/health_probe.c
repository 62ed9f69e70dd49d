// SPDX-License-Identifier: GPL-2.0
/*
 * Health probes. A tcp probe passes if the application accepts a connection, an http or https probe if it
 * also responds with a status from 200 to 399, and a command probe if the command exits with 0.
 */
#include "userland/run/app/health/health_probe.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/app/health/health_http.h"
#include "userland/run/app/lifecycle/command.h"
#include "userland/run/app/options/settings.h"

#define LISTENS 0x0a /* TCP_LISTEN as shown in /proc/net/tcp */

struct place {
	struct sockaddr_storage addr;
	socklen_t len;
	const char *table; /* /proc/net file that lists the listener */
	bool local;	   /* loopback address, reachable without a lease */
	bool direct;	   /* connect through the loopback interface, whatever the address */
};

/* ---- Finding the listener ---- */

static void set_place(struct place *p, const uint32_t *words, int n, int port)
{
	struct sockaddr_in6 *v6 = (void *)&p->addr;
	struct sockaddr_in *v4 = (void *)&p->addr;

	if (n == 4 && !words[0] && !words[1] && words[2] == htonl(0xffff)) { /* IPv4-mapped, as Java binds */
		words += 3;
		n = 1;
	}
	*p = (struct place){.len = n == 1 ? sizeof(*v4) : sizeof(*v6)};
	if (n == 1) {
		*v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
		v4->sin_addr.s_addr = words[0] ?: htonl(INADDR_LOOPBACK);
		p->local = ntohl(v4->sin_addr.s_addr) >> 24 == 127;
		return;
	}
	*v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons((uint16_t)port)};
	memcpy(&v6->sin6_addr, words, sizeof(v6->sin6_addr));
	if (IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr))
		v6->sin6_addr = in6addr_loopback;
	p->local = IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr);
}

/*
 * Finds the first listener on `port` in the /proc/net file `table`. `words` is the address length in 32-bit
 * words.
 */
static bool find_listener(const char *table, int words, int port, struct place *out)
{
	FILE *f = fopen(table, "re");
	char line[512], addr[40];
	unsigned int at, state;
	uint32_t word[4];
	bool found = false;

	while (f && !found && fgets(line, sizeof(line), f)) {
		if (sscanf(line, " %*d: %39[0-9A-F]:%x %*[0-9A-F]:%*x %x", addr, &at, &state) != 3 ||
		    state != LISTENS || at != (unsigned int)port || strlen(addr) != (size_t)words * 8)
			continue;
		for (int i = 0; i < words; i++)
			sscanf(addr + 8 * i, "%8x", &word[i]);
		set_place(out, word, words, port);
		out->table = table;
		found = true;
	}
	if (f)
		fclose(f);
	return found;
}

/* A unit's address filter drops a SYN silently, but rejects a datagram with EPERM. */
static bool is_filtered(struct place p)
{
	_close_ int fd = socket(p.addr.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	((struct sockaddr_in *)&p.addr)->sin_port =
		htons(IPPORT_DISCARD); /* the offset is the same for IPv6 */
	return sendto(fd, "", 0, 0, (const struct sockaddr *)&p.addr, p.len) < 0 && errno == EPERM;
}

/* Replaces a loopback address that the filter excludes with one of the node. Returns false if the filter admits none. */
static bool avoid_filter(struct place *p, int port)
{
	struct place other = *p;
	struct ifaddrs *all = nullptr;

	if (p->local)
		getifaddrs(&all);
	for (const struct ifaddrs *a = all; a && is_filtered(other); a = a->ifa_next)
		if (a->ifa_addr && a->ifa_addr->sa_family == AF_INET)
			set_place(&other, &((struct sockaddr_in *)(void *)a->ifa_addr)->sin_addr.s_addr, 1,
				  port);
	freeifaddrs(all);
	p->addr = other.addr;
	p->len = other.len;
	return !is_filtered(*p);
}

/* ---- TCP and HTTP probes ---- */

/* Without a lease this node cannot send from a VIP, so a failed connection is not the application's fault. */
static bool node_has_lease(void)
{
	json_t *answer = nullptr, *status;
	bool may;

	if (netdclient_call("status", nullptr, nullptr, nullptr, &answer) < 0)
		return false;
	status = json_array_get(json_object_get(answer, "result"), 0);
	may = field_int(status, "lease_left_ms") > 0;
	json_decref(answer);
	return may;
}

static int unhealthy(const char *what, int port, const char *why)
{
	fprintf(stderr, "%s port %d: %s\n", what, port, why);
	return 1;
}

/*
 * A connection to a VIP would be load-balanced, and the probe would check some other backend. For a socket
 * that is bound to the loopback interface, IPv4 ignores the VIP's route and delivers locally. IPv6 has no
 * equivalent.
 */
static int bypass_load_balancing(int fd)
{
	const struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};

	return setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, "lo", sizeof("lo"))
		       ?: bind(fd, (const struct sockaddr *)&own, sizeof(own));
}

/*
 * Connects with a zero linger time. A probe that is killed for a migration must not leave a half-closed
 * connection, which would block the migration.
 */
static int connect_no_linger(const struct place *p)
{
	const struct linger none = {.l_onoff = 1};
	int fd = socket(p->addr.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -errno;
	setsockopt(fd, SOL_SOCKET, SO_LINGER, &none, sizeof(none));
	if ((!p->direct || bypass_load_balancing(fd) == 0) &&
	    connect(fd, (const struct sockaddr *)&p->addr, p->len) == 0)
		return fd;
	close(fd);
	return -errno;
}

/* A listener on :: is also reachable at 127.0.0.1, which is the only way if IPv6 is disabled. */
static int connect_with_fallback(struct place *p)
{
	struct sockaddr_in6 *v6 = (void *)&p->addr;
	int fd = connect_no_linger(p), mapped;

	if (fd >= 0 || p->addr.ss_family != AF_INET6 || !IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr))
		return fd;
	v6->sin6_addr = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff, [12] = 127, [15] = 1}};
	mapped = connect_no_linger(p);
	return mapped >= 0 ? mapped : fd;
}

/* Returns true if our connection is still in the accept queue. Such sockets have no inode, like closed ones. */
static bool in_accept_queue(const struct place *p, int port, int own_port)
{
	FILE *f = fopen(p->table, "re");
	unsigned int at, from, state;
	unsigned long inode;
	char line[512];
	bool found = false;

	while (f && !found && fgets(line, sizeof(line), f))
		found = sscanf(line, " %*d: %*[0-9A-F]:%x %*[0-9A-F]:%x %x %*s %*s %*s %*d %*d %lu", &at,
			       &from, &state, &inode) == 4 &&
			at == (unsigned int)port && from == (unsigned int)own_port && !inode &&
			(state == TCP_ESTABLISHED || state == TCP_SYN_RECV);
	if (f)
		fclose(f);
	return found;
}

/*
 * Waits for accept(), because the kernel completes handshakes even for a hung program. The supervisor kills
 * the probe on timeout.
 */
static void await_accept(int fd, const struct place *p, int port)
{
	struct sockaddr_in6 own = {0}; /* the port has the same offset for IPv4 */
	socklen_t len = sizeof(own);

	if (getsockname(fd, (struct sockaddr *)&own, &len) < 0)
		return;
	for (useconds_t us = 1000; in_accept_queue(p, port, ntohs(own.sin6_port));
	     us = us < 100000 ? 2 * us : us)
		usleep(us);
}

static int probe_port(const struct run_opts *o, enum health_kind kind, int port, const char *path)
{
	const char *name = kind == HEALTH_TCP ? "tcp" : kind == HEALTH_HTTP ? "http" : "https", *why;
	int64_t deadline_ms = monotonic_ms() + o->health.timeout_ms;
	_close_ int fd = -1;
	struct place p;

	if (!find_listener("/proc/net/tcp", 1, port, &p) && !find_listener("/proc/net/tcp6", 4, port, &p))
		return unhealthy(name, port, "no process is listening");
	if (json_object_get(json_object_get(o->settings, SETTING_FILTERS), "IPAddressDeny") &&
	    !avoid_filter(&p, port))
		return unhealthy(
			name, port,
			"IPAddressDeny= excludes this node; add IPAddressAllow=localhost to the unit");
	p.direct = o->share && !p.local && p.addr.ss_family == AF_INET;
	fd = connect_with_fallback(&p);
	if (fd < 0)
		return !p.local && !node_has_lease() ? HEALTH_UNKNOWN : unhealthy(name, port, strerror(-fd));
	if (kind == HEALTH_TCP) {
		await_accept(fd, &p, port);
		return 0;
	}
	signal(SIGPIPE, SIG_IGN);
	why = health_http(&(struct health_http){fd, kind == HEALTH_HTTPS, port, path, deadline_ms});
	return why ? unhealthy(name, port, why) : 0;
}

/* ---- Command probes ---- */

/* An image need not have a shell, so its check may also be a JSON array of words, as with podman. */
static int probe_command(const struct run_opts *o)
{
	json_t *words = o->image ? json_loads(o->health.what, 0, nullptr) : nullptr;
	size_t n = json_array_size(words);
	char **argv = n ? must(calloc(n + 1, sizeof(*argv)))
			: (char *[]){"/bin/sh", "-c", o->health.what, nullptr};

	for (size_t i = 0; i < n; i++)
		argv[i] = (char *)(json_string_value(json_array_get(words, i)) ?: "");
	return command_run(o, argv);
}

int health_probe(const struct run_opts *o)
{
	const char *path, *why;
	int port;
	enum health_kind kind = health_kind(o->health.what, &port, &path, &why);

	signal(SIGTERM, SIG_DFL);
	return kind == HEALTH_COMMAND ? probe_command(o) : probe_port(o, kind, port, path);
}
