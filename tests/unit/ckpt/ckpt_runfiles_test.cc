/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests which runtime files are created on the target node and which existing files must stay untouched.
 * The cases with files of other users need root.
 */
#include <csignal>
#include <fcntl.h>
#include <map>
#include <string>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "tests/unit/ckpt/criu_images.h"

extern "C" {
#include "ckpt/files/runfiles.h"
#include "ckpt/files/paths.h"
#include "userland/lib/appfiles/made_files.h"
}

#define KIND_FILES 0x56303138

using std::string;
using std::to_string;

class Runfiles : public Images {
      protected:
	string there; /* a world-writable directory */
	char why[CKPT_ERROR_MAX] = "";

	void SetUp() override
	{
		char dir[] = "/tmp/runfiles-XXXXXX";

		Images::SetUp();
		there = mkdtemp(dir);
		chmod(there.c_str(), 01777);
		signal(SIGURG, SIG_IGN);
	}
	void TearDown() override
	{
		std::filesystem::remove_all(there);
		Images::TearDown();
	}

	static string how(mode_t mode, uid_t uid, uid_t above, const string &more = "")
	{
		return "{\"mode\":" + to_string(mode) + ",\"uid\":" + to_string(uid) +
		       ",\"gid\":" + to_string(getgid()) + ",\"above\":" + to_string(above) + more + "}";
	}
	static string file(size_t size, const string &more = "")
	{
		return how(S_IFREG | 0640, getuid(), getuid(),
			   ",\"inode\":1,\"born\":1,\"at\":0,\"size\":" + to_string(size) + more);
	}
	/* Describes `path` as the same inode that the program used, with `size` bytes saved in the images. */
	static string own(const string &path, size_t size)
	{
		int fd = open(path.c_str(), O_RDONLY);
		struct stat st;

		EXPECT_EQ(0, fstat(fd, &st));
		const string born = to_string(runtime_file_birth_time_ns(fd));
		close(fd);
		return how(S_IFREG | 0640, getuid(), getuid(),
			   ",\"inode\":" + to_string(st.st_ino) + ",\"born\":" + born +
				   ",\"at\":0,\"size\":" + to_string(size) + ",\"written\":7");
	}
	int make(const std::map<string, string> &all, const string &contents, bool is_takeover = false)
	{
		string list;

		for (const auto &one : all)
			list += (list.empty() ? "{\"" : ",\"") + there + one.first + "\":" + one.second;
		put(top + "/" RUNFILES_FILE, list + "}");
		put(top + "/" RUNFILES_CONTENTS, contents);
		return ckpt_create_target_runtime_files(top.c_str(), is_takeover, why);
	}
	int listen_at(const string &path)
	{
		struct sockaddr_un sa = {AF_UNIX, ""};
		int fd = socket(AF_UNIX, SOCK_STREAM, 0);

		path.copy(sa.sun_path, sizeof(sa.sun_path) - 1);
		EXPECT_EQ(0, bind(fd, (struct sockaddr *)&sa, sizeof(sa)));
		EXPECT_EQ(0, listen(fd, 1));
		return fd;
	}
	void names_socket(const string &path)
	{
		const string perms = fields({{1, 0777}, {2, getuid()}, {3, getgid()}});

		put(top + "/files.img",
		    image(KIND_FILES,
			  {fields({{1, 5}, {2, 6}}) +
			   inner(16, fields({{1, 6}, {6, 0}}) + inner(11, path + '\0') + inner(13, perms))}));
	}
};

TEST_F(Runfiles, RecreatedWithContentAndMode)
{
	struct stat st;

	ASSERT_EQ(0, make({{"/d", how(S_IFDIR | 0750, getuid(), getuid())},
			   {"/d/file", file(5)},
			   {"/pipe", how(S_IFIFO | 0620, getuid(), getuid(), ",\"inode\":2")}},
			  "hello and more"))
		<< why;
	EXPECT_EQ("hello", got(there + "/d/file"));
	ASSERT_EQ(0, stat((there + "/d/file").c_str(), &st));
	EXPECT_EQ(0640U, st.st_mode & 07777);
	ASSERT_EQ(0, stat((there + "/pipe").c_str(), &st));
	EXPECT_EQ(S_IFIFO | 0620U, st.st_mode);

	made_files_undo(top.c_str());
	EXPECT_FALSE(std::filesystem::exists(there + "/d/file"));
	EXPECT_FALSE(std::filesystem::exists(there + "/pipe"));
}

