/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The contents of a simulated disk under libraft: log, term and vote. Each test implements the I/O requests
 * and their timing in its own play_disk().
 */
#ifndef KDDM_PLAYED_LOG_H
#define KDDM_PLAYED_LOG_H

#include <deque>
#include <string>

/* raft.h uses static_assert in a form that is not valid C++. */
#include <uv.h>
#define static_assert(...)
extern "C" {
#include <raft.h>
#include <raft/uv.h>
}
#undef static_assert

struct Entry {
	raft_term term;
	raft_entry_type type;
	std::string data;
};

struct Snapshot {
	raft_index index = 0, conf_index = 0;
	raft_term term = 0;
	std::string conf, data;
};

struct PlayedLog {
	raft_term term = 0;
	raft_id vote = 0;
	raft_index first = 1; /* index of the first log entry */
	std::deque<Entry> log;
	Snapshot snapshot; /* index 0 means no snapshot */
};

/*
 * Conversions between libraft's types and the test's. libraft frees the results of raft_copy(), conf_from()
 * and snapshot_from().
 */
void *raft_copy(const void *data, size_t len);
std::string conf_bytes(const raft_configuration *c);
void conf_from(const std::string &bytes, raft_configuration *c);
raft_snapshot *snapshot_from(const Snapshot &s);

/* Implement raft_io.load() for the disk `d`. */
int load_from(const PlayedLog &d, raft_term *term, raft_id *vote, raft_snapshot **snapshot, raft_index *start,
	      raft_entry **entries, size_t *n);

/*
 * Each test defines this function to set the callbacks in `io`. On entry, `io` is zeroed except for its
 * version.
 */
void play_disk(raft_io *io);

#endif
