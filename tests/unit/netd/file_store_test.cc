/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests the store for the executables and libraries of migrated programs: which files are accepted, their
 * permissions, and which files survive a sweep (garbage collection).
 */
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <fcntl.h>
#include <fstream>
#include <functional>
#include <gtest/gtest.h>
#include <sched.h>
#include <string>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

extern "C" {
#include "userland/netd/system/store/file_store.h"
#include "userland/netd/system/store/file_users.h"
}

#define LIBRARY "/usr/lib/x86_64-linux-gnu/libc.so.6"
#define HOUR	3600

/* Called once after a sweep has scanned all processes. Returning false simulates an incomplete scan. */
static std::function<bool()> meanwhile;

extern "C" {
bool __real_file_users_each(file_users_fn *fn, void *arg);

bool __wrap_file_users_each(file_users_fn *fn, void *arg)
{
	bool known = __real_file_users_each(fn, arg);

	return meanwhile ? std::exchange(meanwhile, nullptr)() : known;
}
}

/*
 * The tests run in private PID and mount namespaces, so they see only their own processes and their mounts
 * stay invisible to others. All child processes exit with them.
 */
static bool is_alone;

static bool be_alone()
{
	return prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && unshare(CLONE_NEWNS) == 0 &&
	       mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
	       mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) == 0;
}

/* Root in a user namespace does not count, because it cannot inspect the mappings of other processes. */
static bool is_root()
{
	unsigned long inside = 0, outside = 0, users = 0;

	std::ifstream("/proc/self/uid_map") >> inside >> outside >> users;
	return getuid() == 0 && users > 1;
}

int main(int argc, char **argv)
{
	pid_t pid = 0;
	int status = 0;

	testing::InitGoogleTest(&argc, argv);
	if (is_root() && unshare(CLONE_NEWPID) == 0) {
		pid = fork();
		is_alone = !pid && be_alone();
	}
	if (!pid)
		return RUN_ALL_TESTS();
	waitpid(pid, &status, 0);
	/* _exit() skips the leak check, which cannot fork once the PID namespace is gone. */
	_exit(WIFEXITED(status) ? WEXITSTATUS(status) : 1);
}

static std::string content(const std::string &path)
{
	std::ifstream f(path);

	return std::string(std::istreambuf_iterator<char>(f), {});
}

static int holds(const std::string &text)
{
	int fd = memfd_create("content", MFD_CLOEXEC);

	EXPECT_EQ((ssize_t)text.size(), write(fd, text.data(), text.size()));
	lseek(fd, 0, SEEK_SET);
	return fd;
}

static std::string digest(const std::string &text)
{
	char out[DIGEST_SIZE];
	int fd = holds(text);

	EXPECT_EQ(0, digest_of(fd, out));
	close(fd);
	return out;
}

static struct stat status(const std::string &path)
{
	struct stat st = {};

	lstat(path.c_str(), &st);
	return st;
}

static mode_t rights(const std::string &path)
{
	return status(path).st_mode & 07777;
}

class FileStore : public ::testing::Test {
      protected:
	std::string top, dir;
	std::vector<pid_t> users;

	void SetUp() override
	{
		char name[] = "/tmp/store-XXXXXX";

		if (!is_alone)
			GTEST_SKIP() << "needs root, and namespaces of its own";
		top = mkdtemp(name);
		dir = top + "/var/files"; /* does not exist yet */
	}
	void TearDown() override
	{
		for (pid_t pid : users) {
			kill(pid, SIGKILL);
			waitpid(pid, NULL, 0);
		}
		if (!top.empty()) {
			EXPECT_EQ(0, system(("rm -rf --one-file-system " + top).c_str()));
		}
	}

