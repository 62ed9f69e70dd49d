/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests process-tree snapshots: comparing the original tree with the restored one, and reading a snapshot
 * from CRIU images or from the kernel.
 */
#include <functional>
#include <grp.h>
#include <netinet/tcp.h>
#include <string>
#include <sys/wait.h>
#include <unistd.h>
#include <vector>

#include "tests/unit/ckpt/criu_images.h"

extern "C" {
#include "ckpt/check/verify/proctree.h"
#include "ckpt/error.h"
}

#define KIND_TREE   0x50273030
#define KIND_FILES  0x56303138
#define KIND_FDINFO 0x56213732
#define KIND_IDS    0x54432030

using std::string;

/* Two equivalent snapshots, each with a shell and a daemon that share a pipe and a listening socket. */
class Proctree : public ::testing::Test {
      protected:
	struct proctree_snapshot was = {}, is = {};
	char error[CKPT_ERROR_MAX] = "";

	static void fill(struct proctree_snapshot *c, uint64_t pipe, uint64_t socket)
	{
		const struct proctree_process all[] = {{2, 0, 2, 2, 1, false, "ssi-init"},
						       {3, 2, 3, 2, 4, false, "sh"},
						       {7, 2, 6, 6, 1, false, "daemon"}};

		for (const auto &p : all)
			proctree_snapshot_add_process(c, &p);
		for (pid_t pid : {7, 3}) {
			const struct proctree_open_fd files[] = {
				{pid, 0, PROCTREE_FILE},
				{pid, 1, PROCTREE_PIPE, pipe},
				{pid, 5, PROCTREE_SOCKET, socket, PROCTREE_LISTENS, 80, 0},
				{pid, 6, PROCTREE_SOCKET, socket + (uint64_t)pid, PROCTREE_CONNECTED, 80,
				 4711}};

			for (const auto &f : files)
				proctree_snapshot_add_fd(c, &f);
		}
	}
	void SetUp() override
	{
		fill(&was, 100, 200);
		fill(&is, 7, 8);
	}
	void TearDown() override
	{
		proctree_snapshot_free(&was);
		proctree_snapshot_free(&is);
	}
	/*
	 * Applies `change` to fresh snapshots and expects the comparison to fail with a message that
	 * contains `words`.
	 */
	void differs(const std::function<void()> &change, const string &words)
	{
		TearDown();
		was = is = {};
		SetUp();
		change();
		EXPECT_EQ(-EXDEV, proctree_snapshot_verify_nothing_lost(&was, &is, error)) << words;
		EXPECT_NE(string::npos, string(error).find(words)) << error;
	}
};

TEST_F(Proctree, EquivalentSnapshotsMatch)
{
	EXPECT_EQ(0, proctree_snapshot_verify_nothing_lost(&was, &is, error)) << error;
	std::swap(is.process[0], is.process[2]);
	std::swap(is.file[0], is.file[7]);
	EXPECT_EQ(0, proctree_snapshot_verify_nothing_lost(&was, &is, error)) << error;
	snprintf(is.process[1].name, sizeof(is.process[1].name), "another");
	EXPECT_EQ(0, proctree_snapshot_verify_nothing_lost(&was, &is, error)) << "after exec: " << error;
}

TEST_F(Proctree, EmptySnapshotsMatch)
{
	struct proctree_snapshot a = {}, b = {};

	EXPECT_EQ(0, proctree_snapshot_verify_nothing_lost(&a, &b, error));
	proctree_snapshot_free(&a);
	proctree_snapshot_free(&b);
}

TEST_F(Proctree, ProcessDifferences)
{
	differs([&] { is.processes--; }, "process 7 (daemon), a child of 2, would be missing");
	differs([&] { was.processes--; }, "an extra process 7, a child of 2");
	differs([&] { is.process[1].pid = 4; }, "process 3 (sh), a child of 2, would be missing");
	differs([&] { is.process[1].pid = 1; }, "an extra process 1,");
	differs([&] { is.process[2].parent = 0; },
		"process 7 (daemon) had parent PID 2 but would be restored with 0");
	differs([&] { is.process[2].session = 2; }, "session ID 6");
	differs([&] { is.process[2].group = 2; }, "process group 6");
	differs([&] { is.process[1].threads = 3; }, "thread count 4 but would be restored with 3");
	differs([&] { is.process[1].threads = 0; }, "thread count 4 but would be restored with 0");
	/* killed in the meantime */
	differs([&] { was.process[1].threads = 0; }, "thread count 0 but would be restored with 4");
}

