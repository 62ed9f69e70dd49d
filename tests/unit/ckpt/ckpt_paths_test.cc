/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests that the files of a restored process match the paths in its images. The test process acts as the
 * restored process.
 */
#include <fcntl.h>
#include <string>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/unit/ckpt/criu_images.h"

extern "C" {
#include "ckpt/files/paths.h"
#include "ckpt/files/owners.h"
#include "ckpt/criu/terminals.h"
}

#define KIND_FILES  0x56303138
#define KIND_FDINFO 0x56213732
#define KIND_IDS    0x54432030
#define KIND_FS	    0x51403912
#define KIND_TTY    0x59453036

using std::string;

class Names : public Images {
      protected:
	string user; /* a directory that non-root users may write to */
	char why[CKPT_ERROR_MAX] = "";

	void SetUp() override
	{
		Images::SetUp();
		char dir[] = "/tmp/names-XXXXXX"; /* not in /dev, which is node-local */
		user = mkdtemp(dir);
		chmod(user.c_str(), 0777);
		put(name(top, "ids", getpid()), image(KIND_IDS, {fields({{2, 1}})}));
		put(name(top, "fdinfo", 1), image(KIND_FDINFO, {}));
		put(name(top, "mm", getpid()), image(0x57492820, {""}));
		place("/", 2);
	}
	void TearDown() override
	{
		ASSERT_EQ(0, chdir("/"));
		std::filesystem::remove_all(user);
		Images::TearDown();
	}

	static string file(uint64_t id, const string &path)
	{
		return fields({{1, 1}, {2, id}}) + inner(3, fields({{1, id}, {2, 0}}) + inner(6, path));
	}
	/* Writes images with `path` as the working directory and with the additional files in `more`. */
	void place(const string &path, uint64_t cwd, const std::vector<string> &more = {})
	{
		std::vector<string> all = {file(2, path), file(3, "/")};

		all.insert(all.end(), more.begin(), more.end());
		put(top + "/files.img", image(KIND_FILES, all));
		put(name(top, "fs", getpid()), image(KIND_FS, {fields({{1, cwd}, {2, 3}})}));
	}
	void opened(int fd, uint64_t id)
	{
		put(name(top, "fdinfo", 1),
		    image(KIND_FDINFO, {fields({{1, id}, {2, 0}, {3, 1}, {4, (uint64_t)fd}})}));
	}
	int verify()
	{
		const pid_t pids[] = {getpid(), 0};

		*why = '\0';
		return ckpt_verify_restored_open_files(pids, top.c_str(), why);
	}
};

TEST_F(Names, OpenFileMatchesPath)
{
	put(user + "/a", "a");
	put(user + "/b", "b");
	int fd = open((user + "/a").c_str(), O_RDONLY);

	opened(fd, 4);
	place("/", 2, {file(4, user + "/a")});
	EXPECT_EQ(0, verify()) << why;
	place("/", 2, {file(4, user + "/b")});
	EXPECT_EQ(-EPERM, verify());
	EXPECT_NE(nullptr, strstr(why, "/b")) << why;
	close(fd);
}

TEST_F(Names, DeletedFileMatchesFormerPath)
{
	for (const char *made : {"/a", "/a.cr_link", "/secret"}) {
		put(user + made, "a");
		int fd = open((user + made).c_str(), O_RDONLY);

		unlink((user + made).c_str());
		opened(fd, 4);
		place("/", 2, {file(4, user + "/a")});
		EXPECT_EQ(strcmp(made, "/secret") ? 0 : -EPERM, verify()) << made << why;
		close(fd);
	}
}

TEST_F(Names, TheWorkingDirectory)
{
	mkdir((user + "/d").c_str(), 0755);
	place(user + "/d", 2);
	EXPECT_EQ(-EPERM, verify());
	ASSERT_EQ(0, chdir((user + "/d").c_str()));
	EXPECT_EQ(0, verify()) << why;
}

TEST_F(Names, ANamedPipe)
{
	mkfifo((user + "/p").c_str(), 0600);
	mkfifo((user + "/q").c_str(), 0600);
	int fd = open((user + "/p").c_str(), O_RDWR);
	const string fifo = fields({{1, 3}, {2, 5}}) + inner(17, fields({{1, 5}, {2, 9}, {3, 4}}));

	opened(fd, 5);
	place("/", 2, {file(4, user + "/p"), fifo});
	EXPECT_EQ(0, verify()) << why;
	place("/", 2, {file(4, user + "/q"), fifo});
	EXPECT_EQ(-EPERM, verify());
	close(fd);
}

