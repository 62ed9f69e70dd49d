/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests the transfer of program files between two nodes, represented by a socket pair: failures on one
 * side, and how the other side reports them.
 */
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <string>
#include <sys/socket.h>
#include <sys/stat.h>
#include <thread>
#include <unistd.h>
#include <vector>

extern "C" {
#include "userland/netd/migration/program/program_stream.h"
#include "userland/netd/system/store/file_store.h"
}

#define LIBRARY "/usr/lib/libx.so"

using std::string;

class ProgramStream : public ::testing::Test {
      protected:
	string top, store;
	struct program_files files = {};
	int source = -1, target = -1;
	char why[PROGRAM_ERROR] = "";
	struct program_answer answer = {};

	void SetUp() override
	{
		char dir[] = "/tmp/stream-XXXXXX";
		int ends[2];

		signal(SIGPIPE, SIG_IGN); /* as in netd */
		top = mkdtemp(dir);
		store = top + "/store";
		ASSERT_EQ(0, socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends));
		source = ends[0];
		target = ends[1];
	}
	void TearDown() override
	{
		program_files_free(&files);
		std::filesystem::remove_all(top);
		close(source);
		close(target);
	}

	/* Adds an executable or library to the program's file list. */
	void runs_from(const string &path, const string &content)
	{
		const string at = top + "/" + std::to_string(files.n);
		struct program_file f = {};
		struct stat st;

		std::ofstream(at) << content;
		ASSERT_EQ(0, stat(at.c_str(), &st));
		f.path = strdup(path.c_str());
		f.image = strdup(path.c_str());
		snprintf(f.link, sizeof(f.link), "%s", at.c_str());
		f.held = -1;
		f.dev = st.st_dev;
		f.ino = st.st_ino;
		f.size = content.size();
		f.mode = 0755;
		files.list = (struct program_file *)realloc(files.list, (files.n + 1) * sizeof(f));
		files.list[files.n++] = f;
		ASSERT_EQ(0, program_files_digest(&files));
	}
	string stored(size_t i) const
	{
		char out[PATH_MAX];

		EXPECT_EQ(0, file_store_path(store.c_str(), files.list[i].digest, files.list[i].path, out));
		return out;
	}
	static string content(const string &path)
	{
		std::ifstream f(path);

		return string(std::istreambuf_iterator<char>(f), {});
	}

	/* Runs sender and receiver. Returns the sender's result and stores its error message in `why`. */
	int send()
	{
		std::vector<uint32_t> which;
		int err;

		for (uint32_t i = 0; i < files.n; i++)
			which.push_back(i);
		std::thread takes([&] {
			program_stream_receive(target, store.c_str());
			close(target);
			target = -1;
		});
		err = program_stream_send(source, &files, which.data(), which.size(), why);
		shutdown(source, SHUT_RDWR);
		takes.join();
		return err;
	}
	/* Sends `bytes` followed by end of file, and returns the result of the target side. */
	int says(const string &bytes)
	{
		int err;

		std::thread sends([&] {
			EXPECT_EQ((ssize_t)bytes.size(), ::send(source, bytes.data(), bytes.size(), 0));
			shutdown(source, SHUT_WR);
			EXPECT_EQ((ssize_t)sizeof(answer),
				  recv(source, &answer, sizeof(answer), MSG_WAITALL));
		});
		err = program_stream_receive(target, store.c_str());
		shutdown(target, SHUT_RDWR);
		sends.join();
		EXPECT_EQ(err, -answer.error);
		return err;
	}
	string header(size_t i, const string &path, uint64_t size) const
	{
		struct program_header h = {};

		h.size = size;
		h.mode = 0755;
		h.path_len = (uint16_t)path.size();
		memcpy(h.digest, files.list[i].digest, sizeof(h.digest));
		return string((const char *)&h, sizeof(h)) + path;
	}
	static string end()
	{
		struct program_header h = {};

		h.size = PROGRAM_END;
		return string((const char *)&h, sizeof(h));
	}
	bool is_empty() const
	{
		for (const auto &e : std::filesystem::recursive_directory_iterator(top))
			if (e.path().string().rfind(store + "/", 0) == 0)
				return false;
		return true;
	}
};