/*
 * Zombies that no migrated process has to reap are ignored. Their parent is ssi-init, which stays on the
 * source node.
 */
TEST_F(Proctree, IgnoresZombiesOfInit)
{
	const struct proctree_process ended[] = {{1, 0, 1, 1, 0}, {5, 0, 5, 5, 0}, {9, 0, 9, 9, 0}};

	for (const auto &p : ended)
		proctree_snapshot_add_process(&was, &p);
	EXPECT_EQ(0, proctree_snapshot_verify_nothing_lost(&was, &is, error)) << error;
	EXPECT_EQ(0, proctree_snapshot_verify_nothing_lost(&is, &was, error)) << error;
	differs(
		[&] {
			const struct proctree_process waited = {9, 3, 9, 9, 0};

			proctree_snapshot_add_process(&was, &waited);
		},
		"process 9, a child of 3, would be missing");
}

TEST_F(Proctree, FileDifferences)
{
	differs([&] { is.files--; }, "fd 6 of process 3 (a socket) would be missing");
	differs([&] { is.file[0].fd = 9; }, "fd 0 of process 7 (a file) would be missing");
	differs([&] { is.file[0].kind = PROCTREE_PIPE; },
		"(a file) would be restored as a different file type");
	differs([&] { is.file[2].state = PROCTREE_OTHER; },
		"fd 5 of process 7 (a socket) would no longer be listening");
	differs([&] { is.file[2].port = 81; }, "would be restored with a different port");
	differs([&] { is.file[3].state = PROCTREE_OTHER; }, "would lose its connection");
	differs([&] { is.file[3].peer = 1; }, "would be restored with a different port");
}

TEST_F(Proctree, PipeSharingDifferences)
{
	differs([&] { is.file[1].thing = 99; }, "would no longer be shared");
	differs([&] { was.file[1].thing = 99; }, "would be shared with an unrelated fd");
}

/*
 * The images do not distinguish FIFOs on different file systems, so an unknown identity must match any
 * other.
 */
TEST_F(Proctree, UnknownPipeIdentityMatches)
{
	is.file[1].thing = is.file[5].thing = 0;
	was.file[1].thing = 99;
	EXPECT_EQ(0, proctree_snapshot_verify_nothing_lost(&was, &is, error)) << error;
	EXPECT_EQ(0, proctree_snapshot_verify_nothing_lost(&is, &was, error)) << error;
}

TEST_F(Proctree, IgnoresExtraFilesOfCriu)
{
	const struct proctree_open_fd own = {3, 1000, PROCTREE_SOCKET, 55};

	proctree_snapshot_add_fd(&is, &own);
	EXPECT_EQ(0, proctree_snapshot_verify_nothing_lost(&was, &is, error)) << error;
	proctree_snapshot_add_fd(&was, &own);
	is.files--;
	EXPECT_EQ(-EXDEV, proctree_snapshot_verify_nothing_lost(&was, &is, error));
}

/*
 * Tests for process trees that CRIU cannot restore. The root of the image is the program (PID 3) or
 * ssi-init (PID 2).
 */
class UnsupportedTree : public ::testing::Test {
      protected:
	static enum proctree_problem odd(pid_t root, std::vector<struct proctree_process> more)
	{
		const struct proctree_process first[] = {{2, 0, 2, 2, 1}, {3, 2, 3, 2, 1}};
		const struct proctree_process *who = NULL;
		struct proctree_snapshot c = {};
		enum proctree_problem is;

		for (const auto &p : first)
			proctree_snapshot_add_process(&c, &p);
		for (const auto &p : more)
			proctree_snapshot_add_process(&c, &p);
		is = proctree_find_unrestorable_process(&c, root, &who);
		EXPECT_TRUE(!is || who->pid == more.back().pid);
		proctree_snapshot_free(&c);
		return is;
	}
};

