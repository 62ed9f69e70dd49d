// SPDX-License-Identifier: GPL-2.0
/*
 * Benchmark driver for the steering decision.
 *
 *   steer-bench decide               print NAME NS LOOKUP-NS per case: the decision compared with one
 *                                    hash map lookup, both net of a program that only drops
 *   steer-bench groups [RUNS]        print NAME NS OWNED-NS: a hash bucket with a single backend
 *                                    compared with a port that has one owner
 *   steer-bench send TAP SECONDS [6] write frames for another node to the TAP device as fast as one
 *                                    CPU can, and print the count and the seconds
 *   steer-bench drop TAP SECONDS [6] the same with the XDP program on the device; print the number
 *                                    of frames that it dropped and the seconds
 *
 * The argument 6 selects IPv6.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <linux/if_link.h>
#include <linux/if_tun.h>

#include <ssi/dip_reasons.h>

#include "userland/netd/system/bpf/dip_groups.h"
#include "userland/netd/system/bpf/dip_tables.h"

#include "steer.skel.h"

#define VIP	    0x0a4d0064
#define SAME_RUNS   2000000
#define RANDOM_RUNS 2000000
#define CLIENTS	    (1 << 16) /* of the frames written to a device */
#define ROUNDS	    15
#define FLOW_BITS   19 /* 2M table entries for 1M flows */

static const unsigned char vip6[16] = {0xfd, 0x77, [15] = 0x64};

static void die(const char *what)
{
	fprintf(stderr, "steer-bench: %s: %s\n", what, strerror(errno));
	exit(1);
}

/*
 * Build an IPv4 frame. TCP frames, used to time decisions, go to the shared unicast MAC, which is netd's
 * default. UDP frames go to a multicast MAC, which the network stack accepts without help from a BPF
 * program.
 */
static size_t frame(unsigned char f[64], int udp, unsigned short port)
{
	static const unsigned char head[] = {
		2,  0x53, 0x53, 0x49, 0, 0x64, 2, 0, 0, 0,  0, 0xfa, 8,	   0,	 0x45, 0, 0,
		46, 0,	  1,	0,    0, 64,   6, 0, 0, 11, 0, 0,    0,	   10,	 77,   0, 100,
		4,  0,	  0,	0,    0, 0,    0, 1, 0, 0,  0, 1,    0x50, 0x10, 1,    0,
	};

	memset(f, 0, 64);
	memcpy(f, head, sizeof(head));
	f[36] = port >> 8;
	f[37] = (unsigned char)port;
	if (udp) {
		f[0] = 3;
		f[23] = 17;
		f[38] = 0;
		f[39] = 26;
		memset(f + 40, 0, 20);
	}
	return 60;
}

/* Like frame(), for the IPv6 VIP. */
static size_t frame6(unsigned char f[96], int udp, unsigned short port)
{
	static const unsigned char head[] = {2, 0x53, 0x53, 0x49, 0, 0x64, 2, 0, 0,  0, 0,
					     0, 0x86, 0xdd, 0x60, 0, 0,	   0, 0, 20, 6, 64};

	memset(f, 0, 96);
	memcpy(f, head, sizeof(head));
	f[22] = 0xfd;
	f[37] = 11;
	memcpy(f + 38, vip6, sizeof(vip6));
	f[54] = 4;
	f[56] = port >> 8;
	f[57] = (unsigned char)port;
	if (udp) {
		f[0] = 3;
		f[20] = 17;
		f[59] = 20;
		return 74;
	}
	f[66] = 0x50;
	f[67] = 0x10;
	return 74;
}

struct bench {
	struct steer *skel;
	struct dip_table_pointers mem;
	int six; /* frames are IPv6 */
};

static void *map_value(struct bpf_map *map)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE), size = bpf_map__value_size(map);
	void *p = mmap(NULL, (size + page - 1) & ~(page - 1), PROT_READ | PROT_WRITE, MAP_SHARED,
		       bpf_map__fd(map), 0);

	if (p == MAP_FAILED)
		die("mmap");
	return p;
}

