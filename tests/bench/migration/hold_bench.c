// SPDX-License-Identifier: GPL-2.0
/*
 * Measure the throughput of netd's hold queue.
 *
 *   hold-bench tap|ssi_core PACKETS ROUNDS STRAIGHT
 *
 * Frames for a held port are queued in the given kind of hold queue and reinjected in order. STRAIGHT is a
 * veth device that delivers the same frames directly to the stack. That time is the cost of generating and
 * receiving frames, and is subtracted from the queue's time. The program prints the median packets per
 * second for the queue and for STRAIGHT.
 *
 * The frames have a foreign destination MAC, so the stack drops them immediately after reinjection.
 */
#include <errno.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <netpacket/packet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/log.h"
#include "userland/netd/system/hold/hold_int.h"

#define BURST	   1024
#define PAYLOAD	   100
#define ROUNDS_MAX 64

struct segment {
	struct ethhdr eth;
	struct iphdr ip;
	struct tcphdr tcp;
	char payload[PAYLOAD];
} __attribute__((packed));

static uv_loop_t loop;
static struct hold *hold;
static uv_timer_t alive; /* keeps the loop running; the queue's handles do not */
static uint32_t seq;
static bool over;

static void die(const char *what, int err)
{
	fprintf(stderr, "hold-bench: %s: %s\n", what, strerror(err));
	exit(1);
}

static void send_frames(int sock, int ifindex, unsigned int count)
{
	struct sockaddr_ll to = {.sll_family = AF_PACKET,
				 .sll_protocol = htons(ETH_P_IP),
				 .sll_ifindex = ifindex,
				 .sll_halen = ETH_ALEN};
	struct segment s = {
		.eth = {.h_dest = {2, 0, 0, 0, 0, 1},
			.h_source = {2, 0, 0, 0, 0, 2},
			.h_proto = htons(ETH_P_IP)},
		.ip = {.version = 4,
		       .ihl = 5,
		       .ttl = 64,
		       .protocol = IPPROTO_TCP,
		       .tot_len = htons(sizeof(s) - sizeof(s.eth)),
		       .saddr = htonl(0xc0000209),
		       .daddr = htonl(0xc6336401)},
		.tcp = {.source = htons(40000), .dest = htons(80), .doff = 5, .ack = 1},
	};

	for (unsigned int i = 0; i < count; i++) {
		s.tcp.seq = htonl(seq += PAYLOAD);
		if (sendto(sock, &s, sizeof(s), 0, (struct sockaddr *)&to, sizeof(to)) != sizeof(s))
			die("cannot send a frame", errno);
	}
}

static unsigned long reinjected_packets(void)
{
	FILE *f = fopen("/sys/class/net/" HOLD_DEVICE "/statistics/rx_packets", "re");
	unsigned long n = 0;

	if (!f || fscanf(f, "%lu", &n) != 1)
		die("cannot read the device statistics", errno);
	fclose(f);
	return n;
}

static void on_alive(uv_timer_t *t)
{
}

static void on_opened(void *arg, struct hold_key key)
{
	over = true;
}

/* Queue and release `packets` frames. Returns the elapsed time in seconds. */
static double one_round(int sock, unsigned int packets)
{
	uint32_t addr = htonl(0xc6336401);
	struct hold_key key = {ipaddr_of(DIP_INET, &addr), IPPROTO_TCP, 80};
	unsigned long before = reinjected_packets();
	uint64_t began = uv_hrtime();
	int err = hold_begin(hold, key, "bench");

	if (err)
		die("hold", -err);
	for (unsigned int sent = 0; sent < packets; sent += BURST) {
		send_frames(sock, hold_ifindex(hold), packets - sent < BURST ? packets - sent : BURST);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	over = false;
	hold_release(hold, key, on_opened, NULL);
	while (!over)
		uv_run(&loop, UV_RUN_NOWAIT);
	began = uv_hrtime() - began;
	if (reinjected_packets() - before != packets) {
		fprintf(stderr, "hold-bench: only %lu of %u packets were reinjected\n",
			reinjected_packets() - before, packets);
		exit(1);
	}
	return began / 1e9;
}

static double time_direct_send(int sock, int straight, unsigned int packets)
{
	uint64_t began = uv_hrtime();

	send_frames(sock, straight, packets);
	return (uv_hrtime() - began) / 1e9;
}

static int by_value(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;

	return x < y ? -1 : x > y;
}

static double median(double *v, unsigned int n)
{
	qsort(v, n, sizeof(*v), by_value);
	return v[n / 2];
}

int main(int argc, char **argv)
{
	unsigned int packets, rounds;
	double took[ROUNDS_MAX], made[ROUNDS_MAX];
	int sock = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0), straight, err;

	if (argc != 5 || (strcmp(argv[1], "tap") && strcmp(argv[1], "ssi_core"))) {
		fprintf(stderr, "usage: hold-bench tap|ssi_core PACKETS ROUNDS STRAIGHT\n");
		return 2;
	}
	log_init("hold-bench", LOG_WARNING);
	packets = (unsigned int)atoi(argv[2]);
	rounds = (unsigned int)atoi(argv[3]);
	straight = (int)if_nametoindex(argv[4]);
	if (sock < 0 || !straight || !rounds || rounds > ROUNDS_MAX)
		die(argv[4], sock < 0 || !straight ? errno : EINVAL);
	uv_loop_init(&loop);
	uv_timer_init(&loop, &alive);
	uv_timer_start(&alive, on_alive, 1000, 1000);
	err = *argv[1] == 't' ? hold_tap_open(&hold, &loop) : hold_core_open(&hold, &loop);
	if (err)
		die(argv[1], -err);
	one_round(sock, packets); /* warm-up */
	for (unsigned int i = 0; i < rounds; i++) {
		made[i] = time_direct_send(sock, straight, packets);
		took[i] = one_round(sock, packets) - made[i];
	}
	printf("%.0f %.0f\n", packets / median(took, rounds), packets / median(made, rounds));
	uv_close((uv_handle_t *)&alive, NULL);
	hold_close(hold, true);
	uv_run(&loop, UV_RUN_DEFAULT);
	return 0;
}
