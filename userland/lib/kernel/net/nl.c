// SPDX-License-Identifier: GPL-2.0
/*
 * Netlink request and reply handling; see nl.h. The kernel refuses a new dump until the previous one has
 * been read completely, and leftover messages would be mistaken for the next reply. Each request is
 * therefore read to its end, or the socket is drained.
 */
#include "nl.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include "userland/lib/util/clock.h"

/* Parsing state of the reply to one request. */
struct answer {
	mnl_cb_t cb;
	void *arg;
	bool ended, interrupted;
	int err; /* first error */
};

int nl_open(int bus, unsigned int groups, int flags, struct nl **out)
{
	struct nl *nl = calloc(1, sizeof(*nl));
	int on = 1, err;

	if (!nl)
		return -ENOMEM;
	nl->sock = mnl_socket_open2(bus, SOCK_CLOEXEC | flags);
	if (!nl->sock || mnl_socket_bind(nl->sock, groups, MNL_SOCKET_AUTOPID) < 0) {
		err = -errno;
		nl_close(nl);
		return err;
	}
	/* Kernels without these options report only the errno. */
	mnl_socket_setsockopt(nl->sock, NETLINK_EXT_ACK, &on, sizeof(on));
	mnl_socket_setsockopt(nl->sock, NETLINK_CAP_ACK, &on, sizeof(on));
	*out = nl;
	return 0;
}

void nl_close(struct nl *nl)
{
	if (!nl)
		return;
	if (nl->sock)
		mnl_socket_close(nl->sock);
	free(nl);
}

/* ---- ACK and NLMSG_DONE parsing ---- */

/* Extracts the extended ACK message from the attributes that start `skip` bytes into the payload. */
static void parse_extack(struct nl *nl, const struct nlmsghdr *nlh, unsigned int skip)
{
	const struct nlattr *a;

	if (!(nlh->nlmsg_flags & NLM_F_ACK_TLVS))
		return;
	mnl_attr_for_each(a, nlh, skip)
	{
		if (mnl_attr_get_type(a) == NLMSGERR_ATTR_MSG)
			snprintf(nl->why, sizeof(nl->why), "%s", mnl_attr_get_str(a));
	}
}

/* Unless it is capped, an ACK echoes the request before the extended ACK attributes. */
static int parse_ack(struct nl *nl, const struct nlmsghdr *nlh)
{
	const struct nlmsgerr *e = mnl_nlmsg_get_payload(nlh);
	unsigned int skip = sizeof(*e);

	if (mnl_nlmsg_get_payload_len(nlh) < sizeof(*e))
		return -EBADMSG;
	if (!(nlh->nlmsg_flags & NLM_F_CAPPED))
		skip += mnl_nlmsg_get_payload_len(&e->msg);
	parse_extack(nl, nlh, skip);
	return e->error > 0 ? -e->error : e->error;
}

/* A dump reports its error only in NLMSG_DONE. */
static int parse_done(struct nl *nl, const struct nlmsghdr *nlh)
{
	int err = 0;

	if (mnl_nlmsg_get_payload_len(nlh) < sizeof(err))
		return 0;
	memcpy(&err, mnl_nlmsg_get_payload(nlh), sizeof(err));
	parse_extack(nl, nlh, sizeof(err));
	return err < 0 ? err : 0;
}

static void parse_message(struct nl *nl, const struct nlmsghdr *nlh, struct answer *a)
{
	int err = 0;

	errno = 0;
	a->interrupted |= nlh->nlmsg_flags & NLM_F_DUMP_INTR;
	switch (nlh->nlmsg_type) {
	case NLMSG_NOOP:
	case NLMSG_OVERRUN:
		return;
	case NLMSG_ERROR:
		err = parse_ack(nl, nlh);
		a->ended = true;
		break;
	case NLMSG_DONE:
		err = parse_done(nl, nlh);
		a->ended = true;
		break;
	default:
		if (a->cb && !a->err && a->cb(nlh, a->arg) < 0)
			err = errno ? -errno : -EBADMSG;
	}
	a->err = a->err ?: err;
}

/* ---- Receiving ---- */

/* If `seq` is 0, messages with any sequence number are accepted. */
static void parse_datagram(struct nl *nl, size_t len, uint32_t seq, struct answer *a)
{
	const struct nlmsghdr *nlh = (void *)nl->in;

	for (int left = (int)len; mnl_nlmsg_ok(nlh, left) && !a->ended; nlh = mnl_nlmsg_next(nlh, &left))
		if (!seq || nlh->nlmsg_seq == seq)
			parse_message(nl, nlh, a);
}

/* After a socket error the final message may be lost, so discard the queued messages without blocking. */
static void drain(struct nl *nl)
{
	while (recv(mnl_socket_get_fd(nl->sock), nl->in, sizeof(nl->in), MSG_DONTWAIT) >= 0 ||
	       errno == ENOBUFS || errno == EINTR)
		;
}

static int read_answer(struct nl *nl, struct answer *a)
{
	while (!a->ended) {
		ssize_t n = mnl_socket_recvfrom(nl->sock, nl->in, sizeof(nl->in));
		int err = n < 0 ? errno : 0;

		if (n >= 0) {
			parse_datagram(nl, (size_t)n, nl->seq, a);
		} else if (err != EINTR) {
			drain(nl);
			return -err;
		}
	}
	return a->err ?: a->interrupted ? -EINTR : 0;
}

/* ---- Requests ---- */

int nl_send(struct nl *nl, struct nlmsghdr *nlh)
{
	nl->seq = nl->seq + 1 ?: 1;
	nlh->nlmsg_flags |= NLM_F_REQUEST;
	nlh->nlmsg_seq = nl->seq;
	return mnl_socket_sendto(nl->sock, nlh, nlh->nlmsg_len) < 0 ? -errno : 0;
}

int nl_read(struct nl *nl, mnl_cb_t cb, void *arg)
{
	struct answer a = {.cb = cb, .arg = arg};
	ssize_t n = recv(mnl_socket_get_fd(nl->sock), nl->in, sizeof(nl->in), MSG_DONTWAIT);

	nl->why[0] = '\0';
	if (n < 0)
		return -errno;
	parse_datagram(nl, (size_t)n, 0, &a);
	return a.err;
}

int nl_talk(struct nl *nl, struct nlmsghdr *nlh, mnl_cb_t cb, void *arg)
{
	struct answer a = {.cb = cb, .arg = arg};
	int err;

	nl->why[0] = '\0';
	nlh->nlmsg_flags |= NLM_F_ACK;
	err = nl_send(nl, nlh);
	return err ?: read_answer(nl, &a);
}

int nl_dump(struct nl *nl, struct nlmsghdr *nlh, void (*again)(void *arg), mnl_cb_t cb, void *arg)
{
	int64_t until = monotonic_ms() + NL_DUMP_RETRY_MS;
	int err;

	nlh->nlmsg_flags |= NLM_F_DUMP;
	while ((err = nl_talk(nl, nlh, cb, arg)) == -EINTR && monotonic_ms() < until)
		if (again)
			again(arg);
	return err;
}
