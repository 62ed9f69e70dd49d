// SPDX-License-Identifier: GPL-2.0
/*
 * Tests how a node failure affects ports, applications and migrations at each step of a migration. The
 * tests use the real replicated tables and log entries, without a network.
 */
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <string>
#include <vector>

extern "C" {
#include "userland/netd/tables/records/data_table.h"
#include "userland/netd/tables/engine/kddm_core.h"
#include "userland/netd/tables/records/objects.h"
#include "userland/netd/tables/records/shadow_table.h"
#include "userland/netd/tables/records/suspended_table.h"
#include "userland/netd/tables/records/volume_table.h"
}

namespace {

uint64_t env_now(void *)
{
	return 0;
}
uint32_t env_leader(void *)
{
	return 0;
}
bool env_quorum(void *)
{
	return false;
}
int env_forward(void *, uint32_t, const void *, size_t)
{
	return -1;
}
int env_propose(void *, const void *, size_t)
{
	return -1;
}
int env_ask(void *, uint32_t, uint64_t, uint64_t)
{
	return -1;
}
int env_tell(void *, uint32_t, uint64_t)
{
	return -1;
}

const char app[] = "redis";
const uint32_t SRC = 1, DST = 2, OTHER = 3;

class Objects : public ::testing::Test {
      protected:
	struct kddm *k;
	struct replicated_tables sets;
	uint64_t index = 0, seq[4] = {1, 1, 1, 1};
	struct port_claim_key port_claim_key = {0, IPPROTO_TCP, 6379, 0, 0};

