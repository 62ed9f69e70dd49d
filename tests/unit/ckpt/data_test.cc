/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests the migration of data directories, whole and in pre-copy iterations, including commit, rollback and
 * interference by a user who can write to the parent directory.
 */
#include <cerrno>
#include <fcntl.h>
#include <fstream>
#include <gtest/gtest.h>
#include <string>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

extern "C" {
#include "ckpt/datadir/data.h"
#include "ckpt/datadir/data_int.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/proto/supervisor/supervisor.h"
}

static std::string content(const std::string &path)
{
	std::ifstream f(path);

	return std::string(std::istreambuf_iterator<char>(f), {});
}

static bool there(const std::string &path)
{
	struct stat st;

	return lstat(path.c_str(), &st) == 0;
}

class Top : public ::testing::Test {
      protected:
	std::string top, images;
	char error[CKPT_ERROR_MAX] = "";

	void SetUp() override
	{
		char dir[] = "/tmp/data-XXXXXX";

		top = mkdtemp(dir);
		images = top + "/images";
		ASSERT_EQ(0, mkdir(images.c_str(), 0700));
	}
	void TearDown() override
	{
		EXPECT_EQ(0, system(("rm -rf " + top).c_str()));
	}
	void sh(const std::string &script)
	{
		ASSERT_EQ(0, system(("cd " + top + " && " + script).c_str())) << script;
	}
};

/* Directories are archived into `images` and extracted from there next to their original paths. */
class Data : public Top {
      protected:
	std::string one, two;
	char *dirs[3];

	void SetUp() override
	{
		Top::SetUp();
		one = top + "/one";
		two = top + "/two";
		dirs[0] = one.data();
		dirs[1] = two.data();
		dirs[2] = nullptr;
		sh("mkdir -m 750 one && mkdir two && printf packed >one/file");
		ASSERT_EQ(0, data_dirs_archive_to_images(images.c_str(), dirs, error)) << error;
		sh("printf later >one/file; printf later >one/more");
	}
	void TearDown() override
	{
		data_place_remove(dirs);
		for (const std::string &dir : {one, two})
			for (const char *left : {".netssi", ".netssi-0", ".netssi-1"})
				EXPECT_FALSE(there(dir + left)) << dir << left;
		Top::TearDown();
	}
	void swap()
	{
		ASSERT_EQ(0, data_dirs_extract_to_staging(images.c_str(), dirs, error)) << error;
		EXPECT_EQ("later", content(one + "/file"));
		ASSERT_EQ(0, data_place_swap(dirs, error, sizeof(error))) << error;
		EXPECT_EQ("packed", content(one + "/file"));
	}
};

TEST_F(Data, Commit)
{
	struct stat st;

	rmdir(two.c_str());
	swap();
	EXPECT_FALSE(there(one + "/more"));
	EXPECT_EQ(0, stat(one.c_str(), &st));
	EXPECT_EQ(0750u, st.st_mode & 07777u);
	EXPECT_TRUE(there(two));
	EXPECT_EQ(0, data_dirs_sync_to_disk(dirs));
	data_place_settle(dirs);
	data_place_commit(dirs);
	EXPECT_EQ("later", content(one + ".before/more")) << "a pre-existing directory must be kept";
	EXPECT_FALSE(there(two + ".moved"));
}

TEST_F(Data, Rollback)
{
	rmdir(two.c_str());
	swap();
	data_place_roll_back(dirs);
	EXPECT_EQ("later", content(one + "/file"));
	EXPECT_EQ("later", content(one + "/more"));
	EXPECT_FALSE(there(two)) << "was not there before";
}

TEST_F(Data, RollbackInterruptedBeforeItsMarkIsRemoved)
{
	swap();
	ASSERT_EQ(0, renameat2(AT_FDCWD, one.c_str(), AT_FDCWD, (one + ".netssi/copy").c_str(),
			       RENAME_EXCHANGE));
	EXPECT_EQ(0, data_place_roll_back(dirs));
	EXPECT_EQ("later", content(one + "/file"));
	EXPECT_FALSE(there(one + ".before"));
}