TEST_F(Runfiles, ExistingFileIsKept)
{
	put(there + "/file", "other");
	EXPECT_EQ(-EEXIST, make({{"/file", file(5)}}, "hello"));
	EXPECT_NE(nullptr, strstr(why, "/file: another program's")) << why;
	made_files_undo(top.c_str());
	EXPECT_EQ("other", got(there + "/file"));
	EXPECT_EQ(0, make({{"/file", file(5)}}, "other")) << "the same: " << why;
	EXPECT_EQ(-EEXIST, make({{"/file", how(S_IFIFO | 0600, getuid(), getuid(), ",\"inode\":2")}}, ""));
	EXPECT_EQ("other", got(there + "/file"));
}

TEST_F(Runfiles, FileNamedAfterPidIsRenamedOnConflict)
{
	const string names = there + "/7" + '\0' + there + "/7.2" + '\0';

	put(there + "/7", "other");
	put(there + "/7.1", "third");
	ASSERT_EQ(0, make({{"/7", file(5, ",\"numbered\":true")}}, "hello")) << why;
	EXPECT_EQ("other", got(there + "/7"));
	EXPECT_EQ("third", got(there + "/7.1"));
	EXPECT_EQ("hello", got(there + "/7.2"));
	EXPECT_EQ(names, got(top + "/" RUNFILES_NAMES));
}

TEST_F(Runfiles, StaleLockFileIsReused)
{
	put(there + "/pid", "123\n");
	ASSERT_EQ(0, make({{"/pid", file(3)}}, "45\n")) << why;
	EXPECT_EQ("45\n", got(there + "/pid"));

	int held = open((there + "/pid").c_str(), O_RDONLY);
	EXPECT_EQ(-EEXIST, make({{"/pid", file(3)}}, "67\n")) << "a process has the file open";
	EXPECT_EQ("45\n", got(there + "/pid"));
	close(held);
}

TEST_F(Runfiles, UndoRestoresOverwrittenFile)
{
	const string path = there + "/file";
	struct stat was, is;

	put(path, "newer and longer");
	ASSERT_EQ(0, stat(path.c_str(), &was));
	const string its_own = own(path, 3);

	for (int i = 0; i < 2; i++) { /* The inode is still recognized in the second pass. */
		ASSERT_EQ(0, make({{"/file", its_own}}, "old")) << why;
		EXPECT_EQ("old", got(path));
		made_files_undo(top.c_str());
		EXPECT_EQ("newer and longer", got(path));
	}
	ASSERT_EQ(0, stat(path.c_str(), &is));
	EXPECT_EQ(was.st_ino, is.st_ino);
	EXPECT_EQ(was.st_mtim.tv_nsec, is.st_mtim.tv_nsec);

	ASSERT_EQ(0, make({{"/file", its_own}}, "old")) << why;
	made_files_forget(top.c_str());
	made_files_undo(top.c_str());
	EXPECT_EQ("old", got(path)) << "the restored file is committed";
}

TEST_F(Runfiles, NoOverwriteIfBackupIsTooLarge)
{
	const string small = there + "/a", large = there + "/b";
	off_t rest = MADE_FILES_KEPT_MAX - 5;

	put(small, "newer");
	put(large, "");
	for (off_t size : {rest + 1, rest}) {
		ASSERT_EQ(0, truncate(large.c_str(), size));
		const std::map<string, string> all = {{"/a", own(small, 3)}, {"/b", own(large, 3)}};
		if (size > rest) {
			EXPECT_EQ(-EFBIG, make(all, "old"));
			EXPECT_EQ(large + ": the existing file has grown too large to be overwritten safely",
				  why);
			EXPECT_EQ("newer", got(small)) << "before anything is touched";
			EXPECT_EQ(size, (off_t)std::filesystem::file_size(large));
			EXPECT_FALSE(std::filesystem::exists(top + "/" MADE_FILES_WAS));
			continue;
		}
		EXPECT_EQ(0, make(all, "old")) << why;
		EXPECT_EQ("old", got(small));
		made_files_undo(top.c_str());
		EXPECT_EQ("newer", got(small));
		EXPECT_EQ(size, (off_t)std::filesystem::file_size(large));
	}
}

TEST_F(Runfiles, FileFromEarlierRestoreIsRecognized)
{
	if (getuid() != 0)
		GTEST_SKIP() << "only root can mark files";
	for (int i = 0; i < 3; i++) { /* The restored file has a new inode. */
		ASSERT_EQ(0, make({{"/file", file(5)}}, "hello")) << i << ": " << why;
		made_files_forget(top.c_str());
		EXPECT_EQ("hello", got(there + "/file"));
		put(there + "/file", "newer " + to_string(i));
	}
	const string another =
		how(S_IFREG | 0640, getuid(), getuid(), ",\"inode\":2,\"born\":1,\"at\":0,\"size\":5");
	EXPECT_EQ(-EEXIST, make({{"/file", another}}, "hello"));
	EXPECT_EQ("newer 2", got(there + "/file"));
}