	void SetUp() override
	{
		static const struct kddm_io_callbacks env = {env_now,	  env_leader, env_quorum, env_forward,
							     env_propose, env_ask,    env_tell};

		k = kddm_new(&env, nullptr);
		ASSERT_EQ(0, tables_register_replicated(k, &sets));
		kddm_close_set_registration(k);
		for (uint32_t n = SRC; n <= OTHER; n++) {
			node_op(KDDM_OP_NODE_JOIN, n);
			node_op(KDDM_OP_NODE_UP, n);
		}
	}
	void TearDown() override
	{
		kddm_free(k);
	}
	void request(const struct kddm_wire_request &head, const struct kddm_buf &ops)
	{
		struct kddm_wire_request r = head;
		struct kddm_buf entry = {};

		r.n_ops = head.n_ops ? head.n_ops : 1;
		r.bytes = (uint32_t)ops.len;
		kddm_entry_begin(&entry);
		kddm_entry_add(&entry, &r, ops.data);
		kddm_entry_end(&entry);
		ASSERT_EQ(0, kddm_apply_log_entry(k, ++index, entry.data, entry.len));
		kddm_buf_free(&entry);
	}
	void node_op(uint8_t kind, uint32_t node, uint8_t flags = 0, uint64_t incarnation = 7)
	{
		struct kddm_wire_op op = {};
		struct kddm_wire_request r = {};
		struct node_info info = {};
		struct kddm_buf ops = {};

		info.number = node;
		info.raft_id = 100 + node;
		info.incarnation = incarnation;
		info.flags = flags;
		snprintf(info.name, sizeof(info.name), "n%u", node);
		op.kind = kind;
		op.value_len = sizeof(info);
		kddm_op_encode(&ops, &op, nullptr, &info);
		request(r, ops);
		kddm_buf_free(&ops);
	}
	void die(uint32_t node)
	{
		node_op(KDDM_OP_NODE_DEAD, node);
	}
	/* Applies a log entry in which node `owner` writes the object and takes ownership of it. */
	void own(uint16_t type, const void *key, size_t key_len, const void *value, size_t len,
		 uint32_t owner)
	{
		struct kddm_wire_op op = {};
		struct kddm_wire_request r = {};
		struct kddm_buf ops = {};

		r.node = owner;
		r.incarnation = 7;
		r.seq = seq[owner]++;
		op.kind = KDDM_OP_GRAB;
		op.type = type;
		op.key_len = (uint16_t)key_len;
		op.value_len = (uint16_t)len;
		op.owner = owner;
		op.expect = KDDM_ANY;
		kddm_op_encode(&ops, &op, key, value);
		request(r, ops);
		kddm_buf_free(&ops);
	}
	void set_port(port_state state)
	{
		struct port_claim_record v = {};

		v.node = SRC;
		v.next = state == PORT_HOLD ? DST : 0;
		v.state = state;
		strcpy(v.app, app);
		own(OBJECT_PORTS, &port_claim_key, sizeof(port_claim_key), &v, sizeof(v), SRC);
	}
	void set_app(app_state state)
	{
		struct app_record v = {};

		v.node = v.origin = SRC;
		v.state = state;
		own(OBJECT_APPS, app, strlen(app), &v, sizeof(v), SRC);
	}
	void set_move(move_step step)
	{
		struct migration_record m = {};

		m.id = 1;
		m.src = SRC;
		m.dst = DST;
		m.step = step;
		own(OBJECT_MOVES, app, strlen(app), &m, sizeof(m), SRC);
	}
	void moving(move_step step)
	{
		set_port(PORT_HOLD);
		set_app(APP_MOVING);
		set_move(step);
	}
	const struct kddm_object *port()
	{
		return kddm_find_object(sets.ports, &port_claim_key, sizeof(port_claim_key));
	}
	void expect_port(uint32_t node, uint8_t state)
	{
		struct port_claim_record v;

		ASSERT_NE(nullptr, port());
		tables_copy_value_zero_padded(port(), &v, sizeof(v));
		EXPECT_EQ(node, v.node);
		EXPECT_EQ(node, port()->owner);
		EXPECT_EQ(state, v.state);
		EXPECT_EQ(state == PORT_HOLD ? DST : 0u, v.next);
	}
	const struct kddm_object *app_object()
	{
		return kddm_find_object(sets.apps, app, strlen(app));
	}
	void expect_app(uint32_t node, uint8_t state)
	{
		struct app_record v;

		ASSERT_NE(nullptr, app_object());
		tables_copy_value_zero_padded(app_object(), &v, sizeof(v));
		EXPECT_EQ(node, v.node);
		EXPECT_EQ(node, app_object()->owner);
		EXPECT_EQ(state, v.state);
	}
	uint8_t step()
	{
		const struct kddm_object *o = kddm_find_object(sets.moves, app, strlen(app));
		struct migration_record m;

		if (!o)
			return 0;
		tables_copy_value_zero_padded(o, &m, sizeof(m));
		return m.step;
	}
};

TEST_F(Objects, NodeFailureRemovesItsObjects)
{
	set_port(PORT_OWNED);
	set_app(APP_RUNNING);
	die(SRC);
	EXPECT_EQ(nullptr, port());
	EXPECT_EQ(nullptr, app_object());
}

/* Nodes of different releases apply the same log entry and must get the same value. */
TEST_F(Objects, FailoverWritesMigrationInOldFormat)
{
	moving(MOVE_IMAGE_COMPLETE);
	die(SRC);
	ASSERT_EQ(MOVE_FLIPPED, step());
	EXPECT_EQ(offsetof(struct migration_record, still_ms),
		  kddm_find_object(sets.moves, app, strlen(app))->value_len);
}

TEST_F(Objects, FailoverWritesApplicationInOldFormat)
{
	moving(MOVE_IMAGE_COMPLETE);
	die(SRC);
	expect_app(DST, APP_RUNNING);
	EXPECT_EQ(offsetof(struct app_record, home), app_object()->value_len);
}

TEST_F(Objects, AnApplicationOfAnOlderNodeHasNoHome)
{
	struct app_record v = {};

	v.node = v.origin = SRC;
	v.state = APP_RUNNING;
	own(OBJECT_APPS, app, strlen(app), &v, offsetof(struct app_record, home), SRC);
	expect_app(SRC, APP_RUNNING);
}

TEST_F(Objects, PinnedPortSurvivesNodeFailure)
{
	struct port_claim_record v = {};
	const struct kddm_object *obj;

	v.node = SRC;
	v.state = PORT_OWNED;
	v.flags = PORT_PINNED;
	own(OBJECT_PORTS, &port_claim_key, sizeof(port_claim_key), &v, sizeof(v), SRC);
	die(SRC);
	obj = kddm_find_object(sets.ports, &port_claim_key, sizeof(port_claim_key));
	ASSERT_TRUE(obj);
	EXPECT_EQ(obj->owner, 0u);
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	EXPECT_EQ(v.node, SRC);
	die(DST);
	EXPECT_TRUE(kddm_find_object(sets.ports, &port_claim_key, sizeof(port_claim_key)))
		<< "another node failed";
	node_op(KDDM_OP_NODE_LEAVE, SRC);
	EXPECT_FALSE(kddm_find_object(sets.ports, &port_claim_key, sizeof(port_claim_key)))
		<< "it left for good";
}

TEST_F(Objects, UnrelatedNodeFailureChangesNothing)
{
	moving(MOVE_IMAGE_COMPLETE);
	uint64_t version = port()->version;

	die(OTHER);
	expect_port(SRC, PORT_HOLD);
	expect_app(SRC, APP_MOVING);
	EXPECT_EQ(version, port()->version);
	EXPECT_EQ(MOVE_IMAGE_COMPLETE, step());
}

TEST_F(Objects, SourceResumesWhenTargetFails)
{
	moving(MOVE_PREPARED);
	die(DST);
	expect_port(SRC, PORT_OWNED);
	expect_app(SRC, APP_RUNNING);
	EXPECT_EQ(MOVE_ABORTED, step());
}

TEST_F(Objects, TargetFailsAfterImageIsComplete)
{
	moving(MOVE_IMAGE_COMPLETE);
	die(DST);
	expect_port(SRC, PORT_OWNED);
	expect_app(SRC, APP_RUNNING);
	EXPECT_EQ(MOVE_ABORTED, step());
}

TEST_F(Objects, SourceFailsBeforeImageIsComplete)
{
	moving(MOVE_PREPARED);
	die(SRC);
	EXPECT_EQ(nullptr, port());
	EXPECT_EQ(nullptr, app_object());
	EXPECT_EQ(0, step());
}

TEST_F(Objects, TargetInheritsWhenSourceFailsAfterImageIsComplete)
{
	moving(MOVE_IMAGE_COMPLETE);
	uint64_t epoch = port()->epoch;

	die(SRC);
	expect_port(DST, PORT_OWNED);
	expect_app(DST, APP_RUNNING);
	EXPECT_EQ(MOVE_FLIPPED, step());
	EXPECT_GT(port()->epoch, epoch) << "the old owner must be fenced off";
}

TEST_F(Objects, SourceAndTargetFail)
{
	moving(MOVE_IMAGE_COMPLETE);
	die(SRC);
	die(DST);
	EXPECT_EQ(nullptr, port());
	EXPECT_EQ(nullptr, app_object());
	EXPECT_EQ(0, step());
}

TEST_F(Objects, AbortedMigrationIsNotInherited)
{
	moving(MOVE_ABORTED);
	die(SRC);
	EXPECT_EQ(nullptr, app_object());
	EXPECT_EQ(0, step());
}

TEST_F(Objects, ShorterAndLongerValuesAreRead)
{
	uint64_t bytes[3] = {1, 2, 3}, out[2] = {9, 9};
	struct kddm_object o = {};

	o.value = bytes;
	o.value_len = 8;
	tables_copy_value_zero_padded(&o, out, sizeof(out));
	EXPECT_EQ(1u, out[0]);
	EXPECT_EQ(0u, out[1]);
	o.value_len = 24;
	tables_copy_value_zero_padded(&o, out, sizeof(out));
	EXPECT_EQ(2u, out[1]);
}

/* SRC has died with an application that has a port, a block of source ports, a data directory and a volume. */
class Suspended : public Objects {
      protected:
	const struct vip_key vip = {4};
	const ephemeral_port_block_key block = {600};
	const data_dir_record_key data_key = {1, 1};
	const char volume_key = 'v';
	data_dir_record data = {};
	volume_table_record volume = {};
	kddm_buf batch = {};
	uint16_t n_ops = 0;

