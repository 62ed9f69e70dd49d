/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Hands an authenticated inter-node connection over to another process. The two netd instances have
 * authenticated each other as cluster members. Each passes on the socket and a secret known only to the two
 * ends, so the receiving process needs neither the cluster key nor the member list.
 *
 * The handover is packed into a single fd: a UNIX socket with one queued message that contains the secret
 * and the connection.
 */
#ifndef SSI_HANDED_H
#define SSI_HANDED_H

#include <stddef.h>
#include <stdint.h>

#define HANDED_SECRET 32

struct handed {
	uint8_t secret[HANDED_SECRET];
	bool client; /* this end starts the handshake */
};

/* Does not take ownership of `sock`. Returns the wrapper fd or -errno. */
int handed_wrap(const struct handed *h, int sock);
/* The same for any message and its fds. */
int handed_wrap_message(const void *data, size_t len, const int *fds, int count);
/* Always closes `fd`. Returns the connection's socket or -errno. */
int handed_open(struct handed *h, int fd);

#endif