TEST_F(Runfiles, InterruptedCreationIsUndone)
{
	put(there + "/other", "other");
	EXPECT_EQ(-EEXIST, make({{"/a", file(5)}, {"/b", file(5)}, {"/other", file(5)}}, "hello"));
	EXPECT_EQ("hello", got(there + "/a"));
	put(top + "/" MADE_FILES, got(top + "/" MADE_FILES) + "{\"name\":\"" + there + "/oth");
	made_files_undo(top.c_str());
	EXPECT_FALSE(std::filesystem::exists(there + "/a"));
	EXPECT_FALSE(std::filesystem::exists(there + "/b"));
	EXPECT_EQ("other", got(there + "/other"));
}

TEST_F(Runfiles, UntrustedPathsAndSetuidAreIgnored)
{
	if (getuid() != 0)
		GTEST_SKIP() << "only root can give files away";
	mkdir((there + "/root").c_str(), 0755);
	mkdir((there + "/other").c_str(), 0755);
	ASSERT_EQ(0, chown((there + "/other").c_str(), 8, 8));
	ASSERT_EQ(0, symlink("root", (there + "/link").c_str()));
	ASSERT_EQ(0, lchown((there + "/link").c_str(), 7, 7));
	const string foreign = how(S_IFREG | 06755, 7, 7, ",\"inode\":1,\"at\":0,\"size\":5");

	ASSERT_EQ(0, make({{"/link/file", foreign}, {"/other/file", foreign}}, "hello")) << why;
	EXPECT_FALSE(std::filesystem::exists(there + "/root/file")) << "through a user's symlink";
	EXPECT_FALSE(std::filesystem::exists(there + "/other/file")) << "in another user's directory";

	struct stat st;
	ASSERT_EQ(0,
		  make({{"/file", how(S_IFREG | 06755, 7, 0, ",\"inode\":1,\"at\":0,\"size\":5")}}, "hello"));
	ASSERT_EQ(0, stat((there + "/file").c_str(), &st));
	EXPECT_EQ(7U, st.st_uid);
	EXPECT_EQ(0755U, st.st_mode & 07777) << "the setuid and setgid bits must be cleared";
}

TEST_F(Runfiles, ClosedFileWithoutDirectoryFailsAllButATakeover)
{
	const string closed =
		how(S_IFREG | 0640, getuid(), getuid(), ",\"closed\":true,\"inode\":1,\"at\":0,\"size\":5");

	put(there + "/taken", "other");
	for (const string name : {"/taken/file", "/missing/file"}) {
		EXPECT_EQ(-EEXIST, make({{name, closed}}, "hello"));
		EXPECT_EQ(0, make({{name, closed}}, "hello", true));
		EXPECT_EQ(there + name, got(top + "/" RUNFILES_LOST));
	}
}

TEST_F(Runfiles, ClosedLinkWithTakenNameArrivesBesideItOrFails)
{
	const string link = how(S_IFLNK | 0777, getuid(), getuid(), ",\"closed\":true,\"link\":\"target\"");

	put(there + "/link", "other");
	ASSERT_EQ(0, make({{"/link", link}}, "")) << why;
	EXPECT_EQ(there + "/link", got(top + "/" RUNFILES_LOST));
	EXPECT_EQ("other", got(there + "/link"));
	EXPECT_EQ("target", std::filesystem::read_symlink(there + "/link.migrated").string());

	put(there + "/both", "other");
	put(there + "/both.migrated", "other");
	EXPECT_EQ(-EEXIST, make({{"/both", link}}, ""));
	EXPECT_EQ(0, make({{"/both", link}}, "", true));
}

TEST_F(Runfiles, ListeningSocketPathIsNotReplaced)
{
	const string path = there + "/socket";
	int fd = listen_at(path);
	struct stat was, is;

	names_socket(path);
	ASSERT_EQ(0, stat(path.c_str(), &was));
	EXPECT_EQ(-EADDRINUSE, ckpt_reserve_unix_socket_paths(top.c_str(), why));
	ckpt_remove_leftover_unix_socket_files(top.c_str());
	ASSERT_EQ(0, stat(path.c_str(), &is));
	EXPECT_EQ(was.st_ino, is.st_ino);

	close(fd); /* leaves a stale socket file */
	EXPECT_EQ(0, ckpt_reserve_unix_socket_paths(top.c_str(), why)) << why;
	ckpt_remove_leftover_unix_socket_files(top.c_str());
	EXPECT_FALSE(std::filesystem::exists(path));

	put(path, "a file");
	EXPECT_EQ(-EADDRINUSE, ckpt_reserve_unix_socket_paths(top.c_str(), why));
	EXPECT_EQ("a file", got(path));
}
