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
MESSAGE(explain_local_arguments,
	FIELD(text, from, "from", "The client, which is an application or a node.")
	NUMBER(port, "port", 1, 65535, "The port of localhost.")
	FIELD(bool, udp, "udp", "The protocol is UDP."))
CTL_OP(explain_local, "explain-local", explain_local_arguments, "Says where a connection to localhost leads, and why.")

/* ---- Queries from ssi-streams. Each result has a state, which is later if the query must be repeated. ---- */

MESSAGE(carrier_query,
	FIELD(name, app, "app", "The application.")
	FIELD(text, last, "last", "Its last known node."))
CTL_OP(stream_carrier, "stream-carrier", carrier_query, "Returns a carrier to the application's node, or ended.")
MESSAGE(call_query,
	FIELD(name, app, "app", "The application.")
	FIELD(name, home, "home", "Its home node."))
CTL_OP(stream_call, "stream-call", call_query, "Returns a carrier for new connections to the home node, or ended.")
MESSAGE(relay_hello,
	FIELD(text, app, "app", "The application of a carrier. A probe of the path omits it.")
	FIELD(bool, calls, "calls", "The carrier is for stream-call.")
	FIELD(bool, handed, "handed", "See peer_stream_open()."))
PEER_OP(relay_carrier, "connections", relay_hello, empty, "The stream of stream-carrier and stream-call.")
MESSAGE(link_query, FIELD(name, node, "node", "The other node."))
CTL_OP(stream_node, "stream-node", link_query, "Returns a link for loopback packets, or ended.")
PEER_OP(relay_link, "loopback", relay_hello, empty, "The stream of stream-node.")
MESSAGE(instance_query,
	FIELD(text, node, "node", "The home node, if it is known.")
	FIELD(name, home, "home", "The ID of its ssi-streams."))
CTL_OP(stream_home, "stream-home", instance_query, "Says whether that ssi-streams is there or has ended.")
MESSAGE(instance_reply, FIELD(maybe, there, "there", "The running ssi-streams has this ID."))
PEER_OP(relay_instance, "stream-home", instance_query, instance_reply, "To the home node, for stream-home.")
MESSAGE(port_query,
	FIELD(text, home, "home", "The client's home node.")
	NUMBER(port, "port", 1, 65535, "The port of localhost.")
	FIELD(bool, udp, "udp", "The protocol is UDP.")
	FIELD(text, near, "near", "The last known node of a server to which the client is connected."))
CTL_OP(stream_port, "stream-port", port_query, "Returns there with the node that serves the port, or ended.")
CTL_OP(stream_place, "stream-place", app_request, "Says whether an application has ended here or is elsewhere.")
CTL_OP(stream_app, "stream-app", app_request, "Says whether an application is there, on another node, or has ended.")

#include "userland/lib/proto/messages/end.h"
#endif
