// SPDX-License-Identifier: GPL-2.0
#include "ckpt/sockets/unix/peer_abstract.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/socket.h>

#include "bpf/loopback/unix_aliases.h"
#include "ckpt/sockets/unix/bind_aside.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

struct peer_claim {
	struct streams_name wanted;
	struct peer_name used;
	const struct unix_peer_credentials *server; /* NULL unless the socket is a listener */
	int sock;
};

static bool bind_alias(struct peer_claim *claim)
{
	const size_t prefix = sizeof(UNIX_ALIAS_PREFIX) - 1;
	struct streams_name alias;
	uint64_t number = 0;

	if (getrandom(&number, sizeof(number), GRND_INSECURE) < 0)
		return false;
	claim->used = (struct peer_name){UNIX_ALIAS_PREFIX, UNIX_ALIAS_BYTES};
	snprintf(claim->used.path + prefix, sizeof(claim->used.path) - prefix, "%016" PRIx64, number);
	alias = peer_name_abstract(&claim->used, 0);
	return unix_bind_name(claim->sock, &alias) == 0 &&
	       streams_alias(claim->used.path + prefix, &claim->wanted) == 0;
}

/* Returns the socket, or -1. */
static int add_claim(struct peer_claims *c, struct peer_name *name, int type, bool may_occupy,
		     const struct unix_peer_credentials *server)
{
	_close_ int sock = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct peer_claim claim = {peer_name_abstract(name, type), *name, server, sock};

	if (!(may_occupy && unix_bind_name(sock, &claim.wanted) == 0) && !bind_alias(&claim)) {
		*name = (struct peer_name){};
		return -1;
	}
	c->all = grow(c->all, &c->size, c->n * sizeof(claim), sizeof(claim));
	c->all[c->n++] = claim;
	*name = claim.used;
	return take_fd(sock);
}

void peer_claim_for_end(struct peer_claims *c, struct peer_name *name, int type, bool may_occupy)
{
	add_claim(c, name, type, may_occupy, nullptr);
}

int peer_claim_for_listener(struct peer_claims *c, struct peer_name *name, int type,
			    const struct unix_peer_credentials *server)
{
	const struct streams_name wanted = peer_name_abstract(name, type);

	for (const struct peer_claim *claim = c->all; claim < c->all + c->n; claim++)
		if (claim->server && !memcmp(&claim->wanted, &wanted, sizeof(wanted)) &&
		    peercred_equals(claim->server, server)) {
			*name = claim->used;
			return claim->sock;
		}
	return add_claim(c, name, type, true, server);
}

void peer_claims_release(struct peer_claims *c)
{
	while (c->n)
		close(c->all[--c->n].sock);
	free(c->all);
	*c = (struct peer_claims){};
}
