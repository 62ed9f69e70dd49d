/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that concern VIPs, ports and the data path; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_NETWORK_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_NETWORK_H
/* clang-format off */
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/messages/begin.h"

/* ---- VIPs ---- */

MESSAGE(vips_arguments,
	FIELD(bool, given, "given", "List the interfaces as configured, where empty means selected by subnet."))
CTL_OP(vips, "vips", vips_arguments, "Lists the VIPs, with their state on each node.")
MESSAGE(vip_publication,
	FIELD(array, names, "publish", "The existing services, applications and jobs that get the VIP.")
	FIELD(bool, all, "publish_all", "All of them get it.")
	FIELD(bool, in_file, "in_file", "Accept unknown names, which a later line of the command file may add."))
MESSAGE(vip_add_arguments,
	PART(vip_publication, publish)
	FIELD(text, addr, "addr", "The address.")
	NUMBER(prefix, "prefix", 1, 128, "The length of its prefix. The default is that of a host.")
	FIELD(text, dev, "dev", "The interfaces as [NODE:]IF,... The default is the one in the subnet.")
	FIELD(text, mode, "mode", "The default is auto, or the mode of an existing VIP.")
	FIELD(text, datapath, "datapath", "The default is ebpf, or the data path of an existing VIP.")
	FIELD(text, mac, "mac", "The shared MAC. The default is derived from the address.")
	FIELD(bool, force, "force", "Skip duplicate address detection.")
	FIELD(bool, deleted, "deleted", "For vip-add-check: assume that an existing VIP is deleted first."))
CTL_OP(vip_add, "vip-add", vip_add_arguments, "Adds a VIP, changes its mode or data path, or publishes applications.")
CTL_OP(vip_add_check, "vip-add-check", vip_add_arguments, "Fails as vip-add would, and changes nothing.")
MESSAGE(vip_del_arguments, FIELD(text, addr, "addr", "The address."))
CTL_OP(vip_del, "vip-del", vip_del_arguments, "Removes a VIP and the claims on it.")
MESSAGE(vip_ports_request,
	PART(vip_publication, publish)
	FIELD(text, addr, "addr", "The address that is about to become a VIP."))
MESSAGE(vip_ports_reply, FIELD(json, ports, "ports", "Maps keys such as 80/tcp to applications; absent if unknown."))
PEER_OP(vip_ports, "vip-ports", vip_ports_request, vip_ports_reply,
	"To any node: lists its ports that a new VIP would expose.")
CTL_OP(vip_ports, "vip-ports", vip_ports_request, "Lists each node's ports that a new VIP would expose.")

MESSAGE(vip_datapath_request, FIELD(bool, netfilter, "netfilter", "The VIP asks for the module dip."))
MESSAGE(vip_datapath_reply,
	PART(error_reply, error)
	FIELD(bool, refused, "refused", "The error comes from the node, not from a failed call."))
PEER_OP(vip_datapath, "vip-datapath", vip_datapath_request, vip_datapath_reply,
	"To every node: loads the module that a new VIP needs.")
MESSAGE(vip_check_request,
	FIELD(name, addr, "addr", "The address.")
	NUMBER(prefix, "prefix", 1, 128, "The length of its prefix.")
	FIELD(text, dev, "dev", "As in vip_record.")
	FIELD(name, mac, "mac", "The shared MAC.")
	FIELD(bool, force, "force", "Skip duplicate address detection.")
	FIELD(int, mode, "mode", "See enum vip_mode.")
	FIELD(bool, withholds, "withholds", "The sender keeps existing applications off a new VIP.")
	FIELD(text, anchor, "anchor", "Present if the VIP is on-link; see vips_segment.h."))
MESSAGE(vip_check_reply,
	PART(error_reply, error)
	FIELD(maybe, far, "far", "The node is behind a router.")
	FIELD(bool, lacks_esp, "lacks_esp", "Its tunnel would need ESP, which its kernel does not have.")
	FIELD(text, place, "place", "See vips_segment_has_place(). An error may have it too.")
	FIELD(text, anchor, "anchor", "The node's IPv4 address on the VIP's segment."))
PEER_OP(vip_check, "vip-check", vip_check_request, vip_check_reply,
	"To every node: checks that it can expose a VIP, and loads the BPF programs.")
MESSAGE(vip_state_reply,
	PART(error_reply, error)
	FIELD(array, vips, "vips", "The node's rows for `netctl vips`, with the fields index and waits.")
	FIELD(bool, loading, "loading", "The node is loading its data path."))
PEER_OP(vip_state, "vip-state", empty, vip_state_reply, "To every node: reports the state of its VIPs.")
/* COMPAT(0.6): only such a node sends it. */
PEER_OP(vip_mac, "vip-mac", empty, empty, "To every node: has no effect.")

/* ---- Directors and reachability ---- */

MESSAGE(director_poll_request, FIELD(u32, node, "node", "If not 0, the receiver polls that node."))
MESSAGE(director_poll_reply, FIELD(bool, replies, "replies", "That node has replied."))
PEER_OP(director_poll, "front-there", director_poll_request, director_poll_reply,
	"From a backup director: checks that the director is alive.")
MESSAGE(tunnel_offer_request,
	FIELD(text, token, "token", "The source MAC of the sender's tunnelled frames.")
	FIELD(bool, greets, "greets", "The sender may lack the receiver's token and key.")
	FIELD(u32, spi, "spi", "The SPI of the sender's key, or 0.")
	FIELD(text, key, "key", "That key in hexadecimal, if it is new.")
	FIELD(bool, encrypts, "encrypts", "The sender sends no plaintext."))
