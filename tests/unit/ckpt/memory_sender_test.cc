// SPDX-License-Identifier: GPL-2.0
#include <gtest/gtest.h>
#include <poll.h>

#include <utility>

extern "C" {
#include "ckpt/memory/source/sender.h"

static int waits;

int __wrap_poll(struct pollfd *, nfds_t, int)
{
	waits++;
	return 0;
}
}

// The application may be frozen meanwhile.
TEST(MemorySender, DoesNotWaitForTheTargetAfterAFailure)
{
	static const memory_sender_hooks hooks = {};

	memory_sender_begin_stream(-1, &hooks);
	memory_sender_set_error(-EAGAIN, "a worker has changed");
	for (const memory_frame_type type : {MEMORY_SYNC, MEMORY_URGENT, MEMORY_END}) {
		memory_sender_send_control_frame(type);
		EXPECT_EQ(std::exchange(waits, 0), 0) << type;
	}
	EXPECT_EQ(memory_sender_get_error(nullptr), -EAGAIN);
}