	std::string stored(const std::string &text, const std::string &path = LIBRARY) const
	{
		return dir + "/" + digest(text) + path;
	}
	bool has(const std::string &text, const std::string &path = LIBRARY) const
	{
		return file_store_has(dir.c_str(), digest(text).c_str(), path.c_str());
	}
	int put(const std::string &text, const std::string &path = LIBRARY, mode_t mode = 0755,
		bool closed = false) const
	{
		const std::string is = digest(text);
		const struct file_store_new f = {is.c_str(), path.c_str(), mode, text.size(), closed};
		int from = holds(text + "next"), err = file_store_put(dir.c_str(), &f, from);

		EXPECT_TRUE(err || lseek(from, 0, SEEK_CUR) == (off_t)text.size());
		close(from);
		return err;
	}
	/* Returns the number of entries of any type below the store directory. */
	int left() const
	{
		int n = 0;
		FILE *f = popen(("find " + dir + " -mindepth 1 -printf x | wc -c").c_str(), "r");

		EXPECT_EQ(1, fscanf(f, "%d", &n));
		pclose(f);
		return n;
	}
	unsigned int sweep(unsigned int idle_s = 0) const
	{
		return file_store_sweep(dir.c_str(), idle_s);
	}
	/* Starts a process that runs `does` and then sleeps. */
	void user(const std::function<void()> &does)
	{
		int ready[2];
		char c;

		ASSERT_EQ(0, pipe2(ready, O_CLOEXEC));
		users.push_back(fork());
		if (!users.back()) {
			does();
			if (write(ready[1], "", 1) != 1)
				_exit(1);
			for (;;)
				pause();
		}
		close(ready[1]);
		EXPECT_EQ(1, read(ready[0], &c, 1));
		close(ready[0]);
	}
};

/* ---- paths ---- */

TEST(FileStoreNames, RoundTrip)
{
	const std::string is = digest("x");

	for (std::string path : {LIBRARY, "/a", "/opt/my app/new\nline", "/usr/..lib/.x/..."}) {
		char out[PATH_MAX], found[DIGEST_SIZE];
		const char *origin;

		ASSERT_EQ(0, file_store_path("/store", is.c_str(), path.c_str(), out));
		EXPECT_EQ("/store/" + is + path, out);
		ASSERT_TRUE(file_store_origin("/store", out, found, &origin));
		EXPECT_EQ(is, found);
		EXPECT_EQ(path, origin);
	}
}

TEST(FileStoreNames, RejectsPathTraversal)
{
	const std::string is = digest("x"), deep(PATH_MAX - 70, 'x');
	const char *origin;
	char out[PATH_MAX];

	for (std::string path : {"", "/", "usr/lib", "/..", "/usr/../etc/shadow", "/usr/lib/..", "/./a",
				 "//a", "/a/", "/a//b"}) {
		EXPECT_EQ(-EINVAL, file_store_path("/store", is.c_str(), path.c_str(), out)) << path;
		EXPECT_FALSE(file_store_origin("/store", ("/store/" + is + path).c_str(), out, &origin));
	}
	EXPECT_EQ(-EINVAL, file_store_path("/store", "../../etc", "/x", out));
	EXPECT_EQ(-ENAMETOOLONG, file_store_path("/store", is.c_str(), ("/" + deep).c_str(), out));
	for (const std::string &other :
	     std::vector<std::string>{"/stores/" + is + "/a", "/store/a", "/store", is + "/a"})
		EXPECT_FALSE(file_store_origin("/store", other.c_str(), out, &origin)) << other;
}

TEST(FileStoreNames, Permissions)
{
	const struct {
		mode_t had;
		bool closed;
		mode_t has;
	} all[] = {{0755, false, 0755},	 {0644, false, 0644}, {0777, false, 0755}, {0666, false, 0644},
		   {07775, false, 0755}, {0444, false, 0444}, {0750, false, 0500}, {04711, false, 0500},
		   {0640, false, 0400},	 {0600, false, 0400}, {0755, true, 0500},  {0644, true, 0400}};

	for (const auto &m : all)
		EXPECT_EQ(m.has, file_store_mode(m.had, m.closed)) << std::oct << m.had << m.closed;
}

/* ---- adding files ---- */

TEST_F(FileStore, StoresContentWithSafePermissions)
{
	const std::string big(3000001, 'x');
	mode_t old = umask(077);

	EXPECT_FALSE(has(big));
	EXPECT_EQ(0, put(big, LIBRARY, 06777));
	umask(old);
	EXPECT_TRUE(has(big));
	EXPECT_TRUE(content(stored(big)) == big);
	EXPECT_EQ(0755u, rights(stored(big)));
	for (std::string way = stored(big, "/usr/lib/x86_64-linux-gnu"); way != top + "/var";
	     way.resize(way.rfind('/')))
		EXPECT_EQ(0711u, rights(way)) << way;
	EXPECT_EQ(0, put("", "/empty"));
	EXPECT_TRUE(has("", "/empty"));
}

