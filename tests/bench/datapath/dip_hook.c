// SPDX-License-Identifier: GPL-2.0
/*
 * Measure the cost of receiving a frame on a TAP device, in nanoseconds. In a VM whose clock counts
 * instructions, the result is an instruction count.
 *
 *   dip-hook TAP WHAT[:PATH]...
 *
 * WHAT: nothing  a frame with an unused EtherType; the base cost of generating and dropping one
 *       remote   UDP to the VIP's shared MAC, for a port that another node owns
 *       front    the same packet to this node's own MAC, which the node forwards as director
 *       racks    the same, but node 3 is behind the tunnel ssi-front, which the caller has set up
 *
 * PATH is tc, netfilter or ipvs (direct routing of the port to node 3). Without PATH, the caller's setup
 * handles the frames. Each argument prints one line: the median cost, the number of frames sent and the
 * number forwarded. This node is node 2 (10.77.0.2), the VIP is 10.77.0.100, and each MAC address ends in
 * the node number.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_ether.h>
#include <linux/if_tun.h>
#include <linux/ip_vs.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include <bpf/bpf.h>

#include <ssi/dip_reasons.h>

#include "userland/netd/system/bpf/dip_module.h"
#include "userland/netd/system/bpf/dip_nets.h"
#include "userland/netd/system/vip/tunnel.h"

#define FLOWS  256
#define ROUNDS 41
#define PORT   7000
#define VIP    0x0a4d0064
#define CLIENT 0x0a4d00fa

struct frame {
	struct ethhdr eth;
	struct iphdr ip;
	struct udphdr udp;
	uint8_t data[22];
} __attribute__((packed));

static const uint8_t vip_mac[6] = {3, 0x53, 0x53, 0x49, 0, 0x64}, own_mac[6] = {2, 0, 0, 0, 0, 2};

static void need(bool so, const char *what)
{
	if (so)
		return;
	fprintf(stderr, "dip-hook: %s: %s; %s\n", what, strerror(errno), dip_bpf_last_error());
	exit(1);
}

static uint16_t checksum(const void *header, size_t len)
{
	uint32_t sum = 0;

	for (const uint8_t *p = header; len; p += 2, len -= 2)
		sum += p[0] << 8 | p[1];
	sum = (sum & 0xffff) + (sum >> 16);
	return htons((uint16_t)~(sum + (sum >> 16)));
}

static bool is_forwarded(const char *what)
{
	return !strcmp(what, "front") || !strcmp(what, "racks");
}

static struct frame frame_of(const char *what, unsigned int flow)
{
	struct frame f = {
		.eth = {.h_source = {2, 0, 0, 0, 0, 0xfa},
			.h_proto = htons(strcmp(what, "nothing") ? ETH_P_IP : ETH_P_802_EX1)},
		.ip = {.version = 4,
		       .ihl = 5,
		       .tot_len = htons(sizeof(f) - ETH_HLEN),
		       .ttl = 64,
		       .protocol = IPPROTO_UDP,
		       .saddr = htonl(CLIENT),
		       .daddr = htonl(VIP)},
		.udp = {.source = htons(10000 + flow), .dest = htons(PORT), .len = htons(8 + sizeof(f.data))},
	};

	memcpy(f.eth.h_dest, is_forwarded(what) ? own_mac : vip_mac, 6);
	f.ip.check = checksum((uint8_t *)&f + ETH_HLEN, sizeof(f.ip));
	return f;
}

/* Set up the tables. The BPF programs are loaded only once because verification is slow. */
static struct dip_bpf *tables(int ifindex, const char *what)
{
	const bool tunnels = !strcmp(what, "racks");
	struct dip_vip_spec vip = {.family = DIP_INET, .addr.a4 = htonl(VIP), .ifindex = ifindex};
	struct dip_bpf_opts opts = {.no_pin = true};
	static struct dip_bpf *d;
	struct dip_table_pointers *m;

	need(d || !dip_bpf_load(&d, &opts, 2, NULL), "cannot load the BPF programs");
	m = dip_bpf_get_tables(d);
	vip.flags = is_forwarded(what) ? DIP_VIP_FRONT | DIP_VIP_SPEAKS : 0;
	memcpy(vip.mac, vip_mac, 6);
	need(dip_vip_add(m, &vip) == 0, "cannot add the VIP");
	for (uint8_t node = 1; node <= 3; node++)
		dip_peer_set_mac(m, 0, node, (uint8_t[]){2, 0, 0, 0, 0, node}, tunnels && node == 3);
	dip_token_set_out(m, 3, (uint8_t[]){0xaa, 0, 0, 0, 0, 7}, 0);
	dip_vip_set_own_addr_tunnel_and_mss(m, 0, &(union dip_addr){},
					    tunnels ? if_nametoindex("ssi-front") : 0, 0);
	dip_port_slot_set_owner(m, 0, true, PORT, 3, 1, false);
	dip_set_node_lease_expiry(m, ~0ull);
	return d;
}