MESSAGE(tunnel_offer_reply,
	FIELD(bool, accepted, "accepted", "The receiver has a tunnel and has stored the token.")
	FIELD(bool, has_key, "has_key", "It has the key with that SPI.")
	FIELD(bool, has_packets, "has_packets", "A packet has arrived with that key."))
PEER_OP(tunnel_offer, "tunnel-offer", tunnel_offer_request, tunnel_offer_reply,
	"To each node behind the tunnel: states how the sender's packets are protected.")
MESSAGE(vip_reach_request,
	FIELD(int, index, "index", "The VIP's index.")
	FIELD(u64, since_ms, "since", "The VIP's creation time, which identifies it.")
	FIELD(name, mac, "mac", "The MAC that clients should learn. A director's is that of the asking node.")
	FIELD(bool, resolve, "resolve", "Send an ARP request or a neighbour solicitation.")
	FIELD(text, control, "control", "The asking node's own address, if it is to get a probe too.")
	FIELD(bool, doubt, "doubt", "The asking node's tests keep failing."))
MESSAGE(vip_reach_reply,
	FIELD(text, from, "from", "The tester's address. An error lacks it.")
	FIELD(bool, resolved, "resolved", "The resolution gave the expected MAC.")
	FIELD(text, other, "other", "Any other MAC that it gave.")
	FIELD(bool, unsent, "unsent", "With an error: the tester is ready but cannot send, which fails the test."))
PEER_OP(vip_reach, "vip-reach", vip_reach_request, vip_reach_reply,
	"To any node: acts as a client of a VIP, and replies when its frames have had time to arrive.")

/* ---- Ports ---- */

MESSAGE(pin_arguments,
	FIELD(text, vip, "vip", "The default is all VIPs.")
	NUMBER(port, "port", 1, 65535, "The port, or the first of a range.")
	NUMBER(last, "last", 1, 65535, "The last port of a range.")
	FIELD(text, proto, "proto", "The default is tcp.")
	FIELD(text, node, "node", "The node that gets or loses the ports. port-add requires it.")
	FIELD(bool, in_file, "in_file", "Without vip: a port that is already pinned gets no further VIP.")
	FIELD(bool, share, "share", "Make the node a backend of a load-balanced port.")
	MAYBE_NUMBER(weight, "weight", INT64_MIN, INT64_MAX, "That backend's weight; the handler checks the range."))
CTL_OP(port_add, "port-add", pin_arguments, "Pins ports to a node.")
CTL_OP(port_del, "port-del", pin_arguments, "Removes pinned ports.")
CTL_OP(port_add_check, "port-add-check", pin_arguments, "Validates the arguments of port-add.")
CTL_OP(port_del_check, "port-del-check", pin_arguments, "Validates the arguments of port-del.")
MESSAGE(port_await_arguments,
	FIELD(name, app, "app", "The application.")
	FIELD(u32, pid, "pid", "Its process that waits in listen().")
	FIELD(u64, cookie, "cookie", "The socket's cookie.")
	FIELD(name, addr, "addr", "Its address.")
	FIELD(bool, only6, "only6", "It has IPV6_V6ONLY.")
	NUMBER(port, "port", 1, 65535, "Its port."))
MESSAGE(port_await_reply, FIELD(int, error, "errno", "The error of listen(), or 0."))
CTL_OP(port_await, "port-await", port_await_arguments,
	"From a supervisor: waits until the port is claimed or refused. After a failure, ask again.")
CTL_OP(flows, "flows", empty, "Lists the connections that stay on another node than their port.")

MESSAGE(port_give_request,
	FIELD(int, proto, "proto", "IPPROTO_TCP or IPPROTO_UDP.")
	NUMBER(first, "port", 1, 65535, "The port, or the first of a range.")
	NUMBER(last, "last", 1, 65535, "The last port of a range."))
MESSAGE(port_give_reply,
	FIELD(bool, given, "given", "All ports were released.")
	NUMBER(used, "used", 0, 65535, "A port that is in use."))
PEER_OP(port_give, "port-give", port_give_request, port_give_reply,
	"To the node that has leased ephemeral ports: releases them for a claim, all or none.")
MESSAGE(loopback_ports_reply, FIELD(array, ports, "ports", "The port numbers; absent if the node cannot know them."))
PEER_OP(loopback_ports, "loopback-ports", empty, loopback_ports_reply,
	"To every node: lists the sender's ephemeral ports that its loopback sockets have.")
MESSAGE(port_shares_reply, FIELD(bool, synced, "synced", "The node's BPF tables match the rings."))
PEER_OP(port_shares, "port-shares", empty, port_shares_reply,
	"To every node: reports whether its tables of load-balanced ports are current.")
MESSAGE(group_heartbeat_request, FIELD(bool, former, "former", "The sender no longer shares a port with the receiver."))
MESSAGE(group_heartbeat_reply,
	FIELD(bool, former, "former", "The receiver does not expect heartbeats from the sender.")
	FIELD(u64, rings, "rings", "With a promise: the version of the receiver's newest ring.")
	FIELD(u32, promise_ms, "promise_ms", "For how long the receiver will not suspect the sender, or 0."))
PEER_OP(group_heartbeat, "group-pulse", group_heartbeat_request, group_heartbeat_reply,
	"Between the backends and directors of a load-balanced port: a heartbeat.")

#include "userland/lib/proto/messages/end.h"
#endif
