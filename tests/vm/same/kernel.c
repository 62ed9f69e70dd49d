// SPDX-License-Identifier: GPL-2.0
/*
 * Checks of the interaction with other kernel features: TCP_INFO, kTLS, socket filters, packet capture,
 * zero-copy and TCP_REPAIR.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/sock_diag.h>
#include <linux/tcp.h>
#include <linux/tls.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/vm/same/same.h"

#ifndef SOL_TCP
#define SOL_TCP 6
#endif
#ifndef SOL_TLS
#define SOL_TLS 282
#endif

static void exchange(struct pair *p)
{
	char got[4] = "";

	write_all(p->caller, "abc", 3);
	read_all(p->callee, got, 3);
	say("%s", got);
	write_all(p->callee, "def", 3);
	read_all(p->caller, got, 3);
	say("%s", got);
}

static struct tcp_info info_of(int fd)
{
	struct tcp_info info = {0};
	socklen_t len = sizeof(info);

	getsockopt(fd, SOL_TCP, TCP_INFO, &info, &len);
	return info;
}

static void check_tcp_info(struct pair *p)
{
	struct tcp_info a, b;

	exchange(p);
	exchange(p);
	a = info_of(p->caller);
	b = info_of(p->callee);
	say("state %d %d", a.tcpi_state, b.tcpi_state);
	say("received %d %d", (int)a.tcpi_bytes_received, (int)b.tcpi_bytes_received);
	say("sent %d %d", (int)a.tcpi_bytes_sent, (int)b.tcpi_bytes_sent);
	say("again %d %d", a.tcpi_total_retrans, b.tcpi_total_retrans);
	say("lost %d %d", a.tcpi_lost, b.tcpi_lost);
}

static void encrypted(struct pair *p)
{
	struct tls12_crypto_info_aes_gcm_128 keys = {
		.info = {.version = TLS_1_2_VERSION, .cipher_type = TLS_CIPHER_AES_GCM_128}};

	exchange(p);
	say_result("caller", setsockopt(p->caller, SOL_TCP, TCP_ULP, "tls", 4) ? -errno : 0);
	say_result("callee", setsockopt(p->callee, SOL_TCP, TCP_ULP, "tls", 4) ? -errno : 0);
	exchange(p);
	say_result("send", setsockopt(p->caller, SOL_TLS, TLS_TX, &keys, sizeof(keys)) ? -errno : 0);
	say_result("receive", setsockopt(p->callee, SOL_TLS, TLS_RX, &keys, sizeof(keys)) ? -errno : 0);
	exchange(p);
}

/* A socket filter drops everything, and TCP retransmits until the filter is removed. */
static void filtered(struct pair *p)
{
	struct sock_filter none = BPF_STMT(BPF_RET | BPF_K, 0);
	struct sock_fprog prog = {1, &none};

	exchange(p);
	say_result("attach", setsockopt(p->callee, SOL_SOCKET, SO_ATTACH_FILTER, &prog, sizeof(prog)));
	write_all(p->caller, "abc", 3);
	usleep(20000);
	say_events(p->callee, POLLIN, false);
	setsockopt(p->callee, SOL_SOCKET, SO_DETACH_FILTER, &prog, sizeof(prog));
	say_events(p->callee, POLLIN, true);
}

/* A packet capture that starts on an established connection must see its data. */
static void captured(struct pair *p)
{
	static const char word[] = "for the capture";
	char frame[256], got[sizeof(word)];
	bool seen = false;
	ssize_t n;
	int fd;

	exchange(p);
	fd = socket(AF_PACKET, SOCK_RAW, htons(ETH_P_ALL));
	usleep(20000); /* longer than one jiffy */
	write_all(p->caller, word, sizeof(word));
	read_all(p->callee, got, sizeof(word));
	while (!seen && (n = recv(fd, frame, sizeof(frame), MSG_DONTWAIT)) > 0)
		seen = memmem(frame, (size_t)n, word, sizeof(word));
	say(seen ? "seen" : "not seen");
	close(fd);
	exchange(p);
}

static void without_copy(struct pair *p)
{
	char room[256], got[4] = "";
	struct msghdr m = {.msg_control = room, .msg_controllen = sizeof(room)};
	int on = 1;

	say_result("option", setsockopt(p->caller, SOL_SOCKET, SO_ZEROCOPY, &on, sizeof(on)));
	write_all(p->caller, "x", 1);
	read_all(p->callee, got, 1);
	say_result("send", send(p->caller, "abc", 3, MSG_ZEROCOPY));
	read_all(p->callee, got, 3);
	say("%s", got);
	say_events(p->caller, POLLERR, true);
	say_result("notice", recvmsg(p->caller, &m, MSG_ERRQUEUE));
	exchange(p);
}

