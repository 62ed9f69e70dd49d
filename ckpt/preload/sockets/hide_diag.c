// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a dump. CRIU asks sock_diag for all TCP sockets of the node, which takes longer
 * than its other work if thousands of them are hidden. A filter limits the reply to the remote ports in
 * FASTPATH_PORTS. If the filter omits a socket that CRIU needs, the dump fails.
 */
#include <fcntl.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/fastpath/image.h"
#include "ckpt/preload/memory/memory.h"
#include "ckpt/preload/record.h"
#include "ckpt/preload/sockets/outer.h"
#include "userland/lib/util/cleanup.h"

int criu_get_image_dir(void) __attribute__((weak));

struct request {
	struct nlmsghdr header;
	struct inet_diag_req_v2 body;
};

/* The kernel accepts a socket if the program reaches its end, and rejects it if it jumps past the end. */
struct port_test {
	struct inet_diag_bc_op compare, port, accept;
};

struct filtered_request {
	struct request request;
	struct nlattr filter;
	struct port_test test[FASTPATH_PORTS_MAX];
};

static uint16_t ports[FASTPATH_PORTS_MAX];
static size_t n_ports;

static bool is_tcp_dump(const struct msghdr *m)
{
	const struct request *r = m->msg_iovlen == 1 ? m->msg_iov->iov_base : nullptr;

	return r && m->msg_iov->iov_len == sizeof(*r) && m->msg_namelen == sizeof(struct sockaddr_nl) &&
	       ((const struct sockaddr_nl *)m->msg_name)->nl_family == AF_NETLINK &&
	       r->header.nlmsg_type == SOCK_DIAG_BY_FAMILY && r->header.nlmsg_flags & NLM_F_DUMP &&
	       (r->body.sdiag_family == AF_INET || r->body.sdiag_family == AF_INET6) &&
	       r->body.sdiag_protocol == IPPROTO_TCP;
}

/* The file is removed, because it is no part of the images. */
static void load_ports(int dir)
{
	_close_ int fd = openat(dir, FASTPATH_PORTS, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	ssize_t n = fd < 0 ? -1 : read(fd, ports, sizeof(ports));

	if (n <= 0)
		return;
	n_ports = (size_t)n / sizeof(*ports);
	unlinkat(dir, FASTPATH_PORTS, 0);
}

static ssize_t send_filtered(int fd, struct msghdr m, int flags)
{
	const uint16_t step = sizeof(struct inet_diag_bc_op), size = sizeof(struct port_test);
	struct filtered_request r = {
		.filter = {(uint16_t)(NLA_HDRLEN + n_ports * size), INET_DIAG_REQ_BYTECODE}};

	memcpy(&r.request, m.msg_iov->iov_base, sizeof(r.request));
	r.request.header.nlmsg_len = sizeof(r.request) + r.filter.nla_len;
	for (size_t i = 0; i < n_ports; i++) {
		uint16_t later = (uint16_t)((n_ports - i - 1) * size);

		r.test[i] = (struct port_test){{INET_DIAG_BC_D_EQ, 2 * step, later ? size : size + step},
					       {.no = ports[i]},
					       {INET_DIAG_BC_JMP, step, step + later}};
	}
	m.msg_iov = &(struct iovec){&r, r.request.header.nlmsg_len};
	return syscall(SYS_sendmsg, fd, &m, flags) < 0 ? -1 : (ssize_t)sizeof(r.request);
}

EXPORTED ssize_t sendmsg(int fd, const struct msghdr *m, int flags)
{
	shm_segments_replace_memfd_on_fill_request(m);
	outer_diag_is_tcp = criu_get_image_dir && is_tcp_dump(m);
	if (!outer_diag_is_tcp)
		return syscall(SYS_sendmsg, fd, m, flags);
	load_ports(criu_get_image_dir());
	return n_ports ? send_filtered(fd, *m, flags) : syscall(SYS_sendmsg, fd, m, flags);
}