TEST_F(FileStore, DifferentContentGetsDifferentPath)
{
	struct stat first;

	ASSERT_EQ(0, put("one"));
	first = status(stored("one"));
	EXPECT_EQ(0, put("two"));
	EXPECT_EQ(0, put("one"));
	EXPECT_EQ(first.st_ino, status(stored("one")).st_ino) << "programs run from it";
	EXPECT_EQ("one", content(stored("one")));
	EXPECT_EQ("two", content(stored("two")));
	EXPECT_FALSE(has("one", "/usr/lib/other"));
}

TEST_F(FileStore, UnusualPaths)
{
	for (std::string path : {"/opt/my app/a b", "/opt/new\nline", "/opt/%s \\012", "/a"}) {
		EXPECT_EQ(0, put("x", path));
		EXPECT_TRUE(has("x", path));
	}
	EXPECT_EQ(4u, sweep(HOUR));
	EXPECT_EQ(0u, sweep());
	EXPECT_EQ(0, left());
	EXPECT_EQ(-EINVAL, put("x", "/usr/../../../etc/x"));
	EXPECT_EQ(-ENAMETOOLONG, put("x", "/usr/" + std::string(256, 'x') + "/a"));
	EXPECT_EQ(-ENAMETOOLONG, put("x", "/usr/" + std::string(256, 'x')));
	EXPECT_EQ(0, left());
}

TEST_F(FileStore, RestrictedFileIsRootOnly)
{
	ASSERT_EQ(0, put("one", LIBRARY, 0755, true));
	ASSERT_EQ(0, put("two", LIBRARY, 0640));
	EXPECT_EQ(0500u, rights(stored("one")));
	EXPECT_EQ(0400u, rights(stored("two")));
}

TEST_F(FileStore, FailedPutLeavesNothing)
{
	const std::string is = digest("right");
	struct file_store_new f = {is.c_str(), LIBRARY, 0755, 5, false};
	int wrong = holds("wrong"), ends[2];

	EXPECT_EQ(-EBADMSG, file_store_put(dir.c_str(), &f, wrong));
	EXPECT_EQ(-EPIPE, file_store_put(dir.c_str(), &f, wrong)) << "the input is at end of file";
	ASSERT_EQ(0, pipe(ends));
	ASSERT_EQ(4, write(ends[1], "righ", 4));
	close(ends[1]);
	EXPECT_EQ(-EPIPE, file_store_put(dir.c_str(), &f, ends[0]));
	f.size = UINT64_MAX;
	EXPECT_EQ(-EFBIG, file_store_put(dir.c_str(), &f, wrong));
	f.digest = "../right";
	EXPECT_EQ(-EINVAL, file_store_put(dir.c_str(), &f, wrong));
	EXPECT_EQ(0, left());
	EXPECT_FALSE(has("right"));
	close(ends[0]);
	close(wrong);
}

/* A power failure or a disk error can damage a stored file. */
TEST_F(FileStore, DamagedFileIsReplaced)
{
	ASSERT_EQ(0, put("right"));
	ASSERT_EQ(0, truncate(stored("right").c_str(), 2));
	EXPECT_FALSE(has("right"));
	EXPECT_EQ(0, put("right"));
	EXPECT_TRUE(has("right"));
	EXPECT_EQ("right", content(stored("right")));
}

TEST_F(FileStore, ConcurrentPutsOfSameFile)
{
	const std::string text(300000, 'x');
	std::vector<std::thread> threads;

	for (int i = 0; i < 8; i++)
		threads.emplace_back([&] {
			EXPECT_EQ(0, put(text));
			EXPECT_TRUE(has(text));
		});
	for (auto &t : threads)
		t.join();
	EXPECT_EQ(1u, sweep(HOUR));
	EXPECT_TRUE(content(stored(text)) == text);
}

