// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the data path with Ethernet frames. This covers the parser, the steering decision, the XDP program
 * (which must reach the same verdict), and the separate parsers in the hold queue and the probes.
 * Each frame ends at a guard page. The first input byte selects the lease state and the local node number.
 */
#include <linux/bpf.h>
#include <stdlib.h>
#include <sys/mman.h>

#include <ssi/dip_steer.h>

#include "userland/netd/system/bpf/dip_tables.h"

#undef __always_inline
#define __always_inline inline __attribute__((always_inline))
#define __noinline	__attribute__((noinline))

/* Userspace replacements for dip_maps.h and dip_trace.h. */
#define SSI_BPF_DIP_MAPS_H
#define SSI_BPF_DIP_TRACE_H
#define DIP_WHERE_XDP	     0
#define TRACE_WHAT(r, where) 0
#define trace_on(conf)	     0
#define trace_xdp(...)
static struct dip_table_pointers mem;
static __u64 now = 1000;
static unsigned int counted;

static struct dip_tables dip_tables(void)
{
	return (struct dip_tables){mem.conf, mem.ports, mem.flows, mem.flow_mask, mem.groups};
}

static void dip_count(enum dip_dir dir, __u32 reason, __u32 vip)
{
	counted = reason;
}

static __u64 bpf_jiffies64(void)
{
	return now;
}

#include "bpf/datapath/dip_xdp.h"
#include "userland/netd/system/hold/hold_tap.c"
#include "userland/netd/system/vip/vips_frame.h"

void hold_device_quiet(void)
{
}

#define FLOWS 16

static void expect(bool ok)
{
	if (!ok)
		abort();
}

static void add_vip(const char *text, int shared)
{
	struct dip_vip_spec s = {.mac = {shared ? 3 : 2, 0x53, 0x53, 0x49, 0, 0x64}, .ifindex = 1};
	struct ipaddr a;

	expect(ipaddr_parse(text, &a));
	s.family = a.family;
	s.addr = ipaddr_dip(&a);
	expect(dip_vip_add(&mem, &s) >= 0);
}

/* Put ports 0 to 63 of every VIP into a mix of all states. */
static void fill_tables(void)
{
	static const uint16_t live[] = {1, 2, 3};

	for (unsigned int vip = 0; vip < 4; vip++) {
		for (unsigned int port = 0; port < 64; port++) {
			if (port % 4 == 1)
				dip_port_slot_set_owner(&mem, vip, port & 8, port, 1 + port % 3, 1,
							port & 16);
			else if (port % 4 == 2)
				dip_port_slot_set_packet_hold(&mem, vip, port & 8, port, 1 + port % 3,
							      1 + port / 4 % 3, 1);
		}
	}
	dip_assign_default_responders(&mem, live, 3);
	dip_tables_set_hold_device_ifindex(&mem, 1);
}

static void make_tables(void)
{
	if (mem.conf)
		return;
	mem.conf = calloc(1, sizeof(*mem.conf));
	mem.ports = calloc(DIP_SLOTS, sizeof(*mem.ports));
	mem.flows = calloc(FLOWS, sizeof(*mem.flows));
	mem.flow_mask = FLOWS - 1;
	expect(mem.conf && mem.ports && mem.flows && !dip_tables_init(&mem, 2));
	add_vip("10.77.0.100", 1);
	add_vip("fd77::100", 1);
	add_vip("10.77.0.101", 0);
	add_vip("fd77::101", 0);
	fill_tables();
}

/*
 * Copy the frame so that it ends at a guard page. The copy is below 4 GB because struct xdp_md holds 32-bit
 * pointers.
 */
static uint8_t *copy_before_guard_page(const uint8_t *data, size_t size)
{
	static uint8_t *room;
	static const size_t page = 4096, pages = 17;

	if (!room) {
		room = mmap(NULL, (pages + 1) * page, PROT_READ | PROT_WRITE,
			    MAP_PRIVATE | MAP_ANONYMOUS | MAP_32BIT, -1, 0);
		expect(room != MAP_FAILED && !mprotect(room + pages * page, page, PROT_NONE));
	}
	return memcpy(room + pages * page - size, data, size);
}

static struct dip_result decide(const uint8_t *frame, size_t size, enum dip_dir dir, struct dip_flow *f)
{
	struct dip_tables t = dip_tables();
	struct dip_result r;

	*f = (struct dip_flow){0};
	dip_parse(f, frame, frame + size, size, dir);
	r = dir == DIP_IN ? dip_steer(&t, f, now) : dip_egress(&t, f, now);
	expect(r.verdict < DIP_VERDICT_COUNT && r.reason < DIP_REASON_COUNT && r.reason != DIP_R_NONE);
	return r;
}

/* XDP must drop other nodes' packets with the same reason as dip_steer(), and pass everything else to tc. */
static void check_xdp_agrees(const uint8_t *frame, size_t size, const struct dip_flow *f, struct dip_result r)
{
	struct xdp_md ctx = {.data = (__u32)(uintptr_t)frame, .data_end = (__u32)(uintptr_t)(frame + size)};
	bool drops = r.verdict == DIP_DROP && !(f->flags & DIP_F_FRAG) && r.reason != f->malformed &&
		     r.reason != DIP_R_PROBE;

	counted = DIP_R_NONE;
	expect(xdp_steer(&ctx) == (drops ? XDP_DROP : XDP_PASS));
	expect(counted == (drops ? r.reason : DIP_R_NONE));
}

/* The hold queue must assign each held packet to the right port. */
static void check_queue_agrees(const uint8_t *frame, size_t size, const struct dip_flow *f,
			       struct dip_result r)
{
	static struct tap tap;
	struct frame probe = {};
	struct hold_key key;
	bool known;

	memset(tap.trails, 0, sizeof(tap.trails));
	known = classify(&tap, frame, size, &key, &probe);
	if (r.verdict != DIP_HOLD || f->flags & (DIP_F_LATER | DIP_F_ERROR))
		return;
	expect(known && key.proto == f->proto && key.port == ntohs(f->lport) &&
	       key.addr.family == f->family && !memcmp(key.addr.addr, &f->laddr, ipaddr_len(&key.addr)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct ipaddr addr[2] = {{DIP_INET, {10, 77, 0, 100}},
					      {DIP_INET6, {0xfd, 0x77, [14] = 1}}};
	struct dip_result r;
	struct dip_flow f;
	uint8_t *frame;

	if (size < 2 || size > 65536)
		return 0;
	make_tables();
	dip_set_node_lease_expiry(&mem, data[0] & 1 ? 0 : 2000);
	dip_tables_set_own_node_number(&mem, 1 + (data[0] >> 1 & 3));
	frame = copy_before_guard_page(data + 1, --size);
	r = decide(frame, size, DIP_OUT, &f);
	expect(r.verdict != DIP_HOLD && r.verdict != DIP_FORWARD);
	r = decide(frame, size, DIP_IN, &f);
	check_xdp_agrees(frame, size, &f, r);
	if (size >= ETH_HLEN)
		check_queue_agrees(frame, size, &f, r);
	for (int i = 0; i < 2; i++)
		vips_frame_owner(frame, size, &addr[i]);
	return 0;
}
