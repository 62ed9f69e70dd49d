// SPDX-License-Identifier: GPL-2.0
/*
 * The SMC-R transport: the kernel's stream sockets over RDMA. A connection starts as TCP, and silently remains TCP
 * if either end has no suitable device. An SMC listener therefore also accepts plain TCP.
 */
#include <errno.h>
#include <linux/smc.h>
#include <linux/smc_diag.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "transport.h"
#include "userland/lib/kernel/net/genl.h"
#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/util/cleanup.h"

#define PREFIX_LEN    (sizeof(TRANSPORT_SMC_PREFIX) - 1)
#define ENTERPRISE_ID "NETSSI"
#define LINGER_S      120

static int smc_socket(int family)
{
	int fd = socket(AF_SMC, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC,
			family == AF_INET6 /* SMCPROTO_SMC6 */);

	return fd < 0 ? -errno : fd;
}

static bool is_smc(int fd)
{
	int domain = 0;

	getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &(socklen_t){sizeof(domain)});
	return domain == AF_SMC;
}

static bool smc_takes(const char *address)
{
	return !strncmp(address, TRANSPORT_SMC_PREFIX, PREFIX_LEN);
}

static int smc_listen(const char *address)
{
	return transport_inet_listen(address + PREFIX_LEN, smc_socket);
}

static int smc_connect(const char *address)
{
	return transport_inet_connect(address + PREFIX_LEN, smc_socket);
}

static void smc_accepted(int fd, char peer[TRANSPORT_ADDRESS_MAX])
{
	transport_tcp.accepted(fd, peer);
}

const struct transport_ops transport_smc = {
	.name = "smc",
	.takes = smc_takes,
	.listen = smc_listen,
	.connect = smc_connect,
	.accepted = smc_accepted,
};

/* ---- whether a connection uses RDMA ---- */

struct mode_search {
	uint64_t inode;
	bool rdma;
};

static int on_socket(const struct nlmsghdr *nlh, void *arg)
{
	const struct smc_diag_msg *msg = mnl_nlmsg_get_payload(nlh);
	struct mode_search *search = arg;

	if (mnl_nlmsg_get_payload_len(nlh) >= sizeof(*msg) && msg->diag_inode == search->inode)
		search->rdma = msg->diag_mode == SMC_DIAG_MODE_SMCR;
	return MNL_CB_OK;
}

/* Returns 1 if the socket uses RDMA, 0 if not, or a negative errno. */
static int uses_rdma(int fd)
{
	const struct smc_diag_req body = {.diag_family = AF_SMC};
	struct sock_diag_request request;
	struct mode_search search = {0};
	struct stat st;
	struct nl *nl;
	int r = fstat(fd, &st) < 0 ? -errno : nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl);

	static_assert(sizeof(body) <= sizeof(request) - sizeof(request.header), "the request must fit");
	if (r)
		return r;
	search.inode = st.st_ino;
	r = nl_dump(nl, sock_diag_put(&request, NLM_F_DUMP, &body, sizeof(body)), nullptr, on_socket,
		    &search);
	nl_close(nl);
	return r ?: search.rdma;
}

const char *transport_negotiated_protocol_name(const char *address, int fd)
{
	return !smc_takes(address) ? transport_name_for_address(address)
	       : uses_rdma(fd) > 0 ? "smc-r"
				   : "tcp";
}

/* ---- setup ---- */

/* RoCE v2 requires SMC-R version 2, which the kernel only negotiates with peers that share an enterprise ID. */
static int add_enterprise_id(void)
{
	char id[SMC_MAX_EID_LEN + 1];
	struct nlmsghdr *nlh;
	struct genl *g;
	int r = genl_open(SMC_GENL_FAMILY_NAME, SMC_GENL_FAMILY_VERSION, &g);

	if (r < 0)
		return r;
	snprintf(id, sizeof(id), "%-*s", SMC_MAX_EID_LEN, ENTERPRISE_ID);
	nlh = genl_message(g, SMC_NETLINK_ADD_UEID, 0);
	mnl_attr_put_strz(nlh, SMC_NLA_EID_TABLE_ENTRY, id);
	r = genl_talk(g, nlh, nullptr, nullptr);
	genl_close(g);
	return r == -EEXIST || r == -ERANGE /* the administrator's IDs fill the table */ ? 0 : r;
}

int transport_smc_setup_modules(void)
{
	_close_ int fd = smc_socket(AF_INET);
	int r = fd < 0 ? fd : uses_rdma(fd);

	return r < 0 ? r : add_enterprise_id();
}

/* ---- closing ---- */

void transport_enable_flush_on_close(int fd)
{
	const struct linger linger = {.l_onoff = 1, .l_linger = LINGER_S};

	if (is_smc(fd))
		setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger));
}

static void *close_main(void *fd)
{
	close((int)(intptr_t)fd);
	return nullptr;
}

void transport_close(int fd)
{
	sigset_t all, old;
	pthread_t thread;

	if (!is_smc(fd)) {
		close(fd);
		return;
	}
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	if (pthread_create(&thread, nullptr, close_main, (void *)(intptr_t)fd))
		close(fd);
	else
		pthread_detach(thread);
	pthread_sigmask(SIG_SETMASK, &old, nullptr);
}