TEST_F(ProgramStream, FilesArrive)
{
	runs_from(LIBRARY, string(3000001, 'x'));
	runs_from("/opt/my app/empty", "");
	runs_from("/usr/bin/x", "program");
	ASSERT_EQ(0, send()) << why;
	EXPECT_STREQ("", why);
	EXPECT_TRUE(content(stored(0)) == string(3000001, 'x'));
	EXPECT_TRUE(std::filesystem::exists(stored(1)));
	EXPECT_EQ("program", content(stored(2)));
}

TEST_F(ProgramStream, AFileThatShrinks)
{
	runs_from("/usr/bin/x", "program");
	runs_from(LIBRARY, string(300000, 'x'));
	std::filesystem::resize_file(files.list[1].link, 200000);
	EXPECT_EQ(-ESTALE, send());
	EXPECT_NE(nullptr, strstr(why, LIBRARY)) << why;
	EXPECT_EQ(nullptr, strstr(why, store.c_str())) << "the target is not to blame: " << why;
	EXPECT_EQ("program", content(stored(0))) << "earlier files are kept";
	EXPECT_FALSE(std::filesystem::exists(stored(1)));
}

TEST_F(ProgramStream, FileContentChanged)
{
	runs_from(LIBRARY, "library");
	std::ofstream(files.list[0].link) << "LIBRARY";
	EXPECT_EQ(-EBADMSG, send());
	EXPECT_NE(nullptr, strstr(why, LIBRARY)) << why;
	EXPECT_TRUE(is_empty());
}

/*
 * A connection between nodes closes when its reader exits. The reader must therefore reply and drain all
 * input first.
 */
TEST_F(ProgramStream, ReplyExplainsBrokenStream)
{
	runs_from(LIBRARY, string(3000001, 'x'));
	runs_from("/usr/bin/x", string(3000001, 'y'));
	std::ofstream(store) << "no directory";
	EXPECT_EQ(-ENOTDIR, send());
	EXPECT_NE(nullptr, strstr(why, store.c_str())) << why;
	EXPECT_NE(nullptr, strstr(why, strerror(ENOTDIR))) << why;
}

TEST_F(ProgramStream, InputIsDrainedAfterError)
{
	runs_from(LIBRARY, string(3000001, 'x'));
	std::ofstream(store) << "no directory";
	EXPECT_EQ(-ENOTDIR, says(header(0, LIBRARY, 3000001) + string(3000001, 'x') + end()));
}

TEST_F(ProgramStream, TruncatedStream)
{
	runs_from(LIBRARY, "library");
	const string all = header(0, LIBRARY, 7) + "library" + end();

	for (size_t n : {(size_t)0, (size_t)1, sizeof(struct program_header) + 3,
			 all.size() - sizeof(struct program_header) - 1, all.size() - 1}) {
		int ends[2];

		EXPECT_EQ(-EPIPE, says(all.substr(0, n))) << n;
		close(source);
		close(target);
		ASSERT_EQ(0, socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends));
		source = ends[0];
		target = ends[1];
	}
	EXPECT_EQ(0, says(all));
}

TEST_F(ProgramStream, RejectsPathTraversal)
{
	const string path = "/usr/../../../x";

	runs_from(LIBRARY, "library");
	EXPECT_EQ(-EINVAL, says(header(0, path, 7) + "library" + end()));
	EXPECT_NE(nullptr, strstr(answer.text, path.c_str())) << answer.text;
	EXPECT_TRUE(is_empty());
}

TEST_F(ProgramStream, APathWithANulInIt)
{
	runs_from(LIBRARY, "library");
	EXPECT_EQ(-EPROTO, says(header(0, string("/usr\0/x", 7), 7) + "library" + end()));
	EXPECT_TRUE(is_empty());
}

TEST_F(ProgramStream, TargetClosesWithoutReply)
{
	runs_from(LIBRARY, "library");
	close(target);
	target = -1;
	const uint32_t which = 0;

	EXPECT_EQ(-EPIPE, program_stream_send(source, &files, &which, 1, why));
	EXPECT_STRNE("", why);
}
