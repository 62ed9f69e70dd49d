// SPDX-License-Identifier: GPL-2.0
// Runs both ends of a shadow's link under random rounds, aborts, broken streams and new epochs, and takes over at a random time.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <random>

extern "C" {
#include "ckpt/images/images.h"
#include "ckpt/shadow/delta.h"
#include "ckpt/shadow/link.h"
}

namespace {

using Streams = std::array<std::string, CHANNELS>;

int connect_to(int &other)
{
	int ends[2];

	EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
	close(other);
	other = ends[0];
	return ends[1];
}

int receivers[CHANNELS] = {-1, -1, -1}, senders[CHANNEL_IMAGES] = {-1, -1};
Streams written, received;
std::vector<Streams> valid; // the last confirmed round, and those committed since
uint64_t round_bytes;
bool awaits, has_confirmed, is_full, is_offered;

const link_inbox_hooks in_hooks = {[](const char *, int *streams) {
					   received = {};
					   for (int i = 0; i < CHANNELS; i++)
						   streams[i] = connect_to(receivers[i]);
				   },
				   [](int64_t) {}, [] {}, [] { return !is_full; }, [] { is_offered = true; }};
const link_outbox_hooks out_hooks = {[](uint64_t bytes) {
					     round_bytes = bytes;
					     valid.erase(valid.begin(), valid.end() - 1);
					     awaits = false;
					     has_confirmed = true;
				     },
				     [](const char *) {}};

struct ShadowLink : testing::TestWithParam<int> {
	std::mt19937 random{(unsigned)GetParam()};
	std::string dir = testing::TempDir() + "link" + std::to_string(getpid());
	int always = open("/dev/null", O_RDONLY), journal = memfd_create("journal", 0);
	link_inbox *in = link_inbox_new(journal, &in_hooks);
	link_outbox *out = nullptr;
	std::vector<std::string> pages;
	char error[CKPT_ERROR_MAX] = "";

	~ShadowLink() override
	{
		link_outbox_free(out);
		link_inbox_free(in);
		close(always);
		close(journal);
		std::filesystem::remove_all(dir);
	}