/* Load the programs for the flows [first, first + flows), with empty tables. */
static struct bench bench_new(unsigned int flows, unsigned int first, int six)
{
	struct dip_vip_spec vip = {.family = DIP_INET, .mac = {2, 0x53, 0x53, 0x49, 0, 0x64}};
	unsigned short others[] = {3};
	struct bench b = {.skel = steer__open(), .six = six};
	__u32 buckets = 1U << FLOW_BITS;

	if (!b.skel)
		die("cannot open the BPF object");
	b.skel->rodata->steer_flows = flows;
	b.skel->rodata->steer_first = first;
	b.skel->rodata->steer_six = (__u32)six;
	b.skel->rodata->dip_flow_mask = buckets - 1;
	bpf_map__set_value_size(b.skel->maps.bss_flows, buckets * sizeof(struct dip_bucket));
	if (steer__load(b.skel))
		die("cannot load the BPF programs");
	b.mem.conf = map_value(b.skel->maps.bss_conf);
	b.mem.ports = map_value(b.skel->maps.bss_ports);
	b.mem.flows = map_value(b.skel->maps.bss_flows);
	b.mem.groups = map_value(b.skel->maps.bss_groups);
	b.mem.flow_mask = buckets - 1;
	vip.addr.a4 = htonl(VIP);
	if (dip_tables_init(&b.mem, 2) || dip_vip_add(&b.mem, &vip) < 0)
		die("tables");
	dip_set_node_lease_expiry(&b.mem, ~0ULL);
	dip_assign_default_responders(&b.mem, others, 1);
	return b;
}

static void bench_free(struct bench *b)
{
	munmap(b->mem.conf, sizeof(*b->mem.conf));
	munmap(b->mem.ports, DIP_SLOTS * sizeof(*b->mem.ports));
	munmap(b->mem.flows, (b->mem.flow_mask + 1ULL) * sizeof(*b->mem.flows));
	munmap(b->mem.groups, sizeof(struct dip_groups));
	steer__destroy(b->skel);
}

/* Returns flow n as next_flow() in steer.bpf.c generates it. */
static struct dip_flow_tuple flow(unsigned int n, unsigned short port)
{
	struct dip_flow_tuple f = {.family = DIP_INET, .lport = port};

	f.raddr.a4 = htonl(0x0b000000 + n);
	f.rport = (uint16_t)(1024 + (n & 32767));
	return f;
}

static void add_flows(struct bench *b, unsigned int n, unsigned short port)
{
	for (unsigned int i = 0; i < n; i++) {
		struct dip_flow_tuple f = flow(i, port);

		if (dip_flow_exception_set(&b->mem, &f, DIP_FLOW_NODE, 3)) {
			errno = ENOSPC;
			die("flows");
		}
	}
}