	void SetUp() override
	{
		Objects::SetUp();
		set_app(APP_RUNNING);
		set_port(PORT_OWNED);
		strcpy(data.names[0], app);
		strcpy(data.path, "/srv");
		strcpy(volume.app, app);
		volume.id = volume.bytes = 1;
		volume.number = VOLUME_FIRST;
		volume.phase = VOLUME_MIRRORED;
		volume.owner.node = SRC;
		put(OBJECT_VIPS, vip, vip_record{});
		put(OBJECT_BLOCKS, block, ephemeral_port_block_lease{SRC}, SRC);
		write_storage();
		suspend();
	}
	void suspend()
	{
		node_op(KDDM_OP_NODE_DEAD, SRC, NODE_SUSPENDS);
		ASSERT_NE(nullptr, copy());
		ASSERT_EQ(nullptr, app_object());
		version = copy()->version;
		copy_key.assign((const char *)copy()->key, copy()->key_len);
		copy_value.assign((const char *)copy()->value, copy()->value_len);
	}
	const kddm_object *copy()
	{
		return suspended_find_app(&sets, app, nullptr);
	}
	void add(uint8_t kind, uint16_t type, const void *key, size_t key_len, const void *value, size_t len,
		 uint32_t owner = 0, uint64_t expect = KDDM_ANY)
	{
		kddm_wire_op op = {};

		op.kind = kind;
		op.type = type;
		op.key_len = (uint16_t)key_len;
		op.value_len = (uint16_t)len;
		op.owner = owner;
		op.expect = expect;
		kddm_op_encode(&batch, &op, key, value);
		n_ops++;
	}
	/* Applies the added operations atomically, and returns whether they have succeeded. */
	bool commit(uint32_t node = OTHER, uint64_t incarnation = 7)
	{
		kddm_wire_request r = {};

		r.node = node;
		r.incarnation = incarnation;
		r.seq = seq[node]++;
		r.flags = KDDM_REQUEST_ATOMIC;
		r.n_ops = n_ops;
		request(r, batch);
		kddm_buf_free(&batch);
		n_ops = 0;
		return !kddm_fsm_find_request_outcome(kddm_get_state_machine(k), node, incarnation, r.seq)
				->errors;
	}
	template <class K, class V> void put(uint16_t type, const K &key, const V &value, uint32_t owner = 0)
	{
		add(owner ? KDDM_OP_GRAB : KDDM_OP_PUT, type, &key, sizeof(key), &value, sizeof(value),
		    owner);
		ASSERT_TRUE(commit());
	}
	template <class K> void remove(uint16_t type, const K &key)
	{
		add(KDDM_OP_REMOVE, type, &key, sizeof(key), nullptr, 0);
		ASSERT_TRUE(commit());
	}
	void write_storage()
	{
		add(KDDM_OP_PUT, OBJECT_DATA, &data_key, sizeof(data_key), &data,
		    offsetof(data_dir_record, path) + strlen(data.path) + 1);
		put(OBJECT_VOLUMES, volume_key, volume);
	}
	void add_replacement()
	{
		const app_record v = {OTHER, OTHER, APP_STARTING};

		add(KDDM_OP_GRAB, OBJECT_APPS, app, strlen(app), &v, sizeof(v), OTHER);
	}
	/* SRC returns, and has not yet seen any change since its death. */
	bool resumes()
	{
		node_op(KDDM_OP_NODE_UP, SRC, 0, 8);
		add(KDDM_OP_GRAB, OBJECT_SUSPENDED, copy_key.data(), copy_key.size(), copy_value.data(),
		    copy_value.size(), SRC, version);
		return commit(SRC, 8);
	}
	uint32_t block_owner()
	{
		const kddm_object *o = kddm_find_object(sets.blocks, &block, sizeof(block));

		return o ? o->owner : 0;
	}
	void expect_resumption()
	{
		ASSERT_TRUE(resumes());
		expect_app(SRC, APP_RUNNING);
		expect_port(SRC, PORT_OWNED);
		EXPECT_EQ(SRC, block_owner());
		EXPECT_EQ(nullptr, copy());
	}
	void expect_release()
	{
		EXPECT_FALSE(resumes());
		EXPECT_EQ(nullptr, app_object());
		EXPECT_EQ(1u, kddm_count_objects(sets.suspended)); /* the object that excludes older nodes */
	}

