/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that concern volumes; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_VOLUMES_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_VOLUMES_H
/* clang-format off */
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/messages/begin.h"

/* ---- Commands ---- */

CTL_OP(volumes, "volumes", empty, "Lists the volumes.")
MESSAGE(volume_edit_arguments,
	FIELD(text, volume, "volume", "The name.")
	FIELD(bool, dry_run, "dry_run", "Only checks the change.")
	NUMBER(bytes, "bytes", INT64_MIN, INT64_MAX, "create, grow: the size.")
	NUMBER(copies, "copies", INT64_MIN, INT64_MAX, "create: 1, or else there are two.")
	FIELD(array, nodes, "nodes", "create: NODE or NODE:DEVICE for each copy.")
	FIELD(text, from, "from", "create: the directory with the initial contents; move: the node that loses its copy.")
	FIELD(text, to, "to", "move: NODE or NODE:DEVICE.")
	FIELD(losses, accept, "accept", "create, move: with volatile-cache, a device may have such a cache.")
	FIELD(bool, only_compare, "only_compare", "compare: always true."))
CTL_OP(volume_create, "volume-create", volume_edit_arguments, "Creates a volume.")
CTL_OP(volume_grow, "volume-grow", volume_edit_arguments, "Enlarges a volume.")
CTL_OP(volume_move, "volume-move", volume_edit_arguments, "Moves one copy to another node.")
CTL_OP(volume_verify, "volume-verify", volume_edit_arguments, "Begins to compare the copies and to repair the mirror.")
CTL_OP(volume_compare, "volume-compare", volume_edit_arguments, "Begins to compare the copies, and repairs nothing.")
CTL_OP(volume_retry, "volume-retry", volume_edit_arguments, "Repeats the steps that the nodes have given up.")
CTL_OP(volume_del, "volume-del", volume_edit_arguments, "Deletes a volume.")
MESSAGE(volume_choice_arguments,
	FIELD(text, volume, "volume", "The name.")
	FIELD(text, node, "node", "The node whose copy is chosen.")
	FIELD(bool, dry_run, "dry_run", "revert: only says which copy would be chosen.")
	FIELD(bool, whole, "whole", "resolve: as in resolve_request."))
CTL_OP(volume_revert, "volume-revert", volume_choice_arguments, "Makes an outdated copy the current one.")
CTL_OP(volume_resolve, "volume-resolve", volume_choice_arguments, "Chooses one node's version of the saved differences.")
MESSAGE(volume_notice_arguments,
	FIELD(text, volume, "volume", "The volume of a service that is about to be added.")
	FIELD(json, rules, "rules", "The rules of that service."))
CTL_OP(volume_notice, "volume-notice", volume_notice_arguments, "Returns a notice if the rules would move a copy.")

/* ---- Calls and streams ---- */

MESSAGE(room_request,
	FIELD(text, volume, "volume", "The name, unless the volume is yet to be created.")
	FIELD(u64, id, "id", "The ID in its record.")
	FIELD(u64, bytes, "bytes", "Its size.")
	FIELD(text, device, "device", "The block device for the copy, or empty for a file.")
	FIELD(text, from, "from", "The directory with the initial contents, or empty.")
	FIELD(u32, sector, "sector", "The sector size that the copy must have, or 0."))
MESSAGE(room_reply,
	FIELD(u64, room, "room", "The bytes that are available.")
	FIELD(u32, sector, "sector", "The sector size that the copy would have.")
	FIELD(bool, caches, "caches", "The block device has a volatile write cache."))
PEER_OP(volume_probe, "volume-probe", room_request, room_reply, "To any node: fails unless a copy fits.")
MESSAGE(scan_hello,
	FIELD(name, volume, "volume", "The volume.")
	FIELD(u64, session, "session", "The connection of its copies.")
	FIELD(u32, epoch, "epoch", "Selects the file of saved versions.")
	FIELD(bool, patient, "patient", "See peer.h."))
PEER_OP(volume_scan, "volume-scan", scan_hello, empty, "A stream to the owner; see volume/scan.h.")
MESSAGE(resolve_request,
	FIELD(name, volume, "volume", "The volume.")
	FIELD(u32, node, "node", "The node whose version is chosen.")
	FIELD(bool, whole, "whole", "The operator has agreed to give up the other copy."))
MESSAGE(resolve_reply,
	FIELD(text, volume, "volume", "The volume.")
	FIELD(text, node, "node", "The chosen node.")
	FIELD(u64, restored, "restored_bytes", "The size of the blocks that got the chosen version.")
	FIELD(u64, changed, "changed_bytes", "The size of the blocks that were written later, and stay."))
PEER_OP(volume_resolve, "volume-resolve", resolve_request, resolve_reply, "To the owner: ends a difference.")
MESSAGE(volume_revert_reply,
	FIELD(text, volume, "volume", "The volume.")
	FIELD(text, node, "node", "The node of the chosen copy.")
	FIELD(text, from, "from", "The node whose copy is given up.")
	FIELD(text, since, "since", "The time since which the chosen copy is outdated, or null."))
PEER_OP(volume_revert, "volume-revert", volume_choice_arguments, volume_revert_reply, "To the node of the chosen copy.")
MESSAGE(session_offer,
	FIELD(text, volume, "volume", "The volume.")
	FIELD(u64, version, "version", "The version of its record.")
	FIELD(text, keys, "keys", "A struct session_keys in hexadecimal digits.")
	FIELD(text, bulk, "bulk", "The owner's address on the bulk network, or empty.")
	FIELD(bool, rewrites, "rewrites", "Always true.")) /* COMPAT(0.6): its mirror otherwise never asks for rewrites */
MESSAGE(session_answer, /* it is empty if the mirror is not ready */
	FIELD(text, bulk, "bulk", "The mirror's address on the bulk network, or empty.")
	FIELD(bool, rewrites, "rewrites", "The resynchronization must overwrite blocks without reading them.")
	FIELD(u64, marked, "marked", "The bytes that the mirror's bitmap marks.")
	FIELD(bool, marks_gaps, "marks_gaps", "These include an unreadable block of the owner."))
PEER_OP(volume_offer, "volume-offer", session_offer, session_answer, "To the mirror: agrees on the keys of a connection.")

#include "userland/lib/proto/messages/end.h"
#endif
