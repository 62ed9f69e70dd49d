/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that concern membership, settings, keys, the history and remote commands; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_CLUSTER_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_CLUSTER_H
/* clang-format off */
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/messages/begin.h"

/* ---- Commands that change the membership ---- */

MESSAGE(machine_arguments, /* these take precedence over netd.conf */
	FIELD(text, name, "name", "The name of this node.")
	FIELD(text, bearer, "bearer", "The interface for traffic between nodes."))
MESSAGE(init_arguments,
	PART(machine_arguments, machine)
	FIELD(text, address, "addr", "The address of this node.")
	MAYBE_NUMBER(nodes_min, "nodes_min", 0, 1023, "The setting of this name."))
CTL_OP(init, "init", init_arguments, "Creates a cluster of this node.")
MESSAGE(join_arguments,
	PART(machine_arguments, machine)
	FIELD(text, address, "my_addr", "The address of this node.")
	FIELD(text, member, "addr", "The address of a member.")
	NUMBER(port, "port", 1, 65535, "The port of that member.")
	FIELD(text, token, "token", "A join token.")
	FIELD(text, key, "key", "The cluster key, instead of a token.")
	FIELD(bool, witness, "witness", "This node only votes.")
	FIELD(bool, no_vote, "no_vote", "This node never votes."))
CTL_OP(join, "join", join_arguments, "Makes this node a member of a cluster.")
MESSAGE(leave_arguments,
	FIELD(text, node, "node", "The node that leaves. The default is this node.")
	FIELD(bool, force, "force", "Its applications and its only copies of data may be lost.")
	FIELD(losses, accept, "accept", "With old-copies, the node may keep its old copies of data directories."))
CTL_OP(leave, "leave", leave_arguments, "Removes a node from the cluster.")
MESSAGE(recover_arguments, FIELD(bool, force, "force", "The unreachable nodes may be given up."))
CTL_OP(recover, "recover", recover_arguments, "Rebuilds a cluster that has lost its quorum.")
MESSAGE(token_arguments, MAYBE_NUMBER(ttl_s, "ttl_s", INT64_MIN, INT64_MAX, "The lifetime in seconds."))
CTL_OP(token, "token", token_arguments, "Returns a join token.")
MESSAGE(key_rotate_arguments,
	MAYBE_NUMBER(overlap_s, "overlap_s", INT64_MIN, INT64_MAX, "The seconds for which the previous key stays valid."))
CTL_OP(key_rotate, "key-rotate", key_rotate_arguments, "Replaces the cluster key.")

/* ---- Calls that change the membership; heartbeats, leases and Raft have binary messages ---- */

MESSAGE(node_announcement, FIELD(text, info, "info", "A struct node_info in hexadecimal digits."))
PEER_OP(member_join, "member.join", node_announcement, empty, "To the leader: registers a joining node.")
PEER_OP(member_up, "member.up", node_announcement, empty, "To the leader: marks the sender as up.")
MESSAGE(removal_request,
	FIELD(u32, node, "node", "The node that leaves.")
	FIELD(u64, raft_id, "raft_id", "Its Raft ID, or 0. A mismatch means that the node is gone and its number was reused.")
	FIELD(bool, force, "force", "The node is removed although it is up.")
	FIELD(bool, silent, "silent", "The sender is that node, and has given up its lease."))
MESSAGE(removal_reply, FIELD(bool, gone, "gone", "The node is no longer in Raft's configuration."))
PEER_OP(member_leave, "member.leave", removal_request, removal_reply, "To the leader: removes a node.")
MESSAGE(survivor_reply,
	FIELD(u64, term, "term", "The term of the last log entry.")
	MAYBE_NUMBER(last, "last", 0, INT64_MAX, "The index of that entry. An error lacks this field.")
	FIELD(u64, commit, "commit", "The index of the last committed entry.")
	FIELD(bool, leased, "leased", "The node holds a lease."))
PEER_OP(member_survivor, "member.survivor", empty, survivor_reply, "To all nodes: compares the logs before a rebuild.")
MESSAGE(confirmation_request, FIELD(u64, term, "term", "The term of the new leader."))
MESSAGE(confirmation_reply, /* it is empty if the voter is in another term */
	NUMBER(term, "term", 0, INT64_MAX, "As in the request.")
	MAYBE_NUMBER(ago_ms, "ago_ms", 0, INT64_MAX, "The time since the voter has confirmed a poll of an earlier term."))
