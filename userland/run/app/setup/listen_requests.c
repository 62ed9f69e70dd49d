// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/setup/listen_requests.h"

#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <errno.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/pidfd.h>

#include <ssi/core.h>
#include <ssi/dip.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/proto/messages/network.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/cleanup.h"
#include "userland/run/app/run.h"
#include "userland/run/system/loop.h"

#define LINKS DIP_PIN_DIR "/links"

constexpr int RETRY_MS = 100;

union address {
	struct sockaddr any;
	struct sockaddr_in in;
	struct sockaddr_in6 in6; /* its port has the same offset */
};

static bool kernel_waits(void)
{
	return access(LINKS "/dip_claim_listen", F_OK) == 0;
}

/* Without a VIP, no port is claimed, so the call must not depend on netd. */
static bool has_vip(void)
{
	_close_ int map = bpf_obj_get(DIP_PIN_DIR "/dip_conf");
	_free_ struct dip_conf *conf = must(malloc(sizeof(*conf)));
	struct bpf_map_info info = {};

	if (bpf_map_get_info_by_fd(map, &info, &(__u32){sizeof(info)}) < 0)
		return false;
	return info.value_size != sizeof(*conf) || bpf_map_lookup_elem(map, &(__u32){0}, conf) < 0 ||
	       conf->vip_used;
}

/* With --calls all, a container runtime in the application may need the only listener that Linux allows. */
bool listen_requests_are_needed(void)
{
	return !run.opts.calls_all && !kernel_waits();
}

/* Returns 0 after an error. */
static uint64_t option_of(int sock, int level, int name)
{
	uint64_t value = 0; /* all supported architectures are little-endian */

	getsockopt(sock, level, name, &value, &(socklen_t){sizeof(value)});
	return value;
}

/* listen() would choose a port for an unbound socket, but the claim needs it earlier. */
static bool read_address(int sock, union address *a)
{
	socklen_t length = sizeof(*a);

	if (getsockname(sock, &a->any, &length) < 0 ||
	    (a->any.sa_family != AF_INET && a->any.sa_family != AF_INET6))
		return false;
	return a->in.sin_port ||
	       (bind(sock, &a->any, length) == 0 && getsockname(sock, &a->any, &length) == 0);
}

/* Returns false for a loopback address. */
static bool format_address(const union address *a, char text[INET6_ADDRSTRLEN])
{
	const struct in6_addr *six = &a->in6.sin6_addr;
	const uint8_t *four = a->any.sa_family == AF_INET ? (const uint8_t *)&a->in.sin_addr
			      : IN6_IS_ADDR_V4MAPPED(six) ? six->s6_addr + 12
							  : nullptr;

	if (four)
		return *four != IN_LOOPBACKNET && inet_ntop(AF_INET, four, text, INET6_ADDRSTRLEN);
	return !IN6_IS_ADDR_LOOPBACK(six) && inet_ntop(AF_INET6, six, text, INET6_ADDRSTRLEN);
}

/* The caller may have been killed. */
static bool is_waiting(int listener, const struct seccomp_notif *call)
{
	return ioctl(listener, SECCOMP_IOCTL_NOTIF_ID_VALID, &call->id) == 0;
}

/* The socket is not kept while the call waits, because a migration would find it shared with an outside process. */
json_t *listen_request_describe(int listener, const struct seccomp_notif *call)
{
	const pid_t pid = (pid_t)procfs_status((pid_t)call->pid, "Tgid", 0, 0);
	_close_ int process = pidfd_open(pid, 0), sock = pidfd_getfd(process, (int)call->data.args[0], 0);
	char text[INET6_ADDRSTRLEN];
	union address a = {};

	if (!is_waiting(listener, call) || kernel_waits()) /* the PID may have been reused */
		return nullptr;
	if (option_of(sock, SOL_SOCKET, SO_PROTOCOL) != IPPROTO_TCP ||
	    option_of(sock, SOL_SOCKET, SO_ACCEPTCONN) || !read_address(sock, &a) ||
	    !format_address(&a, text) || !has_vip())
		return nullptr;
	return ARGUMENTS(port_await, .app = run.opts.name, .pid = (uint32_t)pid,
			 .cookie = option_of(sock, SOL_SOCKET, SO_COOKIE), .addr = text,
			 .only6 = option_of(sock, IPPROTO_IPV6, IPV6_V6ONLY), .port = ntohs(a.in.sin_port));
}

/* Returns -EAGAIN if netd has not decided. */
static int ask_once(json_t *question, int ms)
{
	json_auto_t *request = netdclient_request(port_await_command_call.name, question), *reply = nullptr;
	const int fd = netdclient_connect(SOCK_NONBLOCK);
	struct jsonline line;
	json_t *result;

	if (fd < 0)
		return -EAGAIN;
	jsonline_init(&line, fd);
	if (jsonline_send(&line, request, nullptr, 0) == 0 && poll(&(struct pollfd){fd, POLLIN}, 1, ms) > 0)
		jsonline_recv(&line, &reply);
	jsonline_close(&line);
	if (error_kind_of(reply) ==
	    KIND_UNKNOWN_REQUEST) /* COMPAT(0.6): its netd claims the port afterwards. */
		return 0;
	result = json_array_get(json_object_get(reply, "result"), 0);
	return result ? -DECODE(port_await_reply, result).error : -EAGAIN;
}

int listen_request_ask(int listener, const struct seccomp_notif *call, json_t *question)
{
	const int64_t end = loop_now_ms() + SSI_CLAIM_LIMIT_MS;
	int err = -EAGAIN;

	for (int64_t left; (left = end - loop_now_ms()) > 0 && is_waiting(listener, call) &&
			   (err = ask_once(question, (int)left)) == -EAGAIN;)
		poll(nullptr, 0, RETRY_MS);
	return err;
}
