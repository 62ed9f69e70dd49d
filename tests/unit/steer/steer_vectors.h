// SPDX-License-Identifier: GPL-2.0
/*
 * Loads the test vectors in tests/unit/vectors, which consist of table contents, frames and expected
 * verdicts. The format is described at the top of vectors/ipv4.txt.
 */
#ifndef STEER_VECTORS_H
#define STEER_VECTORS_H

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <ssi/dip_steer.h>

#include "userland/netd/system/bpf/dip_nets.h"
#include "userland/netd/system/bpf/dip_tables.h"

namespace steer {

using Bytes = std::vector<uint8_t>;

/* Steering tables in ordinary memory, with the same sizes as the BPF maps. */
struct World {
	explicit World(unsigned flow_bits = 4);
	struct dip_tables view() const;
	dip_table_pointers mem{};

      private:
	std::vector<uint64_t> conf_, ports_;
	std::vector<dip_bucket> flows_;
	std::vector<dip_group> groups_;
};

struct Step {
	std::string text;
	int line = 0;
	dip_dir dir = DIP_IN;
	bool released = false; /* the frame carries the mark of the hold queue */
	Bytes frame;
	int verdict = 0, reason = 0, node = -1; /* node is -1 if the vector does not specify it */
	int also = 0;
};

struct Vector {
	std::string file, name;
	int line = 0;
	std::vector<std::string> tables;
	std::vector<std::string> sockets; /* the states of the local socket; see vectors/sockets.txt */
	std::vector<Step> steps;
	bool lease = true;
};

/* Load the vectors that need no local socket. Throws std::runtime_error("file:line: reason") on errors. */
std::vector<Vector> load_all();
/* Load those that do. */
std::vector<Vector> load_with_sockets();

/*
 * Fill the tables as the vector specifies. They must be initialised for node 2. The caller sets the lease,
 * because its value depends on the caller's clock.
 */
void setup(dip_table_pointers *m, const Vector &v);

Bytes build_frame(const std::string &spec);

const char *verdict_name(int v);
const char *reason_name(int r);
int reason_by_name(const std::string &s);
/* Return true for reasons that only the BPF programs produce, never dip_steer() itself. */
bool adapter_reason(int r);

/*
 * The user-space equivalent of the BPF programs: parses a frame, tracks first fragments and returns the
 * verdict.
 */
struct Adapter {
	dip_result decide(const struct dip_tables &t, dip_dir dir, const uint8_t *frame, size_t len,
			  uint64_t now, dip_flow *out = nullptr);

      private:
	std::map<std::string, dip_result> frags_;
};

} // namespace steer

#endif
