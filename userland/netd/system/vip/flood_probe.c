// SPDX-License-Identifier: GPL-2.0
#include "flood_probe.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

struct probe {
	struct ethhdr eth;
	uint8_t kind;
	char text[ETH_ZLEN - ETH_HLEN - 1]; /* explains the frame in packet captures */
};

static int set_filter(int fd, struct sock_filter *code, unsigned short n)
{
	struct sock_fprog prog = {n, code};

	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &prog, sizeof(prog)) ? -errno : 0;
}

int flood_probe_open(int ifindex)
{
	struct sockaddr_ll at = {
		.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_802_EX1), .sll_ifindex = ifindex};
	_close_ int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct sock_filter none = BPF_STMT(BPF_RET | BPF_K, 0);
	int least = 0; /* minimal buffer; frames that do not fit are still counted */

	if (fd < 0 || set_filter(fd, &none, 1) ||
	    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &least, sizeof(least)) ||
	    bind(fd, (struct sockaddr *)&at, sizeof(at)))
		return -errno;
	return take_fd(fd);
}

int flood_probe_listen(int fd, const uint8_t mac[6], enum flood_kind kind)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K,
			 (uint32_t)mac[0] << 24 | mac[1] << 16 | mac[2] << 8 | mac[3], 0, 5),
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 4),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, mac[4] << 8 | mac[5], 0, 3),
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, offsetof(struct probe, kind)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, kind, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, 1),
		BPF_STMT(BPF_RET | BPF_K, 0),
	};

	return set_filter(fd, code, ARRAY_SIZE(code));
}

unsigned int flood_probe_received(int fd)
{
	struct tpacket_stats stats = {};
	socklen_t len = sizeof(stats);

	return getsockopt(fd, SOL_PACKET, PACKET_STATISTICS, &stats, &len) ? 0 : stats.tp_packets;
}

unsigned int flood_probe_send(int fd, const uint8_t to[6], const uint8_t from[6], enum flood_kind kind,
			      unsigned int n)
{
	struct probe p = {.eth.h_proto = htons(ETH_P_802_EX1),
			  .kind = kind,
			  .text = "netssi: does this segment flood?"};
	unsigned int sent = 0;

	memcpy(p.eth.h_dest, to, ETH_ALEN);
	memcpy(p.eth.h_source, from, ETH_ALEN);
	/* A software switch that drops a frame may report ENOBUFS. Count such frames as sent. */
	while (n--)
		sent += send(fd, &p, sizeof(p), MSG_DONTWAIT) > 0 || errno == ENOBUFS;
	return sent;
}