      private:
	std::string copy_key, copy_value;
	uint64_t version = 0;
};

TEST_F(Suspended, SurvivesOtherChangesOfItsStorage)
{
	volume.phase = VOLUME_ALONE;
	data.used_ms[0]++;
	write_storage();
	expect_resumption();
}

TEST_F(Suspended, EndsWhenTheVolumeFailsOver)
{
	volume.owner.node = DST;
	write_storage();
	expect_release();
}

TEST_F(Suspended, EndsWhenTheVolumeIsClaimed)
{
	volume.app_since_ms++;
	write_storage();
	expect_release();
}

TEST_F(Suspended, EndsWhenTheVolumeIsBeingDeleted)
{
	volume.phase = VOLUME_DELETING;
	write_storage();
	expect_release();
}

TEST_F(Suspended, EndsWhenAnotherDataCopyIsCurrent)
{
	data.generation++;
	write_storage();
	expect_release();
}

TEST_F(Suspended, EndsWhenTheDataHasAnotherOwner)
{
	strcpy(data.names[0], "other");
	write_storage();
	expect_release();
}

TEST_F(Suspended, EndsWhenTheVolumeIsRemoved)
{
	remove(OBJECT_VOLUMES, volume_key);
	expect_release();
}

TEST_F(Suspended, EndsWhenTheDataIsForgotten)
{
	remove(OBJECT_DATA, data_key);
	expect_release();
}

TEST_F(Suspended, EndsWhenThePortIsTaken)
{
	put(OBJECT_PORTS, port_claim_key, port_claim_record{OTHER, 0, PORT_OWNED}, OTHER);
	expect_release();
}

TEST_F(Suspended, EndsEvenIfTheReplacementHasEnded)
{
	add_replacement();
	ASSERT_TRUE(commit());
	add(KDDM_OP_REMOVE, OBJECT_APPS, app, strlen(app), nullptr, 0);
	ASSERT_TRUE(commit());
	expect_release();
}

TEST_F(Suspended, ResumesWithoutThePortOfADeletedVip)
{
	remove(OBJECT_VIPS, vip);
	EXPECT_TRUE(resumes());
	EXPECT_EQ(nullptr, port());
}

TEST_F(Suspended, ResumesWithoutATakenBlock)
{
	put(OBJECT_BLOCKS, block, ephemeral_port_block_lease{OTHER}, OTHER);
	EXPECT_TRUE(resumes());
	EXPECT_EQ(OTHER, block_owner());
}

TEST_F(Suspended, SurvivesAFailedAtomicBatch)
{
	add_replacement();
	add(KDDM_OP_REMOVE, OBJECT_APPS, "x", 1, nullptr, 0, 0, 1);
	ASSERT_FALSE(commit());
	expect_resumption();
}

TEST_F(Suspended, SurvivesASnapshot)
{
	kddm_fsm *fsm = kddm_get_state_machine(k);
	kddm_buf snapshot = {};

	kddm_fsm_snapshot(fsm, &snapshot);
	kddm_fsm_reset_and_notify(fsm);
	EXPECT_EQ(nullptr, copy());
	EXPECT_EQ(0, kddm_fsm_restore(fsm, snapshot.data, snapshot.len));
	kddm_buf_free(&snapshot);
	expect_resumption();
}

/* The application runs on SRC, and has its shadow on OTHER. */
class Shadowed : public Suspended {
      protected:
	void SetUp() override
	{
		Objects::SetUp();
		set_app(APP_RUNNING);
		create();
		ASSERT_EQ(SHADOW_FOLLOWS, state());
	}
	void create()
	{
		shadow_record v = {{1, OTHER}, {2, DST}};

		v.state = SHADOW_FOLLOWS;
		v.app.node = SRC;
		add(KDDM_OP_PUT, OBJECT_SHADOWS, app, strlen(app), &v, sizeof(v));
		ASSERT_TRUE(commit(SRC));
	}
	const shadow_record *record()
	{
		return shadow_record_of(&sets, app);
	}
	int state()
	{
		return record() ? (int)record()->state : 0;
	}
	bool takes_name(uint16_t node, uint64_t since_ms = 0, uint64_t expect = KDDM_ABSENT)
	{
		app_record v = {node, SRC, APP_STARTING};

		v.since_ms = since_ms;
		add(KDDM_OP_GRAB, OBJECT_APPS, app, strlen(app), &v, sizeof(v), node, expect);
		return commit(node);
	}
};

TEST_F(Shadowed, NeverOutlivesItsRun)
{
	add(KDDM_OP_REMOVE, OBJECT_APPS, app, strlen(app), nullptr, 0);
	ASSERT_TRUE(commit());
	EXPECT_EQ(0, state());
	create();
	EXPECT_EQ(0, state());
	ASSERT_TRUE(takes_name(SRC, 1));
	create();
	EXPECT_EQ(0, state());
}

TEST_F(Shadowed, EndsWithASwitchoverToItsOwnNode)
{
	ASSERT_TRUE(takes_name(OTHER, 0, KDDM_ANY));
	ASSERT_EQ(SHADOW_FOLLOWS, state());
	EXPECT_EQ(0u, shadow_newest_place(record()).node);
}

TEST_F(Shadowed, HasNoPlaceOnADeadNode)
{
	die(OTHER);
	EXPECT_EQ(0u, record()->usable.node);
	create();
	EXPECT_EQ(0u, record()->usable.node);
	EXPECT_EQ(DST, record()->filling.node);
}

TEST_F(Shadowed, FollowsAResumedOriginal)
{
	suspend();
	EXPECT_EQ(SHADOW_ORPHANED, state());
	ASSERT_TRUE(resumes());
	EXPECT_FALSE(takes_name(OTHER));
	ASSERT_EQ(SHADOW_FOLLOWS, state());
	EXPECT_EQ(OTHER, record()->usable.node);
}

TEST_F(Shadowed, TakeoverExcludesTheOriginal)
{
	suspend();
	ASSERT_TRUE(takes_name(OTHER));
	EXPECT_FALSE(resumes());
	die(DST);
	EXPECT_EQ(SHADOW_RESUMES, state());
}

TEST_F(Shadowed, EndsWithAnotherStart)
{
	suspend();
	ASSERT_TRUE(takes_name(OTHER, 1));
	EXPECT_EQ(0, state());
}

TEST_F(Shadowed, SurvivesTheSourceOfAnIncompleteMigration)
{
	moving(MOVE_PREPARED);
	die(SRC);
	ASSERT_EQ(SHADOW_ORPHANED, state());
	EXPECT_EQ(APP_MOVING, record()->app.state);
	EXPECT_EQ(0u, record()->filling.node);
}

TEST_F(Shadowed, YieldsToTheTargetOfACompleteMigration)
{
	moving(MOVE_IMAGE_COMPLETE);
	die(SRC);
	ASSERT_EQ(SHADOW_FOLLOWS, state());
	EXPECT_EQ(0u, shadow_newest_place(record()).node);
}

TEST_F(Shadowed, IsLeftToTheLeaderIfBothNodesDie)
{
	die(SRC);
	ASSERT_TRUE(takes_name(OTHER));
	die(OTHER);
	ASSERT_EQ(SHADOW_ORPHANED, state());
	EXPECT_EQ(0u, record()->usable.node);
}

} // namespace