PEER_OP(member_confirmed, "member.confirmed", confirmation_request, confirmation_reply,
	"To the voters: bounds the leases of the previous leader.")
MESSAGE(key_generation_reply, FIELD(u32, generation, "generation", "The generation of the node's cluster key."))
PEER_OP(member_key, "member.key", empty, key_generation_reply, "To any node: asks whether it has the new key.")
MESSAGE(lost_entries_request,
	FIELD(u64, raft_id, "raft_id", "The receiver.")
	FIELD(u64, stored, "stored", "The last index that it has acknowledged.")
	FIELD(u64, term, "term", "The term of the leader."))
PEER_OP(member_forgot, "member.forgot", lost_entries_request, empty, "To a follower: its disk has lost log entries.")

/* ---- Overviews and settings ---- */

CTL_OP(status, "status", empty, "Returns the health of the cluster, as this node sees it.")
CTL_OP(version, "version", empty, "Returns the versions of netd and of the kernel.")
CTL_OP(sets, "sets", empty, "Lists the replicated tables.")
CTL_OP(nodes, "nodes", empty, "Lists the nodes.")
MESSAGE(node_rows_reply, FIELD(array, nodes, "nodes", "The result of the command nodes."))
PEER_OP(node_rows, "nodes", empty, node_rows_reply, "To the leader: returns the leases and applied indexes.")
CTL_OP(settings, "settings", empty, "Lists the settings.")
MESSAGE(setting_arguments,
	FIELD(text, key, "key", "The name of the setting.")
	FIELD(text, value, "value", "A decimal number, or one of the setting's words."))
CTL_OP(set, "set", setting_arguments, "Changes a setting.")
CTL_OP(set_check, "set-check", setting_arguments, "Fails if the command set would fail, and changes nothing.")

/* ---- The history ---- */

MESSAGE(history_arguments,
	FIELD(text, name, "name", "Selects the events of one object or node.")
	NUMBER(since_ms, "since_ms", 0, INT64_MAX, "Selects the events from this Unix time on.")
	FIELD(text, after, "after", "Selects the events after the one with this id.")
	MAYBE_NUMBER(lines, "lines", 0, INT64_MAX, "Selects only this many of the latest events."))
CTL_OP(history, "history", history_arguments, "Lists events; history/event.c has their fields.")
MESSAGE(notify_arguments, FIELD(u64, test, "test", "Identifies the test."))
CTL_OP(notify_test, "notify-test", notify_arguments, "Records an event for the programs in notify.d.")
CTL_OP(notify_state, "notify-state", notify_arguments, "Lists those programs, and whether each has accepted that event.")

/* ---- Remote commands ---- */

MESSAGE(exec_arguments,
	FIELD(array, nodes, "nodes", "The names of the nodes.")
	FIELD(text, command, "command", "For the log."))
CTL_OP(exec, "exec", exec_arguments, "Sends one event for each node: {node} with the fd of a stream, or {node, error}.")
MESSAGE(exec_check_reply, FIELD(bool, allowed, "allowed", "The node's netd.conf permits commands."))
PEER_OP(exec_check, "exec-check", empty, exec_check_reply, "To any node: precedes the stream exec.")
MESSAGE(exec_hello,
	FIELD(bool, handed, "handed", "See peer_stream_open().")
	FIELD(prose, actor, "actor", "The user, for the history."))
PEER_OP(exec, "exec", exec_hello, empty, "A stream to any node, for ssi-rsh --serve.")
CTL_OP(rolling_state, "rolling-state", empty, "Returns the state of the rolling operation; see exec/exec.h.")
MESSAGE(rolling_put_arguments,
	FIELD(text, expect, "expect", "The record that is replaced.")
	FIELD(text, record, "record", "The new record.")
	FIELD(text, node, "node", "The node whose step is stored.")
	FIELD(text, step, "step", "That step."))
CTL_OP(rolling_put, "rolling-put", rolling_put_arguments, "Stores the record and a node's step in one log entry.")
MESSAGE(rolling_lock_reply, FIELD(bool, locked, "locked", "A netctl holds ROLLING_LOCK."))
PEER_OP(rolling_locked, "rolling-locked", empty, rolling_lock_reply, "To the owner of a rolling operation.")

#include "userland/lib/proto/messages/end.h"
#endif
