/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that concern status, statistics and traces; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_REPORT_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_REPORT_H
/* clang-format off */
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/messages/begin.h"

MESSAGE(ports_arguments,
	NUMBER(port, "port", 1, 65535, "Selects one port.")
	FIELD(text, node, "node", "Selects the ports of one node.")
	FIELD(text, app, "app", "Selects the ports of one application.")
	FIELD(bool, reserved, "reserved", "Includes the ports without an owner."))
CTL_OP(ports, "ports", ports_arguments, "Lists the ports.")

CTL_OP(ps, "ps", empty, "Lists the processes of all applications, and {node, error} for a node that did not reply.")
MESSAGE(processes_reply,
	FIELD(array, processes, "processes", "The rows of the command ps.")
	FIELD(u64, left_out, "left_out", "The number of rows that did not fit."))
PEER_OP(processes, "processes", empty, processes_reply, "To any node: lists the processes of its applications.")

MESSAGE(stats_arguments,
	FIELD(text, node, "node", "Selects one node.")
	FIELD(bool, ports, "ports", "Counts the traffic of each port, instead of the reasons for verdicts."))
CTL_OP(stats, "stats", stats_arguments, "Lists counters, and sends {node, missing} for a node that did not reply.")
MESSAGE(stats_reply, FIELD(array, rows, "stats", "The rows of the command stats."))
PEER_OP(stats, "stats", stats_arguments, stats_reply, "To any node: returns its counters.")

MESSAGE(flow_arguments,
	FIELD(text, client, "client", "The address of the client.")
	MAYBE_NUMBER(client_port, "client_port", 0, 65535, "Its port; 0 matches any.")
	FIELD(text, vip, "vip", "The VIP.")
	NUMBER(port, "port", 1, 65535, "The port on the VIP.")
	FIELD(text, proto, "proto", "tcp, which is the default, or udp."))
CTL_OP(explain, "explain", flow_arguments, "Says what happens to a packet of the flow, and why.")
MESSAGE(verdict_request,
	PART(flow_arguments, flow)
	FIELD(bool, look_up, "look_up", "Always true.")) /* COMPAT(0.6): it otherwise omits its socket lookup */
MESSAGE(verdict_reply,
	FIELD(text, verdict, "verdict", "See dip_verdict_name().")
	FIELD(text, reason, "reason", "See dip_reason_name().")
	FIELD(text, text, "text", "Explains the reason.")
	FIELD(text, other, "for", "The node for which the packet is meant, or empty.")
	FIELD(array, checks, "checks", "From a node that accepts the packet; see explain_host.h.")
	FIELD(text, responder, "responder", "The default responder that has yet to apply the port's claim.")
	NUMBER(socket, "socket", 0, INT32_MAX, "An enum socket_match.")
	FIELD(maybe, expected, "expected", "The hooks expect a listener to return."))
PEER_OP(explain, "explain", verdict_request, verdict_reply, "To all nodes: returns the node's verdict.")

MESSAGE(trace_arguments,
	PART(flow_arguments, flow)
	MAYBE_NUMBER(seconds, "seconds", INT64_MIN, INT64_MAX, "The duration. The default is unlimited."))
CTL_OP(trace, "trace", trace_arguments, "Sends an event for each packet of the flow, and returns each node's counts.")
MESSAGE(trace_poll,
	PART(flow_arguments, flow)
	FIELD(u32, id, "id", "Identifies the trace, and is not 0.")
	FIELD(json, since, "since", "The last value of next, by the name of the node.")
	FIELD(bool, end, "end", "Ends the trace."))
MESSAGE(trace_reply,
	FIELD(array, events, "events", "Each is a traced_packet. An error lacks this field.")
	FIELD(u64, next, "next", "The number of the next packet.")
	FIELD(u64, lost, "lost", "The packets that were overwritten before this poll."))
MESSAGE(traced_packet,
	FIELD(u64, us, "us", "The Unix time in microseconds.")
	FIELD(int, where, "where", "See dip_where_name().")
	FIELD(int, verdict, "verdict", "An enum dip_verdict.")
	FIELD(int, reason, "reason", "An enum dip_reason.")
	FIELD(text, other, "for", "The node for which the packet is meant, or empty.")
	FIELD(text, device, "dev", "The interface.")
	FIELD(int, bytes, "len", "The length.")
	FIELD(int, client_port, "client_port", "In host byte order.")
	FIELD(u32, seq, "seq", "The TCP sequence number.")
	FIELD(int, tcp_flags, "tcp", "The flags of the TCP header.")
	FIELD(bool, icmp, "icmp", "The packet is an ICMP error for the flow."))
PEER_OP(trace, "trace", trace_poll, trace_reply, "To all nodes: begins or continues a trace.")

#include "userland/lib/proto/messages/end.h"
#endif