bool clear_options(int fd)
{
	struct tcp_md5sig key = {.tcpm_keylen = 1};
	struct {
		struct cmsghdr head;
		int value[2];
	} hops = {{CMSG_LEN(sizeof(int)), IPPROTO_IPV6, IPV6_HOPLIMIT}, {64}};
	socklen_t len = sizeof(key.tcpm_addr);

	if (getpeername(fd, (struct sockaddr *)&key.tcpm_addr, &len) ||
	    setsockopt(fd, SOL_TCP, TCP_MD5SIG, &key, sizeof(key)))
		return false;
	key.tcpm_keylen = 0;
	return !setsockopt(fd, SOL_TCP, TCP_MD5SIG, &key, sizeof(key)) &&
	       !setsockopt(fd, IPPROTO_IP, IP_OPTIONS, NULL, 0) &&
	       (key.tcpm_addr.ss_family != AF_INET6 ||
		!setsockopt(fd, IPPROTO_IPV6, IPV6_2292PKTOPTIONS, &hops, sizeof(hops)));
}

static unsigned int sequence(int fd, int queue)
{
	unsigned int seq = 0;
	socklen_t len = sizeof(seq);

	setsockopt(fd, SOL_TCP, TCP_REPAIR_QUEUE, &queue, sizeof(queue));
	getsockopt(fd, SOL_TCP, TCP_QUEUE_SEQ, &seq, &len);
	return seq;
}

/* Reads the socket state in repair mode, as CRIU does. */
static void repaired(struct pair *p)
{
	int on = 1, off = TCP_REPAIR_OFF_NO_WP;
	struct tcp_repair_window a, b;
	socklen_t len = sizeof(a);
	char got[4] = "";

	exchange(p);
	write_all(p->caller, "abc", 3);
	say_events(p->callee, POLLIN, true);
	usleep(50000); /* the last ACK may be delayed by 40 ms */
	setsockopt(p->caller, SOL_TCP, TCP_REPAIR, &on, sizeof(on));
	setsockopt(p->callee, SOL_TCP, TCP_REPAIR, &on, sizeof(on));
	say("there %d", (int)(sequence(p->caller, TCP_SEND_QUEUE) - sequence(p->callee, TCP_RECV_QUEUE)));
	say("back %d", (int)(sequence(p->callee, TCP_SEND_QUEUE) - sequence(p->caller, TCP_RECV_QUEUE)));
	say_result("peek", recv(p->callee, got, 3, MSG_PEEK | MSG_DONTWAIT) < 0 ? -errno : 3);
	getsockopt(p->caller, SOL_TCP, TCP_REPAIR_WINDOW, &a, &len);
	getsockopt(p->callee, SOL_TCP, TCP_REPAIR_WINDOW, &b, &len);
	say("%s", a.snd_wnd <= b.rcv_wnd && b.snd_wnd <= a.rcv_wnd && a.snd_wnd && b.snd_wnd
			  ? "windows agree"
			  : "windows differ");
	setsockopt(p->caller, SOL_TCP, TCP_REPAIR, &off, sizeof(off));
	setsockopt(p->callee, SOL_TCP, TCP_REPAIR, &off, sizeof(off));
	read_all(p->callee, got, 3);
	say("%s", got);
	exchange(p);
}

/*
 * Large segments, forced with MSG_EOR, grow the window to the size of the receive buffer. Writes of the
 * size of a TLS record then use only half of the memory that they are charged for.
 */
bool offers_too_much(struct pair *p)
{
	static unsigned char data[60000];
	uint32_t memory[SK_MEMINFO_VARS], window;
	socklen_t len = sizeof(memory);
	uint64_t before;

	for (int i = 0; i < 30; i++)
		read_all(p->callee, data, (size_t)send(p->caller, data, sizeof(data), MSG_EOR));
	exchange_once(p);
	before = short_calls();
	do {
		write_all(p->caller, data, 16406);
		getsockopt(p->callee, SOL_SOCKET, SO_MEMINFO, memory, &len);
	} while (memory[SK_MEMINFO_RMEM_ALLOC] < memory[SK_MEMINFO_RCVBUF] / 2);
	window = info_of(p->caller).tcpi_snd_wnd;
	printf("a window of %u bytes, with %u of %u taken\n", window, memory[SK_MEMINFO_RMEM_ALLOC],
	       memory[SK_MEMINFO_RCVBUF]);
	return short_calls() == before || window + memory[SK_MEMINFO_RMEM_ALLOC] > memory[SK_MEMINFO_RCVBUF];
}

const struct question about_kernel[] = {
	{"TCP_INFO", check_tcp_info},
	{"TLS in the kernel", encrypted},
	{"a socket filter", filtered},
	{"a capture", captured},
	{"zero copy", without_copy},
	{"TCP_REPAIR", repaired},
	{NULL, NULL},
};
