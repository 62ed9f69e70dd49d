// SPDX-License-Identifier: GPL-2.0
/* Creates the IPsec tunnels to other nodes and probes whether they work. */
#include "userland/lib/util/cleanup.h"
#include "userland/streams/loopback/link/tunnel.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <netinet/tcp.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "userland/lib/kernel/net/ipsec.h"
#include "userland/lib/util/log.h"
#include "userland/lib/bpf/network/loopback.h"
#include "userland/streams/link.h"
#include "userland/streams/loopback/link/redirect.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/loopback/tcp/split.h"
#include "userland/streams/loopback/udp/channel_out.h"

#define FIRST_MS   50	 /* initial probe interval while the tunnel is down; it doubles */
#define LAST_MS	   30000 /* maximum probe interval */
#define WORKS_MS   1000	 /* probe interval while the tunnel works */
#define MISSED	   2	 /* consecutive lost probes that mark the tunnel as down */
#define GONE	   12	 /* lost probes (about a minute) before reconnecting the link */
#define LEAST	   576	 /* minimum usable MTU */
#define TAKES_SYNS 1	 /* the ACK number in the answer to a probe; a node that drops SYNs returns 0 */

struct tunnel {
	LIST_ENTRY(tunnel) entry;
	char node[STREAMS_NODE_MAX];
	struct ipsec_tunnel is; /* wiped once the kernel has the keys */
	int stream;		/* the link's socket; not owned */
	int number;		/* -1 if not created yet, 0 if creation failed */
	uint32_t interface, room;
	uint32_t asked, answered; /* number of probes sent, and the last one answered */
	bool works, worked;	  /* works now; has ever worked */
	bool takes_syns;	  /* the other node has said so in its answer to a probe */
	int64_t next_ms;
	int wait_ms;
};

static LIST_HEAD(, tunnel) tunnels = LIST_HEAD_INITIALIZER(tunnels);

static struct tunnel *find(const char *node)
{
	struct tunnel *t;

	LIST_FOREACH(t, &tunnels, entry)
		if (strcmp(t->node, node) == 0)
			return t;
	return nullptr;
}

struct tunnel_way tunnel_to(const char *node)
{
	const struct tunnel *t = find(node);

	return t && t->works ? (struct tunnel_way){t->interface, t->room} : (struct tunnel_way){0};
}

uint32_t tunnel_interface(const char *node)
{
	const struct tunnel *t = find(node);

	return t && t->number > 0 ? t->interface : 0;
}

const char *tunnel_from(uint32_t interface)
{
	const struct tunnel *t;

	LIST_FOREACH(t, &tunnels, entry)
		if (t->interface == interface)
			return t->node;
	return nullptr;
}

bool tunnels_take_syns(void)
{
	const struct tunnel *t;

	LIST_FOREACH(t, &tunnels, entry)
		if (t->works && t->takes_syns)
			return true;
	return false;
}

static void publish(const struct tunnel *t)
{
	loopback_syn_tunnel(t->interface, t->works && t->takes_syns ? t->room : 0);
}

static void set_works(struct tunnel *t, bool works)
{
	if (t->works == works)
		return;
	t->works = works;
	t->wait_ms = FIRST_MS;
	publish(t);
	redirect_way_changed(t->node);
}

/* ---- kernel modules ---- */

/* modprobe is slow, so it runs in the background while the links relay all packets. */
static enum { MODULES_UNKNOWN, MODULES_LOADING, MODULES_LOADED } modules;

static void on_modprobe_exit(void *of, uint32_t events)
{
	struct watch *w = of;

	waitid(P_PIDFD, (id_t)w->fd, &(siginfo_t){0}, WEXITED);
	loop_unwatch(w);
	close(w->fd);
	modules = MODULES_LOADED;
}

static void load_modules(void)
{
	static char *const argv[] = {"modprobe", "-aq",	 "xfrm_user",  "xfrm_interface",
				     "esp4",	 "esp6", "crypto-aes", nullptr};
	static struct watch w = {.ready = on_modprobe_exit, .of = &w};
	pid_t pid;

	modules = MODULES_LOADED;
	if (posix_spawn(&pid, "/sbin/modprobe", nullptr, nullptr, argv, environ) != 0)
		return;
	w.fd = pidfd_open(pid, 0);
	if (w.fd >= 0 && loop_watch(&w, EPOLLIN) == 0)
		modules = MODULES_LOADING;
}

