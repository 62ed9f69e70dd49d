/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the order in which a link sends its packets. */
#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <string>
#include <vector>

extern "C" {
#include "userland/streams/protocol/frame.h"
#include "userland/streams/protocol/send_queue.h"
}

using Numbers = std::vector<int>;

class SendQueue : public ::testing::Test {
      protected:
	send_queue queue = {};

	void TearDown() override
	{
		bytes_free(&queue.small);
		bytes_free(&queue.large);
	}
	/* The number is stored as the hops. */
	void add(uint8_t number, uint8_t protocol, uint16_t port, size_t size)
	{
		const loopback_pair pair = {};
		std::string data(PACKET_MAX, '\0');
		const size_t head = packet_write_head(&pair, protocol, size, 0, data.data());

		memcpy(&data[head], &port, sizeof(port));
		const packet_frame f = {.hops = number, .data = data.data(), .len = head + size};

		send_queue_add(&queue, &f);
	}
	static Numbers take(bytes *part, size_t most = SEND_QUEUE_ROOM)
	{
		const size_t len = frame_span(part->data, part->len, most);
		Numbers numbers;
		packet_frame f;

		for (size_t at = 0; at < len; numbers.push_back(f.hops)) {
			EXPECT_FALSE(frame_is_of_carrier(part->data + at, len - at));
			at += static_cast<size_t>(packet_frame_read(part->data + at, len - at, &f));
		}
		bytes_drop(part, len);
		return numbers;
	}
};

TEST_F(SendQueue, SmallPacketsOvertakeOnlyOtherFlows)
{
	add(1, IPPROTO_TCP, 1, 60000);
	add(2, IPPROTO_TCP, 1, 64);
	add(3, IPPROTO_TCP, 2, 64);
	add(4, IPPROTO_UDP, 3, 60000);
	add(5, IPPROTO_UDP, 4, 64);
	EXPECT_EQ(take(&queue.small), Numbers({3}));
	EXPECT_EQ(take(&queue.large, 70000), Numbers({1, 2}));
	add(6, IPPROTO_TCP, 1, 64);
	add(7, IPPROTO_UDP, 4, 64);
	EXPECT_EQ(take(&queue.small), Numbers({6}));
	EXPECT_EQ(take(&queue.large), Numbers({4, 5, 7}));
}

TEST_F(SendQueue, BulkTransferCannotDisplaceSmallPackets)
{
	for (int i = 0; i < 100; i++)
		add(1, IPPROTO_TCP, 1, 60000);
	add(2, IPPROTO_TCP, 2, 64);
	EXPECT_LE(queue.large.len, static_cast<size_t>(SEND_QUEUE_ROOM));
	EXPECT_EQ(take(&queue.small), Numbers({2}));
}