	// The small buffer makes streams break inside frames.
	void reconnect()
	{
		int end = -1, size = 1;

		link_inbox_connect(in, connect_to(end));
		setsockopt(end, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
		link_outbox_connect(out, end);
	}

	void begin_epoch()
	{
		if (out)
			link_outbox_free(out);
		out = link_outbox_new("{}", connect_to(senders[0]), connect_to(senders[1]), &out_hooks);
		written = {};
		awaits = false;
		reconnect();
	}

	void change(int channel)
	{
		const std::string bytes(random() % 8000, (char)random());

		ASSERT_EQ(write(senders[channel], bytes.data(), bytes.size()), (ssize_t)bytes.size());
		written[channel] += bytes;
	}

	// Pages shift, change and disappear, and several have the same content.
	void change_pages()
	{
		pages.insert(pages.begin() + random() % (pages.size() + 1), 2,
			     std::string(4096, (char)(random() % 8)));
		pages[random() % pages.size()][random() % 4096]++;
		pages.erase(pages.begin() + random() % pages.size());
	}

	// Returns the stream that the receiver of the images must get.
	std::string write_images()
	{
		const auto append = [](void *to, const char *data, size_t len) {
			((std::string *)to)->append(data, len);
		};
		std::ofstream file(dir + "/pages-1.img");
		std::string stream;

		change_pages();
		for (const std::string &page : pages)
			file << page;
		file.close();
		EXPECT_EQ(ckpt_encode_images(dir.c_str(), append, &stream, error), 0);
		return stream;
	}

	Streams write_round()
	{
		const std::string ending = std::to_string(random());

		std::filesystem::create_directory(dir);
		for (const char *name : {CKPT_MEMORY_END, CKPT_DATA_END, "core-1.img"})
			std::ofstream(dir + "/" + name) << ending;
		return {written[0] + ending, written[1] + ending, write_images()};
	}

	void commit()
	{
		valid.push_back(write_round());
		ASSERT_EQ(link_outbox_commit(out, dir.c_str(), 1, error), 0) << error;
		awaits = true;
	}

	void receive()
	{
		char bytes[65536];

		ASSERT_EQ(link_inbox_run(in, always, error), 0) << error;
		for (int i = 0; i < CHANNELS; i++)
			received[i].append(bytes,
					   std::max<ssize_t>(read(receivers[i], bytes, sizeof(bytes)), 0));
	}

	template <typename Condition> void run_until(Condition is_done)
	{
		for (int i = 0; i < 5000 && !is_done(); i++) {
			ASSERT_EQ(link_outbox_run(out, always, error), 0) << error;
			receive();
		}
		ASSERT_TRUE(is_done());
	}

	// Returns what the receivers must get if the inbox accepts the dump.
	Streams offer_dump()
	{
		valid.clear();
		is_full = is_offered = false;
		begin_epoch();
		change(0);
		commit();
		run_until([] { return !awaits; });
		change(0);
		change(1);

		const Streams dump = write_round();

		EXPECT_EQ(link_outbox_hand_over(out, dir.c_str(), error), 0) << error;
		EXPECT_LT(link_inbox_accept(in, error), 0);
		run_until([] { return is_offered; });
		return dump;
	}

	void take_over()
	{
		ASSERT_EQ(link_inbox_take(in, error), 0) << error;
		for (int i = 0; i < 200; i++)
			receive();
		EXPECT_TRUE(std::count(valid.begin(), valid.end(), received));
	}

	void step()
	{
		const unsigned choice = random() % 200;

		is_full = random() % 8 == 0;
		if (choice < 1)
			begin_epoch();
		else if (choice < 10)
			reconnect();
		else if (choice < 16 && !awaits)
			commit();
		else if (choice < 20 && !awaits)
			link_outbox_absorb(out);
		else if (choice < 25 && !awaits)
			link_outbox_abort(out, error);
		else if (choice < 80 && !awaits)
			change(choice % 2);
		ASSERT_EQ(link_outbox_run(out, always, error), 0) << error;
		receive();
	}
};

int decode(delta_stream &s, const delta_stream &previous, link_header head, const void *payload)
{
	link_queue frames = {};
	link_frame *frame = link_frame_new(head, payload);
	const int result = delta_decode(&s, &previous, frame);

	link_queue_push(&frames, frame);
	link_queue_clear(&frames);
	return result;
}

TEST(ShadowDelta, RepeatsOnlyBytesOfThePreviousRound)
{
	delta_stream previous = {}, s = {};
	const auto repeat = [&](uint64_t at, uint32_t len, uint32_t size = 4) {
		return decode(s, previous, {LINK_REPEAT, CHANNEL_IMAGES, size, at}, &len);
	};

	EXPECT_EQ(repeat(0, 1), -EPROTO);
	ASSERT_EQ(decode(previous, s, {LINK_ENDING, CHANNEL_IMAGES, 5}, "hello"), 5);
	EXPECT_EQ(repeat(3, 3), -EPROTO);
	EXPECT_EQ(repeat(UINT64_MAX, 2), -EPROTO);
	EXPECT_EQ(repeat(0, 1, 2), -EPROTO);
	ASSERT_EQ(repeat(3, 2), 2);
	EXPECT_EQ(std::string(s.block[0]->payload, s.bytes), "lo");
	delta_stream_clear(&previous);
	delta_stream_clear(&s);
}

TEST_P(ShadowLink, TakesOverExactlyOneRecentRound)
{
	valid.clear();
	has_confirmed = false;
	begin_epoch();
	ASSERT_LT(link_inbox_take(in, error), 0);
	for (int i = 0; i < 5000 && !has_confirmed; i++)
		step();
	for (unsigned left = random() % 400; left; left--)
		step();
	take_over();
}

TEST_P(ShadowLink, TakeoverIgnoresTheDumpOfAMigration)
{
	offer_dump();
	take_over();
}

TEST_P(ShadowLink, AcceptedDumpEndsTheStreams)
{
	const Streams dump = offer_dump();

	ASSERT_EQ(link_inbox_accept(in, error), 0) << error;
	for (int i = 0; i < 200; i++)
		receive();
	EXPECT_TRUE(received == dump);
}

TEST_P(ShadowLink, SendsOnlyTheChangedPagesOfTheImages)
{
	is_full = false;
	for (int i = 0; i < 150; i++)
		pages.emplace_back(4096, (char)random());
	begin_epoch();
	for (int round = 0; round < 4; round++) {
		commit();
		for (int i = 0; i < 5000 && awaits; i++) {
			ASSERT_EQ(link_outbox_run(out, always, error), 0) << error;
			receive();
		}
		ASSERT_FALSE(awaits);
		EXPECT_EQ(round_bytes < 4 * 4096, round > 0);
	}
	take_over();
}

INSTANTIATE_TEST_SUITE_P(Seeds, ShadowLink, testing::Range(0, 50));

} // namespace