/* ---- setup and teardown ---- */

/* Extract a routable address and return its family. A v4-mapped address is converted to IPv4. */
static int read_address(const struct sockaddr_storage *from, uint8_t out[16])
{
	const struct sockaddr_in *four = (const void *)from;
	const struct sockaddr_in6 *six = (const void *)from;

	memset(out, 0, 16);
	if (from->ss_family == AF_INET) {
		memcpy(out, &four->sin_addr, sizeof(four->sin_addr));
		return AF_INET;
	}
	if (from->ss_family != AF_INET6 || IN6_IS_ADDR_LINKLOCAL(&six->sin6_addr))
		return -EAFNOSUPPORT;
	if (IN6_IS_ADDR_V4MAPPED(&six->sin6_addr)) {
		memcpy(out, six->sin6_addr.s6_addr + 12, 4);
		return AF_INET;
	}
	memcpy(out, &six->sin6_addr, 16);
	return AF_INET6;
}

static int read_addresses(struct ipsec_tunnel *t, int stream)
{
	struct sockaddr_storage own = {0}, other = {0};
	socklen_t own_len = sizeof(own), other_len = sizeof(other);

	if (getsockname(stream, (struct sockaddr *)&own, &own_len) < 0 ||
	    getpeername(stream, (struct sockaddr *)&other, &other_len) < 0)
		return -errno;
	t->family = read_address(&own, t->own);
	return read_address(&other, t->other) == t->family && t->family > 0 ? 0 : -EAFNOSUPPORT;
}

/* The TLS client sends with the first key, and the server with the second. */
static int read_keys(struct ipsec_tunnel *t, const struct wire *w)
{
	struct ipsec_key keys[2];
	int first = wire_secret(w, keys, sizeof(keys));

	if (first < 0)
		return first;
	t->out = keys[!first];
	t->in = keys[first];
	t->out.spi |= 1U << 31; /* small SPI values are reserved */
	t->in.spi |= 1U << 31;
	explicit_bzero(keys, sizeof(keys));
	return 0;
}

void tunnel_begin(const char *node, const struct wire *w)
{
	struct tunnel *t = must(calloc(1, sizeof(*t)));

	if (read_addresses(&t->is, w->watch.fd) < 0 || read_keys(&t->is, w) < 0) {
		free(t);
		return;
	}
	snprintf(t->node, sizeof(t->node), "%s", node);
	t->stream = w->watch.fd;
	t->number = -1;
	t->wait_ms = FIRST_MS;
	LIST_INSERT_HEAD(&tunnels, t, entry);
}

void tunnel_end(const char *node)
{
	struct tunnel *t = find(node);

	if (!t)
		return;
	set_works(t, false);
	LIST_REMOVE(t, entry);
	if (t->number > 0)
		ipsec_close(t->number);
	explicit_bzero(t, sizeof(*t));
	free(t);
}

void tunnels_remove(void)
{
	ipsec_close_all();
}

static void open_tunnel(struct tunnel *t)
{
	char name[IF_NAMESIZE];
	int number = ipsec_open(&t->is);

	explicit_bzero(&t->is, sizeof(t->is));
	t->number = 0;
	if (number < 0)
		return;
	ipsec_name(number, name);
	t->interface = if_nametoindex(name);
	if (loopback_hear(t->interface) < 0 || ipsec_up(number) < 0)
		ipsec_close(number);
	else
		t->number = number;
}

/* ---- probing ---- */

/* A probe goes from port 0 to a port that equals the sender's tunnel number. */
static struct loopback_pair probe_pair(const struct tunnel *t)
{
	struct loopback_pair p = {.to.port = htons((uint16_t)t->number)};
	const uint8_t addr[16] = {[10] = 0xff, 0xff, 127, 0, 0, 1};

	memcpy(p.from.addr, addr, sizeof(addr));
	memcpy(p.to.addr, addr, sizeof(addr));
	return p;
}