/* A file with the same path but a different owner is rejected. */
TEST_F(Names, FileOwnerMustMatch)
{
	const string mine = std::to_string(getuid()) + " " + std::to_string(getgid()) + " ";
	const string place_of = mine + "/" + '\0';

	put(user + "/a", "a");
	int fd = open((user + "/a").c_str(), O_RDONLY);
	opened(fd, 4);
	place("/", 2, {file(4, user + "/a")});
	put(top + "/owners", place_of + mine + user + "/a" + '\0');
	EXPECT_EQ(0, verify()) << why;
	put(top + "/owners", place_of + "4711 4711 " + user + "/a" + '\0');
	chmod((user + "/a").c_str(), 0600);
	EXPECT_EQ(-EPERM, verify());
	EXPECT_NE(nullptr, strstr(why, "different owner")) << why;
	put(top + "/owners", place_of + mine + user + "/b" + '\0');
	EXPECT_EQ(-EPERM, verify()) << "the path is not in the owner list";

	/* A deleted file is accepted only if it was also deleted on the source node. */
	unlink((user + "/a").c_str());
	put(top + "/owners", place_of + mine + user + "/a" + '\0');
	EXPECT_EQ(-EPERM, verify());
	put(top + "/owners", place_of + mine + user + "/a (deleted)" + '\0');
	EXPECT_EQ(0, verify()) << why;
	close(fd);
}

/*
 * The group may differ between nodes: logrotate creates logs with group adm, and home directories belong
 * either to the user's own group or to `users`.
 */
TEST_F(Names, GroupMayDifferForOwner)
{
	struct ckpt_used_file had = {.fd = 3, .name = "/had", .user = 7};
	struct stat here = {};
	struct saved_file_owners o;
	FILE *f = fopen((top + "/owners").c_str(), "w");
	int images = open(top.c_str(), O_RDONLY | O_DIRECTORY);

	had.st.st_uid = here.st_uid = 7;
	had.st.st_gid = 7;
	here.st_gid = 4;
	file_owners_write_record(f, &had);
	had.name = "/had by another";
	had.user = 8;
	file_owners_write_record(f, &had);
	fclose(f);
	ASSERT_EQ(0, file_owners_load_from_images(&o, images));
	here.st_mode = S_IFREG | 0640;
	EXPECT_EQ(1, file_owners_check_against_saved_owner(&o, "/had", &here, true));
	EXPECT_EQ(0, file_owners_check_against_saved_owner(&o, "/had by another", &here, true));
	here.st_mode = S_IFREG | 0660;
	EXPECT_EQ(0, file_owners_check_against_saved_owner(&o, "/had", &here, true))
		<< "another group can write to the file";
	here.st_gid = 7;
	EXPECT_EQ(1, file_owners_check_against_saved_owner(&o, "/had", &here, true))
		<< "the same group as on the source node";
	file_owners_free(&o);
	close(images);
}

/*
 * Symlinks in paths are resolved before the restore. The link here belongs to the caller, as root's links
 * do in a real migration.
 */
TEST_F(Names, SymlinksAreResolvedBeforeRestore)
{
	const string link = user + "/link", sock = inner(16, fields({{1, 6}}) + inner(11, string("s\0", 2)) +
								     inner(14, link) + fields({{17, 1}}));

	ASSERT_EQ(0, symlink(".", link.c_str()));
	put(user + "/a", "a");
	place(link, 2, {file(4, link + "/a"), fields({{1, 5}, {2, 6}}) + sock, file(7, link + "/gone/b")});
	const string before = got(top + "/files.img");
	ASSERT_EQ(0, ckpt_resolve_file_paths_in_images(top.c_str(), nullptr, nullptr, why)) << why;
	EXPECT_EQ(before, got(top + "/files.was"));
	EXPECT_EQ(image(KIND_FILES, {file(2, user), file(3, "/"), file(4, user + "/a"),
				     fields({{1, 5}, {2, 6}}) +
					     inner(16, fields({{1, 6}}) + inner(11, user + "/s" + '\0') +
							       fields({{17, 1}})),
				     file(7, link + "/gone/b")}),
		  got(top + "/files.img"));
}

/*
 * A symlink of the socket's owner may lead to that user's directory. Links and directories of other users
 * are rejected.
 */
