/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests the image transfer stream and the CRIU RPC parser with valid, truncated, corrupted and malicious
 * input.
 */
#include <cerrno>
#include <cstring>
#include <endian.h>
#include <fcntl.h>
#include <fstream>
#include <gtest/gtest.h>
#include <random>
#include <string>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <thread>
#include <unistd.h>

extern "C" {
#include "ckpt/images/crc32c.h"
#include "ckpt/criu/criu_rpc.h"
#include "ckpt/images/images.h"
}

class Images : public ::testing::Test {
      protected:
	std::string top, from, to;
	int fds[2];
	char error[CKPT_ERROR_MAX] = "";
	uint64_t bytes = 0;

	void SetUp() override
	{
		char dir[] = "/tmp/images-XXXXXX";

		top = mkdtemp(dir);
		from = top + "/a/from";
		to = top + "/b/to";
		ASSERT_EQ(0, ckpt_image_dir_create(from.c_str()));
		ASSERT_EQ(0, ckpt_image_dir_create(to.c_str()));
		ASSERT_EQ(0, socketpair(AF_UNIX, SOCK_STREAM, 0, fds));
	}
	void TearDown() override
	{
		close(fds[0]);
		close(fds[1]);
		ckpt_image_dir_remove(from.c_str());
		ckpt_image_dir_remove(to.c_str());
		rmdir((top + "/a").c_str());
		rmdir((top + "/b").c_str());
		EXPECT_EQ(0, rmdir(top.c_str())) << "left behind";
	}
	void put(const std::string &name, const std::string &text)
	{
		std::ofstream(from + "/" + name) << text;
	}
	std::string got(const std::string &name)
	{
		std::ifstream f(to + "/" + name);

		return std::string(std::istreambuf_iterator<char>(f), {});
	}
	/* Feeds a crafted stream to the receiver and returns the receiver's result. */
	int receive(const std::string &stream)
	{
		int r;

		EXPECT_EQ((ssize_t)stream.size(), write(fds[0], stream.data(), stream.size()));
		shutdown(fds[0], SHUT_WR);
		r = ckpt_receive_images(fds[1], to.c_str(), nullptr, nullptr, &bytes, error);
		return r;
	}
	static std::string be32(uint32_t v)
	{
		v = htobe32(v);
		return std::string((char *)&v, 4);
	}
	static std::string be64(uint64_t v)
	{
		v = htobe64(v);
		return std::string((char *)&v, 8);
	}
	static std::string file(const std::string &name, const std::string &blocks, uint64_t size,
				uint32_t crc)
	{
		return be32((uint32_t)name.size()) + name + be64(size) + blocks + be32(crc);
	}
	static std::string block(const std::string &data, uint32_t packed = 0)
	{
		return be32((uint32_t)data.size() | packed) + data;
	}
	static std::string head(uint64_t of)
	{
		return "SSICKPT2" + be64(of);
	}
};

TEST_F(Images, RoundTrip)
{
	std::string big(3000001, 'x');
	int sent = -1;

	for (size_t i = 0; i < big.size(); i++)
		big[i] = (char)(i * 7 >> 3);
	put("pages-1.img", big);
	put("core-1.img", "core");
	put("empty.img", "");
	put(CKPT_LOG_DUMP, "stays");
	std::thread sender([&] {
		char e[CKPT_ERROR_MAX];
		sent = ckpt_send_images(fds[0], from.c_str(), nullptr, nullptr, nullptr, e);
	});
	EXPECT_EQ(0, ckpt_receive_images(fds[1], to.c_str(), nullptr, nullptr, &bytes, error)) << error;
	sender.join();
	EXPECT_EQ(0, sent);
	EXPECT_EQ(big.size() + 4, bytes);
	EXPECT_EQ(bytes, ckpt_image_dir_count_bytes_to_send(from.c_str()));
	EXPECT_TRUE(got("pages-1.img") == big);
	EXPECT_EQ("core", got("core-1.img"));
	EXPECT_EQ(0, access((to + "/empty.img").c_str(), F_OK));
	EXPECT_NE(0, access((to + "/" CKPT_LOG_DUMP).c_str(), F_OK));
}

TEST_F(Images, CancelledSendNeverCompletes)
{
	int sent = 0;

	put("core-1.img", "core");
	std::thread sender([&] {
		char e[CKPT_ERROR_MAX];
		int ready = eventfd(1, 0);
		ckpt_image_send_gate gate = {[](void *, ckpt_pause before) { return before != CKPT_END; },
					     ready};

		sent = ckpt_send_images(fds[0], from.c_str(), &gate, nullptr, nullptr, e);
		close(ready);
		shutdown(fds[0], SHUT_RDWR);
	});
	EXPECT_EQ(-EPIPE, ckpt_receive_images(fds[1], to.c_str(), nullptr, nullptr, &bytes, error));
	sender.join();
	EXPECT_EQ(-ECANCELED, sent);
}