/* A file must be closed before it becomes visible, because exec fails on a file that is open for writing. */
TEST_F(FileStore, VisibleFileHasNoWriters)
{
	for (int i = 0; i < 50; i++) {
		const std::string text = std::to_string(i), path = stored(text);
		std::atomic<bool> put_all{false};
		std::thread sees([&] {
			bool last;
			int fd;

			do {
				last = put_all;
				fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
			} while (fd < 0 && !last);
			EXPECT_EQ(0, fcntl(fd, F_SETLEASE, F_RDLCK)) << strerror(errno);
			close(fd);
		});

		EXPECT_EQ(0, put(text));
		put_all = true;
		sees.join();
	}
}

/* ---- the store directory ---- */

TEST_F(FileStore, RejectsStoreWritableByOthers)
{
	char why[FILE_STORE_ERROR] = "", remedy[FILE_STORE_ERROR] = "";

	ASSERT_EQ(0, put("one"));
	for (mode_t mode : {0777, 01777, 0731}) {
		ASSERT_EQ(0, chmod(dir.c_str(), mode));
		EXPECT_EQ(-EPERM, put("two"));
		EXPECT_FALSE(has("one"));
		EXPECT_EQ(0u, sweep());
		EXPECT_EQ(-EPERM, file_store_refuse(dir.c_str(), 0, why, remedy)) << std::oct << mode;
		EXPECT_TRUE(strstr(remedy, dir.c_str())) << remedy;
	}
	ASSERT_EQ(0, chmod(dir.c_str(), 0711));
	EXPECT_TRUE(has("one"));
	ASSERT_EQ(0, chown(dir.c_str(), 65534, 0));
	EXPECT_EQ(-EPERM, put("two"));
}

TEST_F(FileStore, SymlinksAreNotFollowed)
{
	const std::string out = top + "/outside", in = stored("x", "");

	ASSERT_EQ(0, put("x", "/opt/x"));
	ASSERT_EQ(0, mkdir(out.c_str(), 0755));
	ASSERT_EQ(0, mkdir((out + "/empty").c_str(), 0755));
	std::ofstream(out + "/a") << "x";
	ASSERT_EQ(0, symlink(out.c_str(), (in + "/usr").c_str()));
	ASSERT_EQ(0, symlink((out + "/a").c_str(), (in + "/a").c_str()));
	EXPECT_FALSE(has("x", "/usr/a"));
	EXPECT_FALSE(has("x", "/a"));
	EXPECT_EQ(-ELOOP, put("x", "/usr/b"));
	EXPECT_NE(0, put("x", "/a"));
	EXPECT_EQ(0u, sweep());
	EXPECT_EQ("x", content(out + "/a"));
	EXPECT_EQ(0, access((out + "/empty").c_str(), F_OK));
	EXPECT_NE(0, access((out + "/b").c_str(), F_OK));
}

class FileStoreMounted : public FileStore {
      protected:
	char why[FILE_STORE_ERROR], remedy[FILE_STORE_ERROR];
	bool mounted = false;

	void SetUp() override
	{
		FileStore::SetUp();
		if (IsSkipped())
			return;
		dir = top + "/mnt/files";
		ASSERT_EQ(0, mkdir((top + "/mnt").c_str(), 0755));
	}
	void TearDown() override
	{
		if (mounted) {
			EXPECT_EQ(0, umount2((top + "/mnt").c_str(), MNT_DETACH));
		}
		FileStore::TearDown();
	}
	void tmpfs(unsigned long flags, const char *size)
	{
		ASSERT_EQ(0, mount("tmpfs", (top + "/mnt").c_str(), "tmpfs", flags,
				   (std::string("mode=0755,size=") + size).c_str()))
			<< strerror(errno);
		mounted = true;
	}
	int refuse(uint64_t mib)
	{
		*why = *remedy = '\0';
		return file_store_refuse(dir.c_str(), mib << 20, why, remedy);
	}
};

