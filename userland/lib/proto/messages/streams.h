/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that concern relayed local connections; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_STREAMS_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_STREAMS_H
/* clang-format off */
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/messages/begin.h"

CTL_OP(streams, "streams", empty, "Lists the relayed connections of all nodes.")
MESSAGE(list_position,
	NUMBER(list, "list", 0, INT64_MAX, "The ID of a list that has more parts.")
	NUMBER(at, "at", 0, INT64_MAX, "The offset of the next part."))
MESSAGE(list_part,
	FIELD(array, streams, "streams", "The connections; see userland/streams/listing.h.")
	PART(list_position, rest))
PEER_OP(relayed_list, "streams", list_position, list_part, "To any node: returns a part of the list of its ssi-streams.")
PEER_OP(socket_paths, "socket-paths", empty, empty, "COMPAT(0.6): to a home node: lists its UNIX sockets.")
MESSAGE(explain_local_arguments,
	FIELD(text, from, "from", "The client, which is an application or a node.")
	FIELD(text, address, "address", "The loopback address; by default, either address of localhost.")
	NUMBER(port, "port", 1, 65535, "The port of localhost.")
	FIELD(bool, udp, "udp", "The protocol is UDP.")
	FIELD(text, path, "path", "The path of a UNIX socket, instead of a port."))
CTL_OP(explain_local, "explain-local", explain_local_arguments, "Says where a connection to localhost leads, and why.")

/* ---- Queries from ssi-streams. Each result has a state, which is later if the query must be repeated. ---- */

CTL_OP(stream_peer, "stream-peer", app_request, "Names the application's node, and says whether it is there or has ended.")
MESSAGE(link_query, FIELD(name, node, "node", "The other node."))
MESSAGE(relay_hello, FIELD(bool, handed, "handed", "See peer_stream_open()."))
CTL_OP(stream_carrier, "stream-carrier", link_query, "Returns there if the node relays UNIX sockets and pipes, or ended.")
MESSAGE(carrier_offer, FIELD(bool, relays, "relays", "The node accepts carriers."))
PEER_OP(relay_offer, "carrier-offer", empty, carrier_offer, "The question of stream-carrier.")
PEER_OP(relay_probe, "connections", empty, empty, "A stream that only tests the path.")
CTL_OP(stream_node, "stream-node", link_query, "Returns a stream for the link to the node, or ended.")
PEER_OP(relay_link, "loopback", relay_hello, empty, "The stream of stream-node.")
MESSAGE(port_query,
	FIELD(text, home, "home", "The client's home node.")
	NUMBER(port, "port", 1, 65535, "The port of localhost.")
	FIELD(bool, udp, "udp", "The protocol is UDP.")
	FIELD(text, address, "address", "The loopback address in the notation of IPv6.")
	FIELD(text, app, "app", "The client, if it is known."))
CTL_OP(stream_port, "stream-port", port_query, "Returns there with the node that serves the port, or ended.")
CTL_OP(stream_place, "stream-place", app_request, "Says whether an application has ended here or is elsewhere.")
/* COMPAT(0.6): only its ssi-streams asks this. */
CTL_OP(stream_app, "stream-app", app_request, "Says whether an application is there, on another node, or has ended.")

/* ---- UNIX socket names; see relay/socket_names.h. ---- */

MESSAGE(socket_versions,
	FIELD(u64, own, "own", "The version of the caller's list.")
	FIELD(u64, known, "known", "The version of the receiver's list that the caller has.")
	FIELD(u64, offset, "offset", "The length of the text that the caller has received of a long list."))
MESSAGE(socket_list,
	FIELD(u64, version, "version", "The version of the list.")
	FIELD(text, text, "text", "The list as text, or its next part, unless the caller has it.")
	FIELD(bool, more, "more", "Another part follows."))
PEER_OP(socket_names, "socket-names", socket_versions, socket_list, "To a node that shares a home: returns its UNIX sockets.")

#include "userland/lib/proto/messages/end.h"
#endif