/* A transfer that starts while the directory is still being written. */
class ImagesDuringDump : public Images {
      protected:
	int done = eventfd(0, 0), sent = 1, received = 1;
	char send_error[CKPT_ERROR_MAX] = "";
	std::string pages = std::string(100000, 0);
	std::thread sender, receiver;

	/* Writes images until one arrives, because the sender misses those that precede its watch. */
	std::string start()
	{
		std::mt19937 random;

		for (char &c : pages)
			c = (char)random();
		sender = std::thread([this] {
			ckpt_image_send_gate gate = {[](void *, ckpt_pause) { return true; }, done};

			sent = ckpt_send_images(fds[0], from.c_str(), &gate, nullptr, nullptr, send_error);
			shutdown(fds[0], SHUT_RDWR);
		});
		receiver = std::thread([this] {
			received = ckpt_receive_images(fds[1], to.c_str(), nullptr, nullptr, &bytes, error);
		});
		for (int i = 1; i < 600; i++) {
			put(name(i), pages);
			usleep(50000);
			for (int k = 1; k <= i; k++)
				if (!got(name(k)).empty())
					return name(k);
		}
		ADD_FAILURE() << "nothing was sent during the dump";
		return "";
	}
	void finish()
	{
		eventfd_write(done, 1);
		sender.join();
		receiver.join();
		close(done);
	}
	static std::string name(int i)
	{
		return "pages-" + std::to_string(i) + ".img";
	}
};

TEST_F(ImagesDuringDump, EveryFileArrivesOnce)
{
	put("core-1.img", "before the watch");
	std::string early = start();

	put("files.img", "first");
	put("files.img", "second");
	finish();
	EXPECT_EQ(0, sent) << send_error;
	EXPECT_EQ(0, received) << error;
	EXPECT_EQ(ckpt_image_dir_count_bytes_to_send(from.c_str()), bytes);
	EXPECT_TRUE(got(early) == pages);
	EXPECT_EQ("before the watch", got("core-1.img"));
	EXPECT_EQ("second", got("files.img"));
}

TEST_F(ImagesDuringDump, RewrittenImageFailsTheTransfer)
{
	std::ofstream(from + "/" + start(), std::ios::app) << "more";
	finish();
	EXPECT_EQ(-EIO, sent);
	EXPECT_EQ(-EPIPE, received);
}

TEST_F(Images, DetectsCorruption)
{
	EXPECT_EQ(-EBADMSG,
		  receive(head(3) + file("a.img", block("abc"), 3, ckpt_crc32c(0, "abd", 3)) + be32(0)));
}

TEST_F(Images, TruncatedStream)
{
	EXPECT_EQ(-EPIPE, receive(head(10) + be32(5) + "a.img" + be64(10) + be32(10) + "abc"));
	EXPECT_STRNE("", error);
}

/*
 * The content of these blocks contradicts their length. The top bit of the length marks a compressed block.
 */
TEST_F(Images, WrongBlocks)
{
	const uint32_t packed = 1u << 31;
	const struct {
		std::string blocks;
		int error;
	} wrong[] = {
		{block(""), -EPROTO},
		{block("much"), -EPROTO},
		{be32(packed | (1u << 30)), -EPROTO},
		{block("", packed), -EBADMSG},
		{block("no LZ4", packed), -EBADMSG},
		{block(std::string("\x40much", 5), packed), -EBADMSG}, /* decompresses to too many bytes */
		{block(std::string("\x10m", 2), packed), -EBADMSG},    /* decompresses to too few bytes */
	};

	for (const auto &w : wrong) {
		TearDown();
		SetUp();
		EXPECT_EQ(w.error, receive(head(3) + file("a.img", w.blocks, 3, 0) + be32(0))) << w.blocks;
	}
}

TEST_F(Images, EmptyStream)
{
	EXPECT_EQ(-EPIPE, receive(""));
}

TEST_F(Images, WrongMagic)
{
	EXPECT_EQ(-EPROTO, receive("GET / HTTP/1.0\r\n\r\n"));
}

TEST_F(Images, NamesStayInTheDirectory)
{
	EXPECT_EQ(-EPROTO, receive(head(0) + file("../evil", "", 0, 0) + be32(0)));
	EXPECT_NE(0, access((top + "/b/evil").c_str(), F_OK));
}