static double now(clockid_t clock)
{
	struct timespec t;

	clock_gettime(clock, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* Returns the nanoseconds per run of `prog`. Exits unless the program returns `want`. */
static double run(struct bpf_program *prog, const unsigned char *f, size_t size, int repeat,
		  unsigned int want)
{
	LIBBPF_OPTS(bpf_test_run_opts, o, .data_in = f, .data_size_in = (__u32)size, .repeat = repeat);
	double start = now(CLOCK_THREAD_CPUTIME_ID); /* excludes time used by other tasks */

	if (bpf_prog_test_run_opts(bpf_program__fd(prog), &o))
		die("BPF_PROG_TEST_RUN");
	start = now(CLOCK_THREAD_CPUTIME_ID) - start;
	if (o.retval != want) {
		fprintf(stderr, "steer-bench: %s returned %u, not %u\n", bpf_program__name(prog), o.retval,
			want);
		exit(1);
	}
	return start * 1e9 / repeat;
}

static double least(double a, double b)
{
	return a < b ? a : b;
}

/*
 * Alternate many short runs of the program and the floor, and compare the fastest of each. Other activity
 * on the machine can only add time.
 */
static void measure(struct bench *b, const char *name, int random, unsigned short port, unsigned int want)
{
	struct bpf_program *floor = random ? b->skel->progs.steer_floor_random
					   : b->skel->progs.steer_floor_same;
	struct bpf_program *prog = random ? b->skel->progs.steer_random : b->skel->progs.steer_same;
	int repeat = random ? RANDOM_RUNS : SAME_RUNS;
	double base = 1e9, full = 1e9, idle = 1e9, lookup = 1e9;
	unsigned char f[96];
	size_t size = b->six ? frame6(f, 0, port) : frame(f, 0, port);

	for (int i = 0; i < ROUNDS; i++) {
		base = least(base, run(floor, f, size, repeat, XDP_DROP));
		full = least(full, run(prog, f, size, repeat, want));
		idle = random ? least(idle, run(b->skel->progs.steer_floor_same, f, size, repeat, XDP_DROP))
			      : base;
		lookup = least(lookup, run(b->skel->progs.steer_lookup, f, size, repeat, XDP_DROP));
	}
	printf("%s %.1f %.1f\n", name, full - base, lookup - idle);
	fflush(stdout);
}

/* Add a flow exception to the port that matches none of the benchmark's clients. */
static void set_exceptions(struct bench *b, unsigned short port)
{
	struct dip_flow_tuple other = flow(1 << 24, port);

	if (dip_flow_exception_set(&b->mem, &other, DIP_FLOW_NODE, 3))
		die("flows");
}

/*
 * Port 1 is local, port 2 belongs to another node, port 3 is unowned, and ports 4 and 5 are local with flow
 * exceptions.
 */
static void decide_ports(void)
{
	struct bench b = bench_new(1, 0, 0);

	dip_port_slot_set_owner(&b.mem, 0, false, 1, 2, 1, false);
	dip_port_slot_set_owner(&b.mem, 0, false, 2, 3, 1, false);
	dip_port_slot_set_owner(&b.mem, 0, false, 4, 2, 1, false);
	add_flows(&b, 1, 4);
	measure(&b, "owned", 0, 1, XDP_PASS);
	measure(&b, "remote", 0, 2, XDP_DROP);
	measure(&b, "unowned", 0, 3, XDP_DROP);
	measure(&b, "exception-hit-hot", 0, 4, XDP_DROP);
	dip_port_slot_set_owner(&b.mem, 0, false, 5, 2, 1, false);
	set_exceptions(&b, 5);
	measure(&b, "exception-miss-hot", 0, 5, XDP_PASS);
	bench_free(&b);
}

/* Set up a load-balanced port with one local and one remote backend. Backend `place` has all hash buckets. */
static void share_port(struct bench *b, unsigned short port, int place)
{
	struct dip_group g = {.seed = 4711, .node = {2, 3}};

	for (int i = 0; i < DIP_GROUP_SHARES; i++)
		g.share[i] =
			(struct dip_share){.may = 1u << place, .first = (__u8)place, .also = (__u8)place};
	dip_lb_group_set_backends(&b->mem, port, &g);
	dip_port_slot_set_lb_group(&b->mem, 0, false, port, port, 0, 2, 0);
}

/*
 * Compare the load-balanced port `shared` with the single-owner port `owned`, alternating runs as measure()
 * does.
 */
static void compare(struct bench *b, const char *name, unsigned short shared, unsigned short owned,
		    unsigned int want, int runs)
{
	double floor = 1e9, ns[2] = {1e9, 1e9};
	unsigned char f[2][64];
	size_t size = frame(f[0], 0, shared);

	frame(f[1], 0, owned);
	for (int i = 0; i < 2 * ROUNDS; i++) {
		floor = least(floor, run(b->skel->progs.steer_floor_same, f[0], size, runs, XDP_DROP));
		for (int j = 0; j < 2; j++)
			ns[j] = least(ns[j], run(b->skel->progs.steer_same, f[j], size, runs, want));
	}
	printf("%s %.1f %.1f\n", name, ns[0] - floor, ns[1] - floor);
}

static int groups(int runs)
{
	struct bench b = bench_new(1, 0, 0);

	dip_port_slot_set_owner(&b.mem, 0, false, 1, 2, 1, false);
	dip_port_slot_set_owner(&b.mem, 0, false, 2, 3, 1, false);
	share_port(&b, 3, 0);
	share_port(&b, 4, 1);
	compare(&b, "share-here", 3, 1, XDP_PASS, runs);
	compare(&b, "share-remote", 4, 2, XDP_DROP, runs);
	bench_free(&b);
	return 0;
}

/* Add the IPv6 VIP and return its index. */
static unsigned int vip6_add(struct bench *b)
{
	struct dip_vip_spec vip = {.family = DIP_INET6, .mac = {2, 0x53, 0x53, 0x49, 0, 0x64}};
	int index;

	memcpy(vip.addr.a8, vip6, sizeof(vip6));
	index = dip_vip_add(&b->mem, &vip);
	if (index < 0)
		die("tables");
	return (unsigned int)index;
}

static void decide_ipv6(void)
{
	struct bench b = bench_new(1, 0, 1);
	unsigned int vip = vip6_add(&b);

	dip_port_slot_set_owner(&b.mem, vip, false, 1, 2, 1, false);
	dip_port_slot_set_owner(&b.mem, vip, false, 2, 3, 1, false);
	measure(&b, "owned-ipv6", 0, 1, XDP_PASS);
	measure(&b, "remote-ipv6", 0, 2, XDP_DROP);
	measure(&b, "unowned-ipv6", 0, 3, XDP_DROP);
	bench_free(&b);
}

static void decide_flows(const char *label, unsigned int flows)
{
	struct bench b = bench_new(flows, 0, 0);
	char name[64];

	dip_port_slot_set_owner(&b.mem, 0, false, 4, 2, 1, false);
	add_flows(&b, flows, 4);
	snprintf(name, sizeof(name), "exception-hit-%s", label);
	measure(&b, name, 1, 4, XDP_DROP);
	bench_free(&b);
	/* Fill the table equally, but look up flows that are not in it. */
	b = bench_new(flows, flows, 0);
	dip_port_slot_set_owner(&b.mem, 0, false, 4, 2, 1, false);
	add_flows(&b, flows, 4);
	snprintf(name, sizeof(name), "exception-miss-%s", label);
	measure(&b, name, 1, 4, XDP_PASS);
	bench_free(&b);
}

static int decide(void)
{
	decide_ports();
	decide_ipv6();
	decide_flows("1k", 1 << 10);
	decide_flows("131k", 1 << 17);
	decide_flows("1M", 1 << 20);
	return 0;
}

/* Make a frame of frame() or frame6() come from client n. The network stack verifies the IPv4 checksum. */
static void set_client(unsigned char *f, int six, unsigned int n)
{
	const struct dip_flow_tuple client = flow(n, 0);
	const uint16_t port = htons(client.rport);
	unsigned int sum = 0;

	memcpy(f + (six ? 34 : 26), &client.raddr.a4, sizeof(client.raddr.a4));
	memcpy(f + (six ? 54 : 34), &port, sizeof(port));
	if (six)
		return;
	f[24] = f[25] = 0;
	for (int i = 14; i < 34; i += 2)
		sum += (unsigned int)f[i] << 8 | f[i + 1];
	sum = (sum & 0xffff) + (sum >> 16);
	sum = ~(sum + (sum >> 16));
	f[24] = (unsigned char)(sum >> 8);
	f[25] = (unsigned char)sum;
}

/*
 * Write frames for UDP port 2 and return their number. The device receives each one within write(), so the
 * thread's CPU time in *took covers the receiver. With O_NONBLOCK, XDP runs before an skb is allocated, as
 * in the driver of a NIC.
 */
static unsigned long long write_frames(const char *dev, double seconds, int six, double *took)
{
	struct ifreq rq = {.ifr_flags = IFF_TAP | IFF_NO_PI};
	int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
	unsigned long long sent = 0;
	unsigned char f[96];
	size_t size = six ? frame6(f, 1, 2) : frame(f, 1, 2);
	double start;

	snprintf(rq.ifr_name, sizeof(rq.ifr_name), "%s", dev);
	if (fd < 0 || ioctl(fd, TUNSETIFF, &rq))
		die(dev);
	start = now(CLOCK_THREAD_CPUTIME_ID);
	do {
		for (unsigned int n = 0; n < CLIENTS; n++) {
			set_client(f, six, n);
			if (write(fd, f, size) < 0)
				die("write");
		}
		sent += CLIENTS;
		*took = now(CLOCK_THREAD_CPUTIME_ID) - start;
	} while (*took < seconds);
	close(fd);
	return sent;
}

static int send_frames(const char *dev, double seconds, int six)
{
	double took;
	unsigned long long sent = write_frames(dev, seconds, six, &took);

	printf("%llu %.3f\n", sent, took);
	return 0;
}

/* Attach the XDP program and count the frames that it drops. UDP port 2 belongs to another node. */
static int drop_frames(const char *dev, double seconds, int six)
{
	struct bench b = bench_new(1, 0, six);
	struct dip_stats all[256];
	unsigned long long n = 0;
	__u32 vip = six ? vip6_add(&b) : 0;
	int cpus = libbpf_num_possible_cpus();
	double took;

	dip_port_slot_set_owner(&b.mem, vip, true, 2, 3, 1, false);
	if (bpf_xdp_attach((int)if_nametoindex(dev), bpf_program__fd(b.skel->progs.steer_same),
			   XDP_FLAGS_DRV_MODE, NULL))
		die(dev);
	write_frames(dev, seconds, six, &took);
	if (cpus > 256 || bpf_map_lookup_elem(bpf_map__fd(b.skel->maps.dip_stats), &vip, all))
		die("counters");
	for (int i = 0; i < cpus; i++)
		n += all[i].reason[DIP_IN][DIP_R_REMOTE];
	printf("%llu %.3f\n", n, took);
	bpf_xdp_detach((int)if_nametoindex(dev), XDP_FLAGS_DRV_MODE, NULL);
	bench_free(&b);
	return 0;
}

/* Run on one CPU with real-time priority, so that other tasks do not affect the results. */
static void pin_realtime(void)
{
	struct sched_param first = {.sched_priority = 1};
	cpu_set_t one;

	CPU_ZERO(&one);
	CPU_SET(sched_getcpu(), &one);
	if (sched_setaffinity(0, sizeof(one), &one) || sched_setscheduler(0, SCHED_FIFO, &first))
		die("scheduling");
}

int main(int argc, char **argv)
{
	int six = argc == 5 && !strcmp(argv[4], "6");

	argc -= six;
	pin_realtime();
	if (argc == 2 && !strcmp(argv[1], "decide"))
		return decide();
	if ((argc == 2 || argc == 3) && !strcmp(argv[1], "groups"))
		return groups(argc == 3 ? atoi(argv[2]) : SAME_RUNS / 2);
	if (argc == 4 && !strcmp(argv[1], "send"))
		return send_frames(argv[2], atof(argv[3]), six);
	if (argc == 4 && !strcmp(argv[1], "drop"))
		return drop_frames(argv[2], atof(argv[3]), six);
	fprintf(stderr, "usage: steer-bench decide | groups [RUNS] | send|drop TAP SECONDS [6]\n");
	return 2;
}