bool tunnel_is_probe(const struct packet *p)
{
	return !p->pair.from.port;
}

/* Derive the tunnel's MTU from the path MTU of the link's TCP connection. */
static uint32_t current_mtu(const struct tunnel *t)
{
	struct tcp_info is = {0};
	socklen_t len = sizeof(is);

	if (getsockopt(t->stream, IPPROTO_TCP, TCP_INFO, &is, &len) < 0 || is.tcpi_pmtu < LEAST + IPSEC_HEADS)
		return 0;
	return (is.tcpi_pmtu < PACKET_MAX ? is.tcpi_pmtu : PACKET_MAX) - IPSEC_HEADS;
}

/*
 * Send a maximum-size probe along the same path as real traffic: through lo, where the tc program redirects
 * it into the tunnel.
 */
static void send_probe(const struct tunnel *t)
{
	static char data[PACKET_MAX];
	static int raw = -1;
	const struct packet p = {.pair = probe_pair(t), .flags = TH_ACK, .seq = t->asked};
	const struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};

	if (raw < 0)
		raw = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);
	packet_write(&p, data); /* the kernel fills in the IP length */
	if (loopback_take(&p.pair, true) == 0 &&
	    loopback_carry(&p.pair, t->interface, t->room + ETH_HLEN) == 0 &&
	    sendto(raw, data + PACKET_IP, t->room, 0, (const struct sockaddr *)&to, sizeof(to)) < 0)
		log_debug("cannot send a tunnel probe to %s: %s", t->node, strerror(errno));
	loopback_take(&p.pair, false);
}

void tunnel_answer(const char *node, const struct packet *probe)
{
	packets_send(
		&(struct packet){.pair = probe->pair, .flags = TH_ACK, .seq = probe->seq, .ack = TAKES_SYNS},
		node);
}

void tunnel_answered(const char *node, const struct packet *p)
{
	struct tunnel *t = find(node);

	if (!t || t->number <= 0 || ntohs(p->pair.to.port) != t->number || t->asked - p->seq >= MISSED)
		return;
	t->answered = p->seq;
	t->worked = true;
	t->takes_syns = p->ack == TAKES_SYNS;
	set_works(t, true);
}

/*
 * Reconnect the link to get a new tunnel. Another program may have removed the SAs or the interface (IPsec
 * daemons run `ip xfrm state flush` at startup), or the key may be exhausted. Keys are never reused, so new
 * ones need a new link. This is tried only once, because a firewall may be the cause.
 */
static void renew(const struct tunnel *t)
{
	if (t->worked && t->asked - t->answered == GONE)
		link_renew(t->node);
}

static void probe_tunnel(struct tunnel *t, int64_t now_ms)
{
	uint32_t room = current_mtu(t);

	if (t->asked - t->answered >= MISSED || room != t->room)
		set_works(t, false);
	t->room = room;
	t->asked++;
	if (room)
		send_probe(t);
	renew(t);
	t->next_ms = now_ms + (t->works ? WORKS_MS : t->wait_ms);
	t->wait_ms = t->wait_ms * 2 < LAST_MS ? t->wait_ms * 2 : LAST_MS;
}

/* Stop probing an unused tunnel. It is probed again before its next use. */
static void suspend_probing(struct tunnel *t)
{
	set_works(t, false);
	t->wait_ms = FIRST_MS;
	t->next_ms = 0;
}

int64_t tunnel_turn(int64_t now_ms)
{
	const bool is_used = split_taken() || channels_out_need_tunnel();
	int64_t next_ms = INT64_MAX;
	struct tunnel *t;

	if (!LIST_EMPTY(&tunnels) && modules == MODULES_UNKNOWN)
		load_modules();
	LIST_FOREACH(t, &tunnels, entry) {
		if (t->number < 0 && modules == MODULES_LOADED)
			open_tunnel(t);
		if (!is_used)
			suspend_probing(t);
		else if (t->number > 0 && now_ms >= t->next_ms)
			probe_tunnel(t, now_ms);
		if (t->number > 0 && is_used && t->next_ms < next_ms)
			next_ms = t->next_ms;
	}
	return next_ms;
}