TEST_F(UnsupportedTree, Sessions)
{
	for (pid_t root : {2, 3}) {
		EXPECT_EQ(PROCTREE_RESTORABLE,
			  odd(root, {{4, 3, 4, 2, 1}, {5, 3, 5, 5, 1}, {6, 5, 6, 5, 1}}));
		EXPECT_EQ(PROCTREE_RESTORABLE, odd(root, {{5, root, 4, 4, 1}})) << "CRIU makes the session";
		EXPECT_EQ(PROCTREE_STRAY, odd(root, {{5, 3, 5, 2, 1}, {9, 5, 8, 8, 1}}));
	}
	EXPECT_EQ(PROCTREE_STRAY, odd(2, {{5, 3, 4, 4, 1}}))
		<< "the program adopted the process but is not the root";
	EXPECT_EQ(PROCTREE_RESTORABLE, odd(2, {{5, 3, 5, 5, 1}, {9, 5, 9, 2, 1}}))
		<< "forked before its parent called setsid()";
}

TEST_F(UnsupportedTree, ProcessWithoutParent)
{
	EXPECT_EQ(PROCTREE_LOST, odd(2, {{5, 0, 4, 4, 1}}));
	EXPECT_EQ(PROCTREE_LOST, odd(3, {{5, 0, 4, 4, 1}}));
}

TEST_F(UnsupportedTree, MainThreadExited)
{
	EXPECT_EQ(PROCTREE_HEADLESS, odd(2, {{5, 3, 5, 2, 2, true}}));
	EXPECT_EQ(PROCTREE_RESTORABLE, odd(2, {{5, 3, 5, 2, 0}})) << "an unreaped zombie";
}

class SnapshotFromImages : public Images {
      protected:
	struct proctree_snapshot c = {};

	void SetUp() override
	{
		Images::SetUp();
		put(top + "/pstree.img",
		    image(KIND_TREE, {fields({{1, 3}, {2, 0}, {3, 3}, {4, 2}, {5, 3}, {5, 4}}),
				      fields({{1, 9}, {2, 3}, {3, 9}, {4, 9}, {5, 9}})}));
		put(name(top, "ids", 3), image(KIND_IDS, {fields({{1, 1}, {2, 5}})}));
		put(name(top, "fdinfo", 5),
		    image(KIND_FDINFO, {fd(1, 0), fd(2, 1), fd(3, 4), fd(4, 5), fd(5, 6)}));
		put(top + "/files.img",
		    image(KIND_FILES, {fields({{2, 4}}) + inner(4, inet(1, 10, 80, 0)),
				       fields({{2, 1}}) + inner(3, fields({{1, 1}})),
				       fields({{2, 2}}) + inner(18, fields({{1, 2}, {2, 77}})),
				       fields({{2, 3}}) + inner(18, fields({{1, 3}, {2, 77}})),
				       fields({{2, 5}}) + inner(4, inet(1, 1, 80, 4711))}));
	}
	void TearDown() override
	{
		proctree_snapshot_free(&c);
		Images::TearDown();
	}
	static string fd(uint64_t id, uint64_t number)
	{
		return fields({{1, id}, {2, 0}, {3, 1}, {4, number}});
	}
	static string inet(uint64_t type, uint64_t state, uint64_t port, uint64_t peer)
	{
		return fields({{1, 1}, {2, 1}, {4, type}, {6, state}, {7, port}, {8, peer}});
	}
};

TEST_F(SnapshotFromImages, ListsProcessesAndFiles)
{
	ASSERT_EQ(0, proctree_snapshot_from_images(&c, top.c_str(), NULL, true));
	ASSERT_EQ(2u, c.processes);
	EXPECT_EQ(2u, c.process[0].threads);
	EXPECT_EQ(2, c.process[0].session);
	EXPECT_EQ(0u, c.process[1].threads) << "an unreaped zombie";
	ASSERT_EQ(5u, c.files);
	EXPECT_EQ(PROCTREE_FILE, c.file[0].kind);
	EXPECT_EQ(PROCTREE_PIPE, c.file[1].kind);
	EXPECT_EQ(c.file[1].thing, c.file[2].thing) << "both ends";
	EXPECT_EQ(PROCTREE_LISTENS, c.file[3].state);
	EXPECT_EQ(80, c.file[3].port);
	EXPECT_EQ(PROCTREE_CONNECTED, c.file[4].state);
	EXPECT_EQ(4711, c.file[4].peer);
}

