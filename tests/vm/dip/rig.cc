// SPDX-License-Identifier: GPL-2.0
#include "tests/vm/dip/rig.h"

#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <fcntl.h>
#include <linux/if_ether.h>
#include <linux/if_link.h>
#include <linux/if_packet.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstring>
#include <stdexcept>

#include "userland/netd/system/bpf/dip_bpf_int.h"

namespace dip_rig {

static const size_t BATCH = 256; /* less than the queue length of a TAP device */

static int must(int result, const std::string &what)
{
	if (result < 0)
		throw std::runtime_error(what + ": " + strerror(result == -1 ? errno : -result) + "; " +
					 dip_bpf_last_error());
	return result;
}

void sh(const std::string &command)
{
	if (system(command.c_str()))
		throw std::runtime_error(command);
}

bool with_module()
{
	return getenv("DIP_MODULE");
}

const steer::Vector &vector_of(const std::string &file)
{
	static const std::vector<steer::Vector> all = steer::load_all();

	for (auto &v : all)
		if (v.file.find("/" + file + ".txt") != std::string::npos)
			return v;
	throw std::runtime_error("no vectors " + file);
}

Bytes summed(Bytes f)
{
	size_t end = f.size() >= 34 ? 14 + (f[14] & 15) * 4 : 0;
	uint32_t sum = 0;

	if (end < 34 || end > f.size() || f[12] != 0x08 || f[13] != 0)
		return f;
	f[24] = f[25] = 0;
	for (size_t i = 14; i < end; i += 2)
		sum += f[i] << 8 | f[i + 1];
	sum = (sum & 0xffff) + (sum >> 16);
	sum = ~(sum + (sum >> 16));
	f[24] = sum >> 8;
	f[25] = sum;
	return f;
}

std::ostream &operator<<(std::ostream &s, const Fate &f)
{
	for (auto &c : f.counted)
		s << c.first << " " << c.second << ", ";
	return s << f.taken << " taken, " << f.sent.size() << " sent, " << f.held.size() << " held";
}

static int tap(const char *name)
{
	int fd = must(open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC), "/dev/net/tun");
	ifreq rq{};

	strcpy(rq.ifr_name, name);
	rq.ifr_flags = IFF_TAP | IFF_NO_PI;
	must(ioctl(fd, TUNSETIFF, &rq), name);
	sh(std::string("ip link set ") + name + " address 02:00:00:00:00:02 up");
	return fd;
}

/*
 * With a protocol, the socket receives packets that passed the device's ingress hooks. With 0, it only
 * sends.
 */