TEST_F(FileStoreMounted, ReservesFreeSpace)
{
	tmpfs(0, "100m");
	EXPECT_EQ(0, refuse(36)) << why;
	EXPECT_EQ(-ENOSPC, refuse(37));
	EXPECT_STREQ("free at least 1 MiB on it", remedy);
	ASSERT_EQ(0, umount((top + "/mnt").c_str()));
	tmpfs(0, "10m");
	EXPECT_EQ(-ENOSPC, refuse(1));
	EXPECT_EQ(0, refuse(0)) << "stored files need no space: " << why;
	ASSERT_EQ(0, umount((top + "/mnt").c_str()));
	tmpfs(0, "100m");
	EXPECT_EQ(-ENOSPC, file_store_refuse(dir.c_str(), UINT64_MAX, why, remedy));
	ASSERT_EQ(0, umount((top + "/mnt").c_str()));
	tmpfs(0, "4000m");
	EXPECT_EQ(0, refuse(3800)) << why;
	EXPECT_EQ(-ENOSPC, refuse(3801));
}

TEST_F(FileStoreMounted, RejectsNoexecAndReadOnlyMounts)
{
	tmpfs(MS_NOEXEC, "100m");
	EXPECT_EQ(-EACCES, refuse(0)) << "also applies to files that are already stored";
	EXPECT_EQ(-EACCES, refuse(1));
	EXPECT_TRUE(strstr(why, "noexec")) << why;
	EXPECT_STRNE("", remedy);
	ASSERT_EQ(0, mount(NULL, (top + "/mnt").c_str(), NULL, MS_REMOUNT | MS_RDONLY, NULL));
	EXPECT_EQ(-EROFS, refuse(1));
	EXPECT_STRNE("", remedy);
}

TEST_F(FileStoreMounted, AFullDisk)
{
	tmpfs(0, "1m");
	EXPECT_EQ(-ENOSPC, put(std::string(2000000, 'x')));
	EXPECT_EQ(0, left());
	EXPECT_EQ(0, put(std::string(500000, 'x'))) << "the space must be free again";
}

TEST_F(FileStoreMounted, SweepDoesNotCrossMounts)
{
	const std::string out = top + "/mnt/outside", at = stored("x", "/opt");

	tmpfs(0, "1m");
	ASSERT_EQ(0, mkdir(out.c_str(), 0755));
	ASSERT_EQ(0, mkdir((out + "/empty").c_str(), 0755));
	std::ofstream(out + "/a") << "x";
	ASSERT_EQ(0, put("x", "/opt/x"));
	ASSERT_EQ(0, mount(out.c_str(), at.c_str(), NULL, MS_BIND, NULL));
	sweep();
	EXPECT_EQ("x", content(out + "/a"));
	EXPECT_EQ(0, access((out + "/empty").c_str(), F_OK));
}

struct looked_for {
	struct stat st;
	bool found;
};

static bool is_used(const std::string &path)
{
	struct looked_for l = {status(path), false};

	EXPECT_TRUE(__real_file_users_each(
		[](void *arg, dev_t dev, ino_t ino) {
			struct looked_for *w = (struct looked_for *)arg;

			w->found |= dev == w->st.st_dev && ino == w->st.st_ino;
		},
		&l));
	return l.found;
}

/* ---- sweeps ----------------------------------------------------------------------------------------- */

TEST_F(FileStore, SweepKeepsFilesInUse)
{
	const std::string sleeps = content("/bin/sleep");
	int ready[2];
	char c;

	for (std::string text : {"mapped", "open", "by a thread", "unused"})
		ASSERT_EQ(0, put(text));
	ASSERT_EQ(0, put(sleeps, "/bin/sleep"));
	user([&] {
		int fd = open(stored("mapped").c_str(), O_RDONLY);

		if (mmap(NULL, 6, PROT_READ, MAP_PRIVATE, fd, 0) == MAP_FAILED)
			_exit(1);
		close(fd);
	});
	user([&] { open(stored("open").c_str(), O_RDONLY); });
	/* The main thread exits while the process keeps running. */
	ASSERT_EQ(0, pipe2(ready, O_CLOEXEC));
	users.push_back(fork());
	if (!users.back()) {
		std::thread([&] {
			while (readlink("/proc/self/exe", &c, 1) > 0)
				usleep(1000);
			if (write(ready[1], "", 1) == 1)
				for (;;)
					pause();
		}).detach();
		mmap(NULL, 6, PROT_READ, MAP_PRIVATE,
		     open(stored("by a thread").c_str(), O_RDONLY | O_CLOEXEC), 0);
		syscall(SYS_exit, 0); /* exits only this thread */
	}
	close(ready[1]);
	ASSERT_EQ(1, read(ready[0], &c, 1));
	close(ready[0]);
	/* exec closes the pipe. */
	ASSERT_EQ(0, pipe2(ready, O_CLOEXEC));
	users.push_back(fork());
	if (!users.back()) {
		execl(stored(sleeps, "/bin/sleep").c_str(), "sleep", "1000", NULL);
		_exit(1);
	}
	close(ready[1]);
	ASSERT_EQ(0, read(ready[0], &c, 1));
	close(ready[0]);

	for (std::string text : {"mapped", "open", "by a thread"})
		EXPECT_TRUE(is_used(stored(text))) << text;
	EXPECT_TRUE(is_used(stored(sleeps, "/bin/sleep")));
	EXPECT_FALSE(is_used(stored("unused")));
	EXPECT_EQ(4u, sweep());
	EXPECT_FALSE(has("unused"));
	for (std::string text : {"mapped", "open", "by a thread"})
		EXPECT_TRUE(has(text)) << text;
	EXPECT_TRUE(has(sleeps, "/bin/sleep"));
	for (pid_t pid : std::exchange(users, {})) {
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
	}
	EXPECT_EQ(0u, sweep());
	EXPECT_EQ(0, left());
}