TEST_F(SnapshotFromImages, ConnectionsSavedOutsideCriu)
{
	struct fds_pid_fd_set::fds_name name = {3, 6};
	const struct fds_pid_fd_set but = {&name, 1};

	ASSERT_EQ(0, proctree_snapshot_from_images(&c, top.c_str(), &but, false));
	EXPECT_EQ(4u, c.files);
	proctree_snapshot_free(&c);
	c = {};
	ASSERT_EQ(0, proctree_snapshot_from_images(&c, top.c_str(), NULL, false));
	EXPECT_EQ(PROCTREE_OTHER, c.file[4].state);
	EXPECT_EQ(PROCTREE_LISTENS, c.file[3].state);
}

/* CRIU restores connecting and closed sockets in a state for which the kernel reports no peer. */
TEST_F(SnapshotFromImages, NotYetOrNoLongerConnected)
{
	for (uint64_t state : {TCP_SYN_SENT, TCP_CLOSE}) {
		put(top + "/files.img",
		    image(KIND_FILES, {fields({{2, 5}}) + inner(4, inet(1, state, 80, 4711))}));
		ASSERT_EQ(0, proctree_snapshot_from_images(&c, top.c_str(), NULL, true));
		EXPECT_EQ(PROCTREE_OTHER, c.file[4].state) << state;
		proctree_snapshot_free(&c);
		c = {};
	}
}

TEST_F(SnapshotFromImages, NamedPipes)
{
	put(top + "/files.img",
	    image(KIND_FILES, {fields({{2, 1}}) + inner(17, fields({{1, 1}, {2, 77}, {3, 9}})),
			       fields({{2, 2}}) + inner(17, fields({{1, 2}, {2, 77}, {3, 8}}))}));
	ASSERT_EQ(0, proctree_snapshot_from_images(&c, top.c_str(), NULL, true));
	for (int i : {0, 1}) {
		EXPECT_EQ(PROCTREE_PIPE, c.file[i].kind);
		EXPECT_EQ(0u, c.file[i].thing) << "the FIFOs may be on different file systems";
	}
}

TEST_F(SnapshotFromImages, NoOpenFiles)
{
	std::filesystem::remove(name(top, "fdinfo", 5));
	ASSERT_EQ(0, proctree_snapshot_from_images(&c, top.c_str(), NULL, true));
	EXPECT_EQ(0u, c.files);
	EXPECT_EQ(2u, c.process[0].threads);
}

TEST_F(SnapshotFromImages, Damaged)
{
	put(top + "/pstree.img", "?");
	EXPECT_GT(0, proctree_snapshot_from_images(&c, top.c_str(), NULL, true));
	std::filesystem::remove(top + "/pstree.img");
	EXPECT_EQ(-ENOENT, proctree_snapshot_from_images(&c, top.c_str(), NULL, true));
}

static bool reads_itself(void)
{
	const pid_t pids[] = {getpid(), 0};
	struct proctree_snapshot c = {};
	bool is = proctree_snapshot_from_kernel_without_fds(&c, pids) == 0 && c.processes == 1 &&
		  c.process[0].pid == getpid() && c.process[0].group == getpgrp() &&
		  c.process[0].session == getsid(0) && c.process[0].threads == 1 &&
		  string(c.process[0].name) == "proctree_test";

	proctree_snapshot_free(&c);
	return is;
}

/* The fields after Groups in /proc/PID/status must be found even if the group list is very long. */
TEST(Kernel, AUserInThousandsOfGroups)
{
	std::vector<gid_t> groups(5000);
	pid_t child = fork();
	int status = -1;

	for (size_t i = 0; i < groups.size(); i++)
		groups[i] = 1000000000 + (gid_t)i;
	if (!child)
		_exit(setgroups(groups.size(), groups.data()) < 0 ? 2 : reads_itself() ? 0 : 1);
	EXPECT_EQ(child, waitpid(child, &status, 0));
	EXPECT_EQ(0, status);
}
