// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the replicated state machine with log entries, which come from disk or from peers. Rejected entries
 * must not change the state, two replicas must agree, and a snapshot must restore to the same state.
 * The input is also parsed as the value in which a node publishes whether it can serve a VIP.
 */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/datapath/serve/serve_text.h"
#include "userland/netd/tables/engine/kddm_fsm.h"

static const struct kddm_set_descriptor types[] = {
	{.id = 40, .name = "any"},
	{.id = 41, .name = "fixed", .key_len = 4},
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void replica_init(struct kddm_fsm *f)
{
	kddm_fsm_init(f, NULL, NULL, NULL);
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		kddm_fsm_register_set(f, &types[i], NULL);
}

static void add_node_op(struct kddm_buf *entry, uint8_t kind)
{
	struct node_info info = {.number = 1, .raft_id = 7, .incarnation = 1, .name = "n1"};
	struct kddm_wire_op op = {.kind = kind, .value_len = sizeof(info)};
	struct kddm_wire_request req = {.n_ops = 1};
	struct kddm_buf ops = {0};

	kddm_op_encode(&ops, &op, NULL, &info);
	req.bytes = (uint32_t)ops.len;
	kddm_entry_add(entry, &req, ops.data);
	kddm_buf_free(&ops);
}

/* Bring node 1 up with incarnation 1, so that its requests are accepted. */
static void node_up(struct kddm_fsm *f)
{
	struct kddm_buf entry = {0};

	kddm_entry_begin(&entry);
	add_node_op(&entry, KDDM_OP_NODE_JOIN);
	add_node_op(&entry, KDDM_OP_NODE_UP);
	kddm_entry_end(&entry);
	kddm_fsm_apply(f, 1, entry.data, entry.len);
	kddm_buf_free(&entry);
}

static void check(int ok)
{
	if (!ok)
		abort();
}

/* The input is a sequence of entries, each preceded by an 8-byte length. */
static void replay(struct kddm_fsm *f, const uint8_t *data, size_t size)
{
	uint64_t len, index = 1;

	while (size >= sizeof(len)) {
		uint64_t before = kddm_fsm_digest(f);
		void *entry;

		memcpy(&len, data, sizeof(len));
		data += sizeof(len);
		size -= sizeof(len);
		len = len < size ? len : size;
		entry = aligned_alloc(8, (len + 15) & ~7ul);
		memcpy(entry, data, len);
		if (kddm_fsm_apply(f, ++index, entry, len) < 0)
			check(kddm_fsm_digest(f) == before);
		free(entry);
		data += len;
		size -= len;
	}
}

static void check_serve_entry(const uint8_t *data, size_t size)
{
	char *input = strndup((const char *)data, size), text[SERVE_ENTRY_TEXT];
	struct serve_entry e = serve_entry_parse(input), again;

	check(e.state.role < SERVE_ROLES && e.state.fault < FAULT_KINDS && e.outside < OUTSIDE_KINDS);
	serve_entry_format(&e, text);
	again = serve_entry_parse(text);
	check(again.state.role == e.state.role && again.state.fault == e.state.fault &&
	      again.outside == e.outside && again.passed == e.passed &&
	      !memcmp(&again.misses, &e.misses, sizeof(e.misses)));
	free(input);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct kddm_fsm a, b;
	struct kddm_buf snapshot = {0};

	check_serve_entry(data, size);
	replica_init(&a);
	replica_init(&b);
	node_up(&a);
	node_up(&b);
	replay(&a, data, size);
	replay(&b, data, size);
	check(kddm_fsm_digest(&a) == kddm_fsm_digest(&b));
	kddm_fsm_snapshot(&a, &snapshot);
	kddm_fsm_reset_and_notify(&b);
	check(kddm_fsm_restore(&b, snapshot.data, snapshot.len) == 0);
	check(kddm_fsm_digest(&a) == kddm_fsm_digest(&b));
	kddm_buf_free(&snapshot);
	kddm_fsm_destroy(&a);
	kddm_fsm_destroy(&b);
	return 0;
}