static int packet_socket(int ifindex, uint16_t protocol)
{
	int fd = must(socket(AF_PACKET, (protocol ? SOCK_DGRAM : SOCK_RAW) | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
		      "packet socket");
	sockaddr_ll at{};

	at.sll_family = AF_PACKET;
	at.sll_protocol = htons(protocol);
	at.sll_ifindex = ifindex;
	must(bind(fd, (sockaddr *)&at, sizeof(at)), "bind");
	return fd;
}

Rig::Rig()
{
	dip_bpf_opts o{};

	must(unshare(CLONE_NEWNET), "a network namespace");
	sh("echo 1 >/proc/sys/net/ipv6/conf/default/disable_ipv6; echo 0 >/proc/sys/net/ipv4/ip_forward");
	wire_fd_ = tap("wire");
	queue_fd_ = tap("queue");
	wire = if_nametoindex("wire");
	queue = if_nametoindex("queue");
	out_fd_ = packet_socket(wire, 0);
	for (uint16_t protocol : {ETH_P_IP, ETH_P_IPV6, ETH_P_ARP})
		stack_fds_.push_back(packet_socket(wire, protocol));
	o.flow_bits = 10;
	o.no_pin = true;
	must(dip_bpf_load(&bpf, &o, 2, nullptr), "programs");
	mem = dip_bpf_get_tables(bpf);
}

Rig &Rig::get()
{
	static Rig *rig = new Rig;

	return *rig;
}

void Rig::use(int parts)
{
	auto link = [&](dip_prog prog, int ifindex, bpf_attach_type type, uint32_t flags = 0) {
		LIBBPF_OPTS(bpf_link_create_opts, opts, .flags = flags);

		links_.push_back(must(bpf_link_create(dip_bpf_prog_fd(bpf, prog), ifindex, type, &opts),
				      dip_bpf_prog_name(prog)));
	};

	for (; !links_.empty(); links_.pop_back()) {
		bpf_link_detach(links_.back());
		close(links_.back());
	}
	if (parts_ & MODULE)
		must(dip_module_detach_device(0), "detach");
	parts_ = parts;
	if (parts & XDP)
		link(DIP_PROG_XDP, wire, BPF_XDP, XDP_FLAGS_DRV_MODE);
	if (parts & TC) {
		link(DIP_PROG_TC_IN, wire, BPF_TCX_INGRESS);
		link(DIP_PROG_TC_OUT, wire, BPF_TCX_EGRESS);
		link(DIP_PROG_TC_TAP, queue, BPF_TCX_INGRESS);
		link(DIP_PROG_TC_BACK, queue, BPF_TCX_EGRESS);
	}
	if (parts & MODULE) {
		must(dip_module_attach_device(bpf, wire, SSI_DIP_INTERFACE), "attach");
		must(dip_module_attach_device(bpf, queue, SSI_DIP_QUEUE), "attach");
	}
	forget();
}

void Rig::forget()
{
	for (bpf_map *map : {bpf->skel->maps.dip_asked, bpf->skel->maps.dip_frags})
		for (char key[64]; !bpf_map_get_next_key(bpf_map__fd(map), nullptr, key);)
			bpf_map_delete_elem(bpf_map__fd(map), key);
}

/*
 * Reloads the tables only if they differ from the previous vector's, because clearing them is slow under
 * emulation.
 */
void Rig::tables(const steer::Vector &v)
{
	static std::vector<std::string> standing;

	if (standing != v.tables) {
		must(dip_tables_init(mem, 2), "tables");
		steer::setup(mem, v);
		standing = v.tables;
	}
	dip_set_node_lease_expiry(mem, v.lease ? ~0ull : 0);
	for (auto &side : mem->conf->vips)
		for (auto &vip : side)
			vip.ifindex = vip.ifindex ? wire : 0;
	if (mem->conf->hold_ifindex)
		dip_tables_set_hold_device_ifindex(mem, queue);
	forget();
}

struct dip_tables Rig::view() const
{
	return {mem->conf, mem->ports, mem->flows, mem->flow_mask, mem->groups};
}

void Rig::put(From from, const Bytes &frame)
{
	int fd = from == From::WIRE ? wire_fd_ : from == From::QUEUE ? queue_fd_ : out_fd_;

	/* ENOBUFS means that a hook dropped the frame */
	if (write(fd, frame.data(), frame.size()) < 0 && errno != ENOBUFS)
		must(-1, "a frame");
}

static void drain(int fd, Frames &to)
{
	static uint8_t frame[1 << 17];

	for (ssize_t n; (n = read(fd, frame, sizeof(frame))) > 0;)
		to.emplace_back(frame, frame + n);
}

/*
 * Returns the number of packets received since the last call, including those dropped for lack of buffer
 * space.
 */
static unsigned packets_of(int fd)
{
	tpacket_stats stats{};
	socklen_t len = sizeof(stats);

	must(getsockopt(fd, SOL_PACKET, PACKET_STATISTICS, &stats, &len), "statistics");
	return stats.tp_packets;
}

Fate Rig::run(From from, const Frames &frames)
{
	dip_stats before, after;
	Fate fate;

	drain(wire_fd_, fate.sent);
	drain(queue_fd_, fate.held);
	fate = {};
	last_taken();
	for (int fd : stack_fds_)
		packets_of(fd);
	must(dip_bpf_read_total_stats(bpf, &before), "counters");
	for (size_t i = 0; i < frames.size(); i++) {
		put(from, frames[i]);
		if ((i + 1) % BATCH && i + 1 < frames.size())
			continue;
		drain(wire_fd_, fate.sent);
		drain(queue_fd_, fate.held);
	}
	must(dip_bpf_read_total_stats(bpf, &after), "counters");
	for (int fd : stack_fds_)
		fate.taken += packets_of(fd);
	for (int dir : {DIP_IN, DIP_OUT})
		for (int r = 0; r < DIP_REASONS_MAX; r++)
			if (uint64_t n = after.reason[dir][r] - before.reason[dir][r])
				fate.counted[(dir == DIP_IN ? "in " : "out ") +
					     std::string(steer::reason_name(r))] = n;
	return fate;
}

Bytes Rig::last_taken(bool *host)
{
	static uint8_t packet[1 << 17];
	sockaddr_ll from{};
	socklen_t len = sizeof(from);
	Bytes last;

	for (int fd : stack_fds_)
		for (ssize_t n; (n = recvfrom(fd, packet, sizeof(packet), 0, (sockaddr *)&from, &len)) >= 0;)
			last.assign(packet, packet + n);
	if (host)
		*host = !last.empty() && from.sll_pkttype == PACKET_HOST;
	return last;
}

} // namespace dip_rig