TEST_F(Images, NamesArePlain)
{
	for (std::string name : {std::string("."), std::string(".."), std::string("a/b"),
				 std::string("/etc/x"), std::string("a\0b", 3)}) {
		TearDown();
		SetUp();
		EXPECT_EQ(-EPROTO, receive(head(0) + file(name, "", 0, 0) + be32(0))) << name;
	}
}

TEST_F(Images, LongNamesAndHugeSizes)
{
	EXPECT_EQ(-EPROTO, receive(head(0) + be32(1u << 30)));
	TearDown();
	SetUp();
	EXPECT_EQ(-ENOSPC, receive(head(0) + be32(1) + "a" + be64(~0ull)));
	TearDown();
	SetUp();
	EXPECT_EQ(-ENOSPC, receive(head(~0ull)));
}

TEST_F(Images, DuplicateName)
{
	EXPECT_EQ(-EEXIST, receive(head(0) + file("a", "", 0, 0) + file("a", "", 0, 0) + be32(0)));
}

/*
 * An iteration that was already sent can still serve as a parent image, and is removed with the other
 * images.
 */
TEST_F(Images, IterationsAreChained)
{
	char target[64] = "";
	struct stat st;

	for (unsigned int i = 1; i <= 2; i++) {
		char round[4096];

		precopy_round_build_dir_path(round, sizeof(round), from.c_str(), i);
		ASSERT_EQ(0, mkdir(round, 0700));
	}
	put("1/pages-1.img", "pages");
	put("1/pagemap-1.img", "map");
	put("pages-1.img", "last");
	EXPECT_EQ(0, precopy_round_create_parent_symlink(from.c_str(), 2, 1));
	EXPECT_EQ(0, precopy_round_create_parent_symlink(from.c_str(), 0, 2));
	EXPECT_EQ(4, readlink((from + "/2/parent").c_str(), target, sizeof(target)));
	EXPECT_STREQ("../1", target);
	EXPECT_EQ(0, stat((from + "/parent/parent/pages-1.img").c_str(), &st));
	EXPECT_EQ(5, st.st_size);
	EXPECT_EQ(4u, ckpt_image_dir_count_bytes_to_send(from.c_str()));
	precopy_round_truncate_sent_data(from.c_str(), 1);
	EXPECT_EQ(0, stat((from + "/1/pages-1.img").c_str(), &st));
	EXPECT_EQ(0, st.st_size);
	EXPECT_EQ(0, stat((from + "/1/pagemap-1.img").c_str(), &st));
	EXPECT_EQ(3, st.st_size);
}

TEST_F(Images, Directories)
{
	EXPECT_EQ(-EINVAL, ckpt_image_dir_create("relative"));
	EXPECT_EQ(-EINVAL, ckpt_image_dir_create("/tmp/../tmp/x"));
}

TEST(Crc32c, KnownValues)
{
	EXPECT_EQ(0xe3069283u, ckpt_crc32c(0, "123456789", 9));
	EXPECT_EQ(ckpt_crc32c(0, "123456789", 9), ckpt_crc32c(ckpt_crc32c(0, "12345", 5), "6789", 4));
	EXPECT_EQ(0u, ckpt_crc32c(0, "", 0));
}

TEST(CriuRpc, WrittenAndRead)
{
	struct protobuf_writer m = {}, notify = {};
	struct criu_rpc_response r;

	protobuf_put_string_field(&notify, 1, "post-dump");
	protobuf_put_varint_field(&notify, 2, 4193281);
	protobuf_put_varint_field(&m, 1, CRIU_NOTIFY);
	protobuf_put_varint_field(&m, 2, 1);
	protobuf_put_nested_message(&m, 5, &notify);
	protobuf_put_string_field(&m, 9, "unknown to us");
	ASSERT_FALSE(m.failed);
	ASSERT_EQ(0, criu_rpc_parse_response(m.data, m.len, &r));
	EXPECT_EQ((uint64_t)CRIU_NOTIFY, r.type);
	EXPECT_TRUE(r.success);
	EXPECT_STREQ("post-dump", r.script);
	EXPECT_EQ(4193281u, r.pid);
	for (size_t cut = 1; cut < m.len; cut++)
		criu_rpc_parse_response(m.data, cut, &r); /* must not read past the end */
}

TEST(CriuRpc, TooLong)
{
	struct protobuf_writer m = {};

	protobuf_put_string_field(&m, 1, std::string(sizeof(m.data), 'x').c_str());
	EXPECT_TRUE(m.failed);
}

TEST(CriuRpc, Garbage)
{
	std::mt19937 random(7);
	struct criu_rpc_response r;

	for (int i = 0; i < 20000; i++) {
		std::string s(random() % 40, '\0');

		for (auto &c : s)
			c = (char)random();
		criu_rpc_parse_response(s.data(), s.size(), &r);
	}
}
