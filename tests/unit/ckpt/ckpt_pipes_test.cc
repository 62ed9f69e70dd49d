/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests that the CRIU images are patched so that a plugin opens the pipes held by ssi-streams, and no other
 * files.
 */
#include <cerrno>
#include <string>
#include <unistd.h>
#include <vector>

#include "tests/unit/ckpt/criu_images.h"

extern "C" {
#include "ckpt/external/pipes.h"
#include "userland/lib/proto/relay/streams.h"
}

#define KIND_FILES  0x56303138
#define KIND_FDINFO 0x56213732

using std::string;

/* Stubs: these tests do not dump anything. */
extern "C" bool ckpt_events_pipe_has_peer(int)
{
	return false;
}

int streams_ask(enum streams_op, const char *, uint32_t, const int *, int, int *)
{
	return -ENOENT;
}

class Pipes : public Images {
      protected:
	const string signals = fields({{1, 0}, {2, 0}, {3, 0}, {4, 0}, {5, 9}});

	string pipe(unsigned int id, unsigned int number, unsigned int flags)
	{
		return fields({{1, 2}, {2, id}}) +
		       inner(18, fields({{1, id}, {2, number}, {3, flags}}) + inner(4, signals));
	}
	string named(unsigned int id, unsigned int number, unsigned int file)
	{
		return fields({{1, 3}, {2, id}}) + inner(17, fields({{1, id}, {2, number}, {3, file}}));
	}
	string file(unsigned int id, unsigned int flags)
	{
		return fields({{1, 1}, {2, id}}) +
		       inner(3, fields({{1, id}, {2, flags}, {3, 0}}) + inner(5, signals) +
					inner(6, "/run/named"));
	}
	/* Returns the fields that are appended to an entry that the plugin must open. */
	string opened(unsigned int id)
	{
		return fields({{1, 16}}) + inner(15, fields({{1, id}}) + inner(5, signals));
	}
	static string open(unsigned int id, unsigned int fd, unsigned int type)
	{
		return fields({{1, id}, {2, 0}, {3, type}, {4, fd}});
	}
	string link(const string &name)
	{
		char says[64] = "";

		return readlink((top + "/" + name).c_str(), says, sizeof(says) - 1) < 0 ? "" : says;
	}
	void write(const std::vector<string> &files, const std::vector<string> &open)
	{
		put(top + "/files.img", image(KIND_FILES, files));
		put(top + "/fdinfo-2.img", image(KIND_FDINFO, open));
	}
};

TEST_F(Pipes, UnchangedWithoutProxiedPipes)
{
	write({pipe(1, 100, 1), file(2, 0)}, {open(1, 1, 2), open(2, 3, 1)});
	const string files = got(top + "/files.img"), fds = got(top + "/fdinfo-2.img");

	EXPECT_EQ(external_pipes_patch_images(top.c_str()), 0);
	EXPECT_EQ(got(top + "/files.img"), files);
	EXPECT_EQ(got(top + "/fdinfo-2.img"), fds);
}

TEST_F(Pipes, ProxiedPipesAreOpenedByPlugin)
{
	const string plain = pipe(1, 100, 0), held = pipe(2, 200, 02001), again = pipe(3, 200, 0),
		     fifo = named(4, 300, 5), name = file(5, 2);

	write({plain, held, again, fifo, name}, {open(1, 0, 2), open(2, 1, 2), open(3, 5, 2), open(4, 6, 3)});
	put(top + "/pipe-200", "");
	put(top + "/pipe-300", "");
	ASSERT_EQ(external_pipes_patch_images(top.c_str()), 0);
	EXPECT_EQ(got(top + "/files.img"),
		  image(KIND_FILES, {plain, held + opened(2), again + opened(3), fifo + opened(4), name}));
	EXPECT_EQ(got(top + "/fdinfo-2.img"),
		  image(KIND_FDINFO, {open(1, 0, 2), open(2, 1, 2) + fields({{3, 16}}),
				      open(3, 5, 2) + fields({{3, 16}}), open(4, 6, 3) + fields({{3, 16}})}));
	EXPECT_EQ(link("pipe-end-1"), "");
	EXPECT_EQ(link("pipe-end-2"), "200 2001");
	EXPECT_EQ(link("pipe-end-3"), "200 0");
	EXPECT_EQ(link("pipe-end-4"), "300 2");
}

TEST_F(Pipes, DamagedImagesAreLeftAlone)
{
	write({pipe(2, 200, 1), named(4, 200, 5), file(5, 2)}, {open(2, 1, 2)});
	const string good = got(top + "/files.img");

	put(top + "/pipe-200", "");
	for (size_t i = 0; i < good.size(); i++) {
		put(top + "/files.img", good.substr(0, i));
		external_pipes_patch_images(top.c_str());
		string bad = good;
		bad[i] = (char)~bad[i];
		put(top + "/files.img", bad);
		external_pipes_patch_images(top.c_str());
		for (const char *end : {"/pipe-end-2", "/pipe-end-4"})
			unlink((top + end).c_str());
	}
	for (const auto &e : std::filesystem::directory_iterator(top))
		EXPECT_NE('.', e.path().filename().string()[0]) << e.path();
}
