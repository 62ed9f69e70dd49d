// SPDX-License-Identifier: GPL-2.0
/*
 * Restores a TCP connection that was reset, or that both sides have closed, as a socket without an address. CRIU
 * would bind it, although the target may lack the address or another program may have the port.
 */
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "ckpt/events/parts.h"

enum inet_field { INET_PROTOCOL = 5, INET_STATE = 6, INET_PORT = 7, INET_PEER_PORT = 8 };

static enum entry_field drop_ports(void *arg, struct rpc_reader entry, FILE *out)
{
	struct rpc_reader sock = criu_field(entry, ENTRY_INET).bytes;

	if (criu_field(sock, INET_STATE).value != TCP_CLOSE ||
	    criu_field(sock, INET_PROTOCOL).value != IPPROTO_TCP || !criu_field(sock, INET_PEER_PORT).value)
		return ENTRY_NONE;
	fwrite(sock.at, 1, (size_t)(sock.end - sock.at), out);
	criu_put_int(out, INET_PORT, 0);
	criu_put_int(out, INET_PEER_PORT, 0);
	return ENTRY_INET;
}

int closed_connections_patch(int dir)
{
	return criu_files_rewrite(dir, drop_ports, NULL);
}
