/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Netlink request and reply handling, including the cases that libmnl's mnl_cb_run() leaves to its caller:
 * replies to earlier requests are skipped, every reply is read to its end, the error in NLMSG_DONE is
 * checked, and an interrupted dump is repeated. Calls block, but the kernel replies immediately. Not
 * thread-safe.
 */
#ifndef SSI_NL_H
#define SSI_NL_H

#include <libmnl/libmnl.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct nl {
	struct mnl_socket *sock;
	uint32_t seq; /* sequence number of the last request */
	char why[128];
	__attribute__((
		aligned(__alignof__(struct nlmsghdr)))) char in[32768]; /* maximum size of a dump datagram */
};

/*
 * `bus` is NETLINK_*, `groups` the multicast groups to join, and `flags` SOCK_NONBLOCK or 0. Returns 0 or
 * -errno. Release *out with nl_close(), which accepts NULL.
 */
int nl_open(int bus, unsigned int groups, int flags, struct nl **out);
void nl_close(struct nl *nl);

/*
 * Sends `nlh` with a new sequence number and NLM_F_ACK, and passes each reply to the libmnl callback `cb`
 * (may be NULL). A negative return value from `cb` is an error, and `cb` is not called again. Returns 0 or
 * the kernel's -errno, with the extended ACK message or "" in nl->why. -EINTR means that a dump was
 * inconsistent: entries may be missing or duplicated.
 */
int nl_talk(struct nl *nl, struct nlmsghdr *nlh, mnl_cb_t cb, void *arg);

/*
 * Like nl_talk(), for a dump. An inconsistent dump is repeated for up to NL_DUMP_RETRY_MS. `again` (may be
 * NULL) is called before each retry to discard what `cb` has collected. Returns -EINTR if no attempt was
 * consistent; `cb` has then seen the last attempt.
 */
#define NL_DUMP_RETRY_MS 20
int nl_dump(struct nl *nl, struct nlmsghdr *nlh, void (*again)(void *arg), mnl_cb_t cb, void *arg);

/*
 * Asynchronous interface for event loops. nl_send() does not wait for a reply. nl_read() processes one
 * datagram per call and returns 0, -EAGAIN if none is queued, or the kernel's error. Do not mix with
 * nl_talk() or nl_dump().
 */
int nl_send(struct nl *nl, struct nlmsghdr *nlh);
int nl_read(struct nl *nl, mnl_cb_t cb, void *arg);

#ifdef __cplusplus
}
#endif
#endif