TEST_F(Data, MissingArchive)
{
	unlink((images + "/data-1.tar").c_str());
	EXPECT_EQ(-EIO, data_dirs_extract_to_staging(images.c_str(), dirs, error));
	EXPECT_STRNE("", error);
	data_place_forget(dirs);
}

TEST_F(Data, InterruptedSwap)
{
	EXPECT_FALSE(data_place_unsettled(one.c_str()));
	swap();
	EXPECT_TRUE(data_place_unsettled(one.c_str()));
	/* A later migration to this node must not remove the directory that was there originally. */
	ASSERT_EQ(0, data_dirs_archive_to_images(images.c_str(), dirs, error)) << error;
	ASSERT_EQ(0, data_dirs_extract_to_staging(images.c_str(), dirs, error)) << error;
	EXPECT_EQ("later", content(one + ".before/more"));
	data_place_forget(dirs);
	EXPECT_TRUE(data_place_unsettled(one.c_str())) << "a rollback keeps the unsettled mark";
	ASSERT_EQ(0, data_dirs_archive_to_images(images.c_str(), dirs, error)) << error;
	ASSERT_EQ(0, data_dirs_extract_to_staging(images.c_str(), dirs, error)) << error;
	ASSERT_EQ(0, data_place_swap(dirs, error, sizeof(error))) << error;
	data_place_settle(dirs);
	data_place_commit(dirs);
	EXPECT_FALSE(data_place_unsettled(one.c_str()));
	EXPECT_FALSE(there(one + ".moved")) << "the unsettled copy must be removed";
}

TEST_F(Data, SourceLeavesSymlink)
{
	char to[DATA_LINK_MAX] = "";

	EXPECT_EQ(0, data_place_leave(dirs[0], data_place_identity(dirs[1]), "n2"));
	EXPECT_EQ("later", content(one + "/file")) << "the identity differs";
	for (const char *dir : {dirs[0], dirs[1]})
		EXPECT_EQ(0, data_place_leave(dir, data_place_identity(dir), "n2"));
	EXPECT_GT(readlink(one.c_str(), to, sizeof(to) - 1), 0);
	EXPECT_EQ("n2:" + one, to);
	EXPECT_EQ("later", content(one + ".moved/file"));
	data_place_point(dirs, "n3");
	EXPECT_TRUE(data_dirs_link(one.c_str(), to));
	EXPECT_STREQ("n3", to);
	/* When the directory migrates back, both the symlink and the old copy are removed. */
	ASSERT_EQ(0, data_dirs_extract_to_staging(images.c_str(), dirs, error)) << error;
	ASSERT_EQ(0, data_place_swap(dirs, error, sizeof(error))) << error;
	data_place_commit(dirs);
	EXPECT_EQ("packed", content(one + "/file"));
	EXPECT_FALSE(there(one + ".moved"));
}

TEST_F(Data, OperatorClearsUnsettledMark)
{
	swap();
	EXPECT_EQ(0, removexattr(one.c_str(), DATA_UNSETTLED)); /* An operator resolves the conflict. */
	ASSERT_EQ(0, data_dirs_archive_to_images(images.c_str(), dirs, error)) << error;
	ASSERT_EQ(0, data_dirs_extract_to_staging(images.c_str(), dirs, error)) << error;
	data_place_forget(dirs);
	EXPECT_EQ("later", content(one + ".before/more")) << "the original directory must still be kept";
}

/* The owner of the parent directory can replace the staging directory with anything. */
TEST_F(Data, RejectsForeignStagingDirectory)
{
	ASSERT_EQ(0, data_dirs_extract_to_staging(images.c_str(), dirs, error)) << error;
	sh("mv one.netssi mine && mkdir -m 700 one.netssi && ln -s /etc one.netssi/copy && chown 1 "
	   "one.netssi");
	EXPECT_EQ(-EPERM, data_copy_open(one.c_str()));
	EXPECT_NE(0, data_place_swap(dirs, error, sizeof(error)));
	EXPECT_EQ("later", content(one + "/file"));
	sh("rm -r one.netssi && ln -s mine one.netssi");
	EXPECT_LT(data_copy_open(one.c_str()), 0);
	sh("rm one.netssi && mv mine one.netssi");
	data_place_forget(dirs);
}

