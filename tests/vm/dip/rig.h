// SPDX-License-Identifier: GPL-2.0
/*
 * A minimal node in a private network namespace. It has the steering tables, the TAP device "wire" as its
 * interface and the TAP device "queue" as its hold queue. Each data path can be attached to both devices in
 * turn.
 */
#ifndef DIP_RIG_H
#define DIP_RIG_H

#include <map>
#include <ostream>
#include <string>
#include <vector>

#include "tests/unit/steer/steer_vectors.h"
#include "userland/netd/system/bpf/dip_module.h"

namespace dip_rig {

using steer::Bytes;
using Frames = std::vector<Bytes>;

enum Part { XDP = 1, TC = 2, MODULE = 4 }; /* a data path is a combination of these */
enum class From { WIRE, STACK, QUEUE };

/* The observable outcome of sending a set of frames. */
struct Fate {
	std::map<std::string, uint64_t> counted; /* by direction and reason, e.g. "in OWNED" */
	unsigned taken = 0;			 /* frames delivered to the local stack */
	Frames sent, held;

	bool operator==(const Fate &o) const
	{
		return counted == o.counted && taken == o.taken && sent == o.sent && held == o.held;
	}
};
std::ostream &operator<<(std::ostream &s, const Fate &f);

/* All methods throw std::runtime_error on failure. */
class Rig {
      public:
	static Rig &get();
	void use(int parts);
	/*
	 * Loads the tables of a test vector, substitutes this rig's devices, and clears state from earlier
	 * packets.
	 */
	void tables(const steer::Vector &v);
	void forget();
	struct dip_tables view() const;
	Fate run(From from, const Frames &frames);
	/*
	 * Returns the last packet delivered to the stack, from its network header. Sets *host if its type
	 * was PACKET_HOST.
	 */
	Bytes last_taken(bool *host = nullptr);
	void put(From from, const Bytes &frame);

	dip_bpf *bpf = nullptr;
	dip_table_pointers *mem = nullptr;
	int wire = 0, queue = 0; // interface indexes

      private:
	Rig();
	int wire_fd_, queue_fd_, out_fd_, parts_ = 0;
	std::vector<int> stack_fds_, links_;
};

const steer::Vector &vector_of(const std::string &file); /* returns the first vector in the file */
bool with_module();					 /* true if DIP_MODULE is set (in a guest) */
void sh(const std::string &command);
Bytes summed(Bytes frame); /* fills in the IPv4 header checksum, if any */

} // namespace dip_rig

#endif
