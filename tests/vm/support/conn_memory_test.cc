// SPDX-License-Identifier: GPL-2.0
/*
 * Tests that a connection's queues can be restored even if the target has no free TCP memory, and that the
 * memory is released afterwards.
 */
#include <fstream>

#include "tests/vm/support/conn_module.h"

/* Overrides net.ipv4.tcp_mem for the lifetime of the object. */
struct TcpMemory {
	static constexpr const char *path = "/proc/sys/net/ipv4/tcp_mem";
	std::string was;

	explicit TcpMemory(const char *limits)
	{
		std::getline(std::ifstream(path), was);
		EXPECT_TRUE(std::ofstream(path) << limits << std::flush);
	}
	~TcpMemory()
	{
		std::ofstream(path) << was << std::flush;
	}
};

/*
 * Returns the pages allocated to all TCP sockets. Per-CPU caching makes this inexact by up to 256 pages per
 * CPU.
 */
static long tcp_pages()
{
	std::ifstream f("/proc/net/sockstat");
	std::string word;

	while (f >> word)
		if (word == "mem" && f >> word)
			return std::stol(word);
	ADD_FAILURE() << "no memory in sockstat";
	return -1;
}

static void send_buffer(int fd, int size)
{
	ASSERT_EQ(setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size)), 0);
}

struct ConnMemory : Conn {
	/* Transfers the connection to a new process while tcp_mem is exhausted. */
	void move_to_none(Pair &p)
	{
		ASSERT_EQ(export_of(p.server), 1) << genl_why(genl);
		p.server.end();
		p.server.hold(fresh(AF_INET));
		{
			TcpMemory none("1 1 1");

			ASSERT_EQ(import_to(p.server), 1) << genl_why(genl);
		}
		ASSERT_EQ(run(p.server), 1) << genl_why(genl);
	}
};

TEST_F(ConnMemory, NeedsNoneThatIsFree)
{
	const std::string in = bytes(60000, 21), out = bytes(3000000, 22);
	Pair p;

	ASSERT_EQ(write_all(p.client, in), in.size());
	wait_for([&] { return int_ioctl(p.client, SIOCOUTQ) == 0; });
	deaf(p.client, true);
	send_buffer(p.server.fd(), 4 << 20);
	ASSERT_EQ(write_all(p.server.fd(), out), out.size());
	ASSERT_NO_FATAL_FAILURE(move_to_none(p));
	deaf(p.client, false);
	EXPECT_EQ(read_some(p.server.fd(), in.size()), in);
	EXPECT_EQ(read_some(p.client, out.size()), out);
	EXPECT_EQ(ends_well(p), "");
}

/*
 * With small segments, the skb overhead exceeds the payload. Under memory pressure the kernel also shrinks
 * a send buffer whose size was not set explicitly.
 */
TEST_F(ConnMemory, NeedsNoneForAPeerWithASmallWindow)
{
	const std::string out = bytes(200000, 23);
	Pair p(AF_INET, "127.0.0.1", 1);

	deaf(p.client, true);
	ASSERT_EQ(write_all(p.server.fd(), out), out.size());
	ASSERT_NO_FATAL_FAILURE(move_to_none(p));
	deaf(p.client, false);
	EXPECT_EQ(read_some(p.client, out.size()), out);
	EXPECT_EQ(ends_well(p), "");
}

/* Uses the maximum queue size that the file format allows per connection. Needs 400 MB of memory. */
TEST_F(ConnMemory, TheLargestQueueIsGivenBack)
{
	const size_t piece = 1 << 20, pieces = SSI_CONN_QUEUE_MAX / piece;
	const long before = tcp_pages();
	{
		Pair p;

		deaf(p.client, true);
		send_buffer(p.server.fd(), 1 << 28);
		{
			TcpMemory enough("100000 200000 300000");

			for (size_t i = 0; i < pieces; i++)
				ASSERT_EQ(write_all(p.server.fd(), bytes(piece, (unsigned int)i)), piece);
		}
		ASSERT_EQ(int_ioctl(p.server.fd(), SIOCOUTQ), (int)SSI_CONN_QUEUE_MAX);
		ASSERT_NO_FATAL_FAILURE(move_to_none(p));
		EXPECT_GT(tcp_pages(), before + (long)(SSI_CONN_QUEUE_MAX / 4096))
			<< "the queue is not accounted";
		deaf(p.client, false);
		for (size_t i = 0; i < pieces; i++)
			ASSERT_TRUE(read_some(p.client, piece) == bytes(piece, (unsigned int)i)) << i;
		EXPECT_EQ(ends_well(p), "");
	}
	wait_for([&] { return tcp_pages() <= before + 512; });
}