TEST_F(FileStore, SweepKeepsRecentlyRequestedFiles)
{
	const struct timespec old[2] = {{time(NULL) - HOUR, 0}, {time(NULL) - HOUR, 0}};

	for (std::string text : {"asked", "put", "old"}) {
		ASSERT_EQ(0, put(text));
		ASSERT_EQ(0, utimensat(AT_FDCWD, stored(text, "").c_str(), old, 0));
	}
	EXPECT_TRUE(has("asked"));
	EXPECT_EQ(0, put("put"));
	EXPECT_EQ(3u, sweep(HOUR + 60));
	EXPECT_EQ(2u, sweep(HOUR - 60));
	EXPECT_FALSE(has("old"));
}

/* The requests arrive after the sweep has scanned all processes and before it removes anything. */
TEST_F(FileStore, SweepKeepsFilesRequestedMeanwhile)
{
	int fd = -1;

	for (std::string text : {"asked", "put", "opened", "unused"})
		ASSERT_EQ(0, put(text));
	meanwhile = [&] {
		EXPECT_TRUE(has("asked"));
		EXPECT_EQ(0, put("put"));
		EXPECT_EQ(0, put("new"));
		fd = open(stored("opened").c_str(), O_RDONLY | O_CLOEXEC);
		return true;
	};
	EXPECT_EQ(3u, sweep());
	for (std::string text : {"asked", "put", "opened", "new"})
		EXPECT_TRUE(has(text)) << text;
	EXPECT_FALSE(has("unused"));
	close(fd);
}

/* A file that has() reports must remain available despite concurrent sweeps. */
TEST_F(FileStore, ConcurrentSweepsAndPuts)
{
	std::atomic<bool> ends{false};
	std::thread sweeps([&] {
		while (!ends)
			sweep(1);
	});

	for (int i = 0; i < 100; i++) {
		const std::string text = std::to_string(i % 7);

		EXPECT_EQ(0, put(text));
		EXPECT_TRUE(has(text));
		EXPECT_EQ(text, content(stored(text)));
	}
	ends = true;
	sweeps.join();
}

TEST_F(FileStore, SweepKeepsAllAfterIncompleteScan)
{
	ASSERT_EQ(0, put("unused"));
	meanwhile = [] { return false; };
	EXPECT_EQ(1u, sweep());
	EXPECT_TRUE(has("unused"));
}

TEST_F(FileStore, SweepKeepsForeignEntries)
{
	ASSERT_EQ(0, put("x"));
	ASSERT_EQ(0, mkdir((dir + "/lost+found").c_str(), 0700));
	std::ofstream(dir + "/notes") << "x";
	ASSERT_EQ(0, mkdir(stored("killed", "").c_str(), 0711)); /* left by an interrupted put */
	ASSERT_EQ(0, mkdir(stored("killed", "/usr").c_str(), 0711));
	EXPECT_EQ(0u, sweep());
	EXPECT_EQ(2, left());
	EXPECT_EQ(0u, file_store_sweep((top + "/none").c_str(), 0));
}
