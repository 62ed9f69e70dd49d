// SPDX-License-Identifier: GPL-2.0
// A node without a stack to speak of, in a network namespace of its own: tables, the TAP "wire" as its interface, the TAP
// "queue" as its hold queue, and one data path after the other on both.
#ifndef DIP_RIG_H
#define DIP_RIG_H

#include <map>
#include <ostream>
#include <string>
#include <vector>

#include "tests/unit/steer_vectors.h"
#include "userland/netd/host/dip_module.h"

namespace dip_rig {

using steer::Bytes;
using Frames = std::vector<Bytes>;

enum Part { XDP = 1, TC = 2, MODULE = 4 }; // a data path is some of them
enum class From { WIRE, STACK, QUEUE };

// All that can be seen of what became of some frames.
struct Fate {
	std::map<std::string, uint64_t> counted; // "in OWNED"
	unsigned taken = 0;			 // went on to the stack
	Frames sent, held;

	bool operator==(const Fate &o) const
	{
		return counted == o.counted && taken == o.taken && sent == o.sent && held == o.held;
	}
};
std::ostream &operator<<(std::ostream &s, const Fate &f);

// Throws std::runtime_error.
class Rig {
      public:
	static Rig &get();
	void use(int parts);
	// Those of a vector, with the devices of this rig, and no memory of earlier packets.
	void tables(const steer::Vector &v);
	void forget();
	struct dip_tables view() const;
	Fate run(From from, const Frames &frames);
	// The last frame that was taken, from its network header on; was it this machine's?
	Bytes last_taken(bool *host = nullptr);
	void put(From from, const Bytes &frame);

	dip_bpf *bpf = nullptr;
	dip_mem *mem = nullptr;
	int wire = 0, queue = 0; // interface indexes

      private:
	Rig();
	int wire_fd_, queue_fd_, out_fd_, parts_ = 0;
	std::vector<int> stack_fds_, links_;
};

const steer::Vector &vector_of(const std::string &file); // its first
bool with_module();					 // DIP_MODULE=1: this is a guest
void sh(const std::string &command);
Bytes summed(Bytes frame); // with the checksum of its IPv4 header, if it has one

} // namespace dip_rig

#endif