static void attach(struct dip_bpf *d, int ifindex, const char *path, int links[2])
{
	if (!strcmp(path, "netfilter")) {
		need(!dip_module_attach_device(d, ifindex, SSI_DIP_INTERFACE),
		     "cannot attach the dip module");
		return;
	}
	links[0] = bpf_link_create(dip_bpf_prog_fd(d, DIP_PROG_TC_IN), ifindex, BPF_TCX_INGRESS, NULL);
	links[1] = bpf_link_create(dip_bpf_prog_fd(d, DIP_PROG_TC_OUT), ifindex, BPF_TCX_EGRESS, NULL);
	need(links[0] >= 0 && links[1] >= 0, "tc");
}

static uint64_t count_remote_frames(const struct dip_bpf *d)
{
	struct dip_stats stats;

	need(!dip_bpf_read_total_stats(d, &stats), "cannot read the counters");
	return stats.reason[DIP_IN][DIP_R_REMOTE] + stats.reason[DIP_IN][DIP_R_FORWARD];
}

static void ipvs(void)
{
	struct {
		struct ip_vs_service_user service;
		struct ip_vs_dest_user server;
	} set = {
		{.protocol = IPPROTO_UDP, .addr = htonl(VIP), .port = htons(PORT), .sched_name = "rr"},
		{.addr = htonl(0x0a4d0003),
		 .port = htons(PORT),
		 .conn_flags = IP_VS_CONN_F_DROUTE,
		 .weight = 1},
	};
	int fd = socket(AF_INET, SOCK_DGRAM, 0);

	need(!setsockopt(fd, IPPROTO_IP, IP_VS_SO_SET_ADD, &set.service, sizeof(set.service)) &&
		     !setsockopt(fd, IPPROTO_IP, IP_VS_SO_SET_ADDDEST, &set, sizeof(set)),
	     "IPVS");
	close(fd);
}

static double now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1e9 + t.tv_nsec;
}

static int by_value(const void *a, const void *b)
{
	return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

/* Returns the median cost per frame. Adds the number of forwarded client frames to *out. */
static double measure(int tap, const char *what, unsigned int *out)
{
	struct frame frames[FLOWS], got;
	double each[ROUNDS];

	for (unsigned int i = 0; i < FLOWS; i++)
		frames[i] = frame_of(what, i);
	for (int round = 0; round < ROUNDS; round++) {
		double began = now_ns();

		for (int i = 0; i < FLOWS; i++)
			need(write(tap, &frames[i], sizeof(frames[i])) > 0, "a frame");
		each[round] = (now_ns() - began) / FLOWS;
		while (read(tap, &got, sizeof(got)) > 0)
			*out += (got.ip.saddr == htonl(CLIENT) || got.udp.dest == htons(TUNNEL_PORT)) &&
				got.eth.h_dest[5] == 3;
	}
	qsort(each, ROUNDS, sizeof(*each), by_value);
	return each[ROUNDS / 2];
}

static void run(int tap, int ifindex, const char *what, const char *path)
{
	struct dip_bpf *d = path && strcmp(path, "ipvs") ? tables(ifindex, what) : NULL;
	uint64_t before = d ? count_remote_frames(d) : 0;
	int links[2] = {-1, -1};
	unsigned int out = 0;
	double each;

	if (d)
		attach(d, ifindex, path, links);
	else if (path)
		ipvs();
	each = measure(tap, what, &out);
	need(!d || count_remote_frames(d) - before == FLOWS * ROUNDS,
	     "not all frames were classified as belonging to another node");
	printf("%.1f %d %u\n", each, FLOWS * ROUNDS, out);
	if (path && !d)
		need(!setsockopt(socket(AF_INET, SOCK_DGRAM, 0), IPPROTO_IP, IP_VS_SO_SET_FLUSH, NULL, 0),
		     "IPVS");
	dip_module_detach_device(0);
	for (int i = 0; i < 2 && links[i] >= 0; i++)
		close(links[i]);
}

int main(int argc, char **argv)
{
	struct ifreq rq = {.ifr_flags = IFF_TAP | IFF_NO_PI};
	int tap = open("/dev/net/tun", O_RDWR | O_NONBLOCK);

	need(argc > 2, "usage: dip-hook TAP nothing|remote|front|racks[:tc|:netfilter|:ipvs]...");
	snprintf(rq.ifr_name, sizeof(rq.ifr_name), "%s", argv[1]);
	need(!ioctl(tap, TUNSETIFF, &rq), argv[1]);
	for (int i = 2; i < argc; i++) {
		char *path = argv[i], *what = strsep(&path, ":");

		run(tap, (int)if_nametoindex(argv[1]), what, path);
	}
	return 0;
}
