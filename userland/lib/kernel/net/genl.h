/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Generic netlink client on top of libmnl, with one socket, one family and one request in flight. Calls
 * block, but the kernel replies immediately. Not thread-safe.
 */
#ifndef SSI_GENL_H
#define SSI_GENL_H

#include <libmnl/libmnl.h>
#include <stdint.h>

#define GENL_MESSAGE_MAX 4096

struct genl;

/*
 * The kernel autoloads the family's module. Returns 0, -ENOENT if the family does not exist, or
 * -EPROTONOSUPPORT if its version differs.
 */
int genl_open(const char *family, uint8_t version, struct genl **out);
void genl_close(struct genl *g);

/* Starts a request in the handle's buffer. The caller adds the attributes. */
struct nlmsghdr *genl_message(struct genl *g, uint8_t cmd, uint16_t flags);
/*
 * Sends the request and passes each reply to `cb` (may be NULL) until the ACK or the end of the dump.
 * Returns 0 or the kernel's -errno. genl_why() then returns the extended ACK message, or "".
 */
int genl_talk(struct genl *g, struct nlmsghdr *nlh, mnl_cb_t cb, void *arg);
const char *genl_why(const struct genl *g);

/*
 * Asynchronous interface for event loops. genl_send() does not wait for a reply. genl_read() processes one
 * datagram per call and returns 0, -EAGAIN if none is queued, or the kernel's error (see genl_why()). Do
 * not mix with genl_talk().
 */
int genl_fd(const struct genl *g);
int genl_send(struct genl *g, struct nlmsghdr *nlh);
int genl_read(struct genl *g, mnl_cb_t cb, void *arg);
/* Subscribes to the family's first multicast group. Returns 0 or -errno. */
int genl_join(struct genl *g);

#endif