TEST_F(Data, SymlinksInPath)
{
	sh("mkdir real && ln -s real roots && ln -s real users && chown -h 1 users && ln -s round round");
	for (const char *way : {"/roots/dir", "/roots/more/dir"}) {
		int fd = data_copy_make((top + way).c_str());

		EXPECT_GE(fd, 0) << way;
		close(fd);
	}
	EXPECT_TRUE(there(top + "/real/more/dir.netssi/copy"));
	EXPECT_EQ(-ELOOP, data_copy_make((top + "/users/dir").c_str()));
	EXPECT_EQ(-ELOOP, data_copy_make((top + "/round/dir").c_str()));
	EXPECT_EQ(-ENOTDIR, data_copy_make((top + "/one/file/dir").c_str()));
}

/* tar follows symlinks inside the directory, but they must not reach anything outside it. */
TEST_F(Data, TarIsConfinedToDirectory)
{
	int dir = open(one.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
	struct data_tar_invocation t = {};

	t.dir = dir;
	t.frozen = true;
	sh("mkdir secret more && printf x >secret/file && printf x >more/new && ln -s " + top +
	   "/secret one/out");
	sh("tar -cf in.tar --transform s,more,out, more/new");
	EXPECT_NE(0, data_tar_extract_and_remove_archive(&t, (top + "/in.tar").c_str()));
	EXPECT_FALSE(there(top + "/secret/new"));
	sh("printf 'out/file\\0' >names");
	EXPECT_NE(0, data_tar_create(&t, (top + "/out.tar").c_str(), (top + "/names").c_str()));
	EXPECT_STRNE("", t.why);
	close(dir);
}

/* Copies one directory to another in several iterations while the source changes. */
class Rounds : public Top {
      protected:
	std::string from, to;
	char *source[2] = {}, *target[2] = {};

	void SetUp() override
	{
		Top::SetUp();
		from = top + "/from";
		to = top + "/to";
		source[0] = from.data();
		target[0] = to.data();
		sh("mkdir -p from/d && printf a >from/a && ln from/a from/d/b && truncate -s 2M from/large");
	}
	void pass(bool first, bool frozen)
	{
		ASSERT_EQ(0, data_dirs_archive_precopy_round(images.c_str(), images.c_str(), source, first,
							     frozen, error))
			<< error;
		ASSERT_EQ(0, data_dirs_apply_precopy_round(images.c_str(), target, first, frozen, error))
			<< error;
	}
	std::string copy()
	{
		return to + ".netssi/copy";
	}
};

TEST_F(Rounds, HardLinksArePreserved)
{
	pass(true, false);
	sh("mv from/d from/e");
	pass(false, true);
	sh("[ to.netssi/copy/a -ef to.netssi/copy/e/b ] && [ ! -e to.netssi/copy/d ]");
	sh("diff -r from to.netssi/copy");
}

/* On tmpfs, writing through a mapping does not update the mtime if the page was read first. */
TEST_F(Rounds, DetectsWriteThroughUnmappedMapping)
{
	char dir[] = "/dev/shm/data-XXXXXX";

	from = mkdtemp(dir);
	source[0] = from.data();
	sh("printf before >" + from + "/file; sleep 1.1");
	pass(true, false);
	int fd = open((from + "/file").c_str(), O_RDWR);
	char *at = (char *)mmap(nullptr, 6, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

	ASSERT_NE(MAP_FAILED, (void *)at);
	EXPECT_EQ('b', *(volatile char *)at);
	memcpy(at, "behind", 6);
	munmap(at, 6);
	close(fd);
	pass(false, true);
	sh("cmp " + from + "/file to.netssi/copy/file && rm -r " + from);
}

TEST_F(Rounds, DetectsMissingFile)
{
	sh("touch -d yesterday from/a; sleep 1.1");
	pass(true, false);
	unlink((copy() + "/large").c_str());
	ASSERT_EQ(0,
		  data_dirs_archive_precopy_round(images.c_str(), images.c_str(), source, false, true, error))
		<< error;
	EXPECT_EQ(-EIO, data_dirs_apply_precopy_round(images.c_str(), target, false, true, error));
	EXPECT_NE(nullptr, strstr(error, "large is missing from the transferred data")) << error;
}