TEST_F(Names, SocketPathThroughOwnersSymlink)
{
	const string link = user + "/current", dir = user + "/releases";
	auto sock = [&](const string &name, uint64_t uid) {
		return fields({{1, 5}, {2, 6}}) +
		       inner(16, fields({{1, 6}}) + inner(11, name + '\0') +
					 inner(13, fields({{1, 0}, {2, uid}, {3, 7}})));
	};
	auto owner = [](const string &path, uid_t uid) { return lchown(path.c_str(), uid, 7); };

	mkdir(dir.c_str(), 0755);
	ASSERT_EQ(0, symlink("releases", link.c_str()));
	if (owner(link, 7) < 0 || owner(dir, 7) < 0)
		GTEST_SKIP() << "only root can give files away";
	place("/", 2, {sock(link + "/s", 7)});
	ASSERT_EQ(0, ckpt_resolve_file_paths_in_images(top.c_str(), nullptr, nullptr, why)) << why;
	EXPECT_EQ(image(KIND_FILES, {file(2, "/"), file(3, "/"), sock(dir + "/s", 7)}),
		  got(top + "/files.img"));

	place("/", 2, {sock(link + "/s", 8)});
	EXPECT_EQ(-ELOOP, ckpt_resolve_file_paths_in_images(top.c_str(), nullptr, nullptr, why))
		<< "another user's symlink";
	place("/", 2, {sock(link + "/s", 7)});
	owner(dir, 0);
	EXPECT_EQ(-ELOOP, ckpt_resolve_file_paths_in_images(top.c_str(), nullptr, nullptr, why))
		<< "another user's directory";
}

/*
 * Through ".." or /proc/self, a socket path can resolve to a different place on this node than where it was
 * bound.
 */
TEST_F(Names, RejectsSocketPathThatEscapes)
{
	const string dir = user + "/d";
	auto sock = [](const string &name) {
		return fields({{1, 5}, {2, 6}}) +
		       inner(16, fields({{1, 6}}) + inner(11, name + '\0') +
					 inner(13, fields({{1, 0}, {2, 7}, {3, 7}})));
	};

	mkdir(dir.c_str(), 0755);
	if (lchown(dir.c_str(), 7, 7) < 0)
		GTEST_SKIP() << "only root can give files away";
	for (const string &led :
	     {dir + "/../../../run/s", dir + "/../gone/s", string("/proc/self/cwd/run/s")}) {
		place("/", 2, {sock(led)});
		EXPECT_EQ(-ELOOP, ckpt_resolve_file_paths_in_images(top.c_str(), nullptr, nullptr, why))
			<< led;
	}
	place("/", 2, {sock(dir + "/../d/s")});
	EXPECT_EQ(0, ckpt_resolve_file_paths_in_images(top.c_str(), nullptr, nullptr, why)) << why;
}

/*
 * Pty masters are renamed to include their index. The CRIU side reads the indexes together with their
 * sessions.
 */
TEST_F(Names, Terminals)
{
	const auto info = [](uint64_t id, uint64_t session) {
		return fields({{1, id}, {2, 1}, {6, session}}) + inner(12, fields({{1, id / 2}}));
	};
	const auto tty = [](uint64_t id, uint64_t info, uint64_t file) {
		return fields({{1, 11}, {2, id}}) +
		       inner(19, fields({{1, id}, {2, info}, {3, 2}, {6, file}}));
	};

	const string ptmx = user + "/ptmx";

	put(ptmx, "");
	put(top + "/tty-info.img", image(KIND_TTY, {info(7, 33), info(6, 33), info(1, 0)}));
	place("/", 2,
	      {file(4, ptmx), tty(5, 7, 4), file(6, "/dev/pts/3"), tty(7, 6, 6), file(8, ptmx),
	       tty(9, 1, 8)});
	ASSERT_EQ(0, ckpt_resolve_file_paths_in_images(top.c_str(), nullptr, nullptr, why)) << why;
	EXPECT_EQ("0 0 " + ptmx + "\n3 33 " + ptmx + "\n", got(top + "/" TERMINALS_FILE));
	const string names = got(top + "/files.img");
	EXPECT_NE(string::npos, names.find(ptmx + ".3"));
	EXPECT_NE(string::npos, names.find(ptmx + ".0"));
	EXPECT_EQ(string::npos, names.find("/dev/pts/3."));
}

/*
 * For a file that was replaced on disk, CRIU stores an external key (flagged by field 9) instead of a path.
 */
TEST_F(Names, ProgramFilesAreRedirected)
{
	const auto left_out = [](const string &name, bool external) {
		return fields({{1, 1}, {2, 4}}) + inner(3, fields({{1, 4}, {2, 0}}) + inner(6, name) +
								   (external ? fields({{9, 1}}) : string()));
	};
	const string stored = user + "/stored", key = "file[9e:511f13]";
	json_t *program = json_object();

	put(stored, "a");
	put(user + "/here", "b");
	json_object_set_new(program, key.c_str(), json_string(stored.c_str()));
	json_object_set_new(program, (user + "/gone").c_str(), json_string((user + "/here").c_str()));
	place("/", 2, {left_out(key, true), file(5, user + "/gone"), file(6, "/dev/null")});
	ASSERT_EQ(0, ckpt_resolve_file_paths_in_images(top.c_str(), nullptr, program, why)) << why;
	EXPECT_EQ(image(KIND_FILES, {file(2, "/"), file(3, "/"), left_out(stored, false),
				     file(5, user + "/here"), file(6, "/dev/null")}),
		  got(top + "/files.img"));
	json_decref(program);
}
