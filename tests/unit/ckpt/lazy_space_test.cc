/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests lazy (post-copy) page delivery while threads change their mappings. The events arrive in any order,
 * and each page must end up at its new address. The test emulates userfaultfd(2) so that it can produce
 * every order.
 */
#include <cerrno>
#include <cstring>
#include <deque>
#include <fcntl.h>
#include <functional>
#include <gtest/gtest.h>
#include <linux/userfaultfd.h>
#include <map>
#include <random>
#include <set>
#include <string>
#include <sys/ioctl.h>
#include <unistd.h>
#include <utility>
#include <vector>

#include "tests/unit/ckpt/criu_images.h"

extern "C" {
#include "ckpt/memory/lazy.h"
#include "ckpt/memory/lazy_space.h"
#include "ckpt/memory/pagemap.h"
}

#define PAGE 4096ULL
#define PID  2

typedef std::deque<struct uffd_msg> Words; /* the pending events of one thread */

/* ---- the emulated kernel ---- */

struct Kernel {
	std::map<uint64_t, uint64_t> there, wanted; /* page address to the page's first word */
	std::set<uint64_t> mapped;
	std::deque<uint64_t> faults;	 /* page faults that have not been read yet */
	std::set<uint64_t> waiting;	 /* faults that were read but not yet woken */
	Words told;			 /* events whose threads block until they are read */
	int changing = 0;		 /* the number of mapping changes not yet read */
	std::function<void()> meanwhile; /* called once, before the mapping lookup */

	void touch(uint64_t a)
	{
		if (mapped.count(a) && !there.count(a))
			faults.push_back(a);
	}
	void wake(uint64_t start, uint64_t len)
	{
		std::set<uint64_t> woken;

		for (uint64_t a : waiting)
			if (a >= start && a < start + len)
				woken.insert(a);
		for (uint64_t a : woken) {
			waiting.erase(a);
			touch(a);
		}
	}
	/* Installs pages from `from`, or zero pages if it is NULL. Returns 0 or a positive errno. */
	int install(uint64_t start, uint64_t len, const char *from, int64_t *done)
	{
		if (changing)
			return EAGAIN;
		if (meanwhile)
			std::exchange(meanwhile, nullptr)();
		for (uint64_t at = 0; at < len; at += PAGE)
			if (!mapped.count(start + at))
				return ENOENT;
		if (changing)
			return EAGAIN;
		for (uint64_t at = 0; at < len && !there.count(start + at); at += PAGE) {
			uint64_t stamp = 0;

			if (from)
				memcpy(&stamp, from + at, sizeof(stamp));
			there[start + at] = stamp;
			*done = (int64_t)(at + PAGE);
		}
		if (!*done)
			return EEXIST;
		wake(start, (uint64_t)*done);
		return *done == (int64_t)len ? 0 : EAGAIN;
	}
	int look(uint64_t a) const
	{
		return changing ? EAGAIN : a && !mapped.count(a) ? ENOENT : EINVAL;
	}
	int call(unsigned long request, void *arg)
	{
		struct uffdio_copy *c = (struct uffdio_copy *)arg;
		struct uffdio_zeropage *z = (struct uffdio_zeropage *)arg;
		struct uffdio_range *r = (struct uffdio_range *)arg;
		int64_t done = 0;
		int err;

		switch (request) {
		case UFFDIO_COPY:
			err = install(c->dst, c->len, (const char *)c->src, &done);
			c->copy = done ? done : -err;
			return err;
		case UFFDIO_ZEROPAGE:
			return install(z->range.start, z->range.len, NULL, &done);
		case UFFDIO_CONTINUE:
			return look(r->start); /* The range is the first member of the argument. */
		case UFFDIO_WAKE:
			wake(r->start, r->len);
			return 0;
		default:
			return ENOTTY;
		}
	}
	/* Returns the next message. Page faults come before other events. */
	bool read(struct uffd_msg *m)
	{
		if (!faults.empty()) {
			*m = {};
			m->event = UFFD_EVENT_PAGEFAULT;
			m->arg.pagefault.address = faults.front() + 8;
			waiting.insert(faults.front());
			faults.pop_front();
			return true;
		}
		if (told.empty())
			return false;
		*m = told.front();
		told.pop_front();
		changing--;
		return true;
	}

	/* ---- mapping changes, whose events are delivered later ---- */
	static struct uffd_msg gone(uint64_t start, uint64_t len)
	{
		struct uffd_msg m = {};

		m.event = UFFD_EVENT_UNMAP;
		m.arg.remove.start = start;
		m.arg.remove.end = start + len;
		return m;
	}
	Words unmap(uint64_t start, uint64_t len)
	{
		for (uint64_t a = start; a < start + len; a += PAGE) {
			mapped.erase(a);
			there.erase(a);
			wanted.erase(a);
		}
		changing++;
		return {gone(start, len)};
	}
	Words move(uint64_t from, uint64_t to, uint64_t len)
	{
		struct uffd_msg m = {};

		for (uint64_t at = 0; at < len; at += PAGE) {
			EXPECT_EQ(0u, mapped.count(to + at));
			if (mapped.erase(from + at))
				mapped.insert(to + at);
			for (auto *pages : {&there, &wanted}) {
				auto page = pages->find(from + at);

				if (page == pages->end())
					continue;
				(*pages)[to + at] = page->second;
				pages->erase(from + at);
			}
		}
		changing += 2;
		m.event = UFFD_EVENT_REMAP;
		m.arg.remap.from = from;
		m.arg.remap.to = to;
		m.arg.remap.len = len;
		return {m, gone(from, len)};
	}
};

static std::map<int, Kernel> &kernels() /* indexed by userfaultfd */
{
	static std::map<int, Kernel> all;

	return all;
}

extern "C" {
int __real_ioctl(int fd, unsigned long request, void *arg);
ssize_t __real_read(int fd, void *buffer, size_t size);

int __wrap_ioctl(int fd, unsigned long request, void *arg)
{
	auto k = kernels().find(fd);

	if (k == kernels().end())
		return __real_ioctl(fd, request, arg);
	errno = k->second.call(request, arg);
	return errno ? -1 : 0;
}

ssize_t __wrap_read(int fd, void *buffer, size_t size)
{
	auto k = kernels().find(fd);

	if (k == kernels().end())
		return __real_read(fd, buffer, size);
	if (k->second.read((struct uffd_msg *)buffer))
		return sizeof(struct uffd_msg);
	errno = EAGAIN;
	return -1;
}
}

/* ---- the fixture ---- */

class LazySpace : public Images {
      protected:
	std::mt19937 random{1};
	struct lazy_space *space = NULL;
	Kernel *kernel = NULL;

	static int new_kernel(const Kernel &k)
	{
		int fd = open("/dev/null", O_RDWR | O_CLOEXEC);

		EXPECT_LE(0, fd);
		kernels()[fd] = k;
		return fd;
	}
	/*
	 * Sets up an address space with all of `mapped`. The pages in `in_images` have content that is not
	 * restored yet.
	 */
	void begin(const std::set<uint64_t> &mapped, const std::set<uint64_t> &in_images)
	{
		int dir = open(top.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC), fd;
		struct pagemap m = {};
		uint64_t stamp = 0;
		std::string pages;
		Kernel k;

		m.rounds = m.pages_id[0] = 1;
		for (uint64_t a : mapped) {
			struct pagemap_run r = {};

			r.start = a;
			r.pages = 1;
			r.lazy = in_images.count(a);
			r.empty = !r.lazy;
			if (r.lazy) {
				std::string page(PAGE, '\0');

				memcpy(&page[0], &++stamp, sizeof(stamp));
				r.offset = pages.size();
				pages += page;
				k.wanted[a] = stamp;
			}
			ASSERT_EQ(0, pagemap_add(&m, &r));
		}
		put(top + "/pages-1.img", pages);
		ASSERT_EQ(0, pagemap_save(&m, dir, CKPT_LAZY_RUNS, PID));
		pagemap_free(&m);
		k.mapped = mapped;
		fd = new_kernel(k);
		kernel = &kernels()[fd];
		space = lazy_space_new(dir, PID, fd);
		ASSERT_TRUE(space);
		close(dir);
	}
	void begin(const std::set<uint64_t> &mapped)
	{
		begin(mapped, mapped);
	}
	void end()
	{
		while (space) {
			struct lazy_space *next = space->next;

			lazy_space_free(space);
			space = next;
		}
		kernels().clear();
	}
	void TearDown() override
	{
		end();
		Images::TearDown();
	}

	void tell(const Words &words)
	{
		kernel->told.insert(kernel->told.end(), words.begin(), words.end());
	}
	/* Runs one iteration of the lazy-page server's loop. Returns false when no pages are missing. */
	bool turn()
	{
		bool left = false;

		for (struct lazy_space *s = space; s; s = s->next) {
			int err = lazy_space_events(s);

			EXPECT_EQ(0, err);
			if (s->left)
				err = lazy_space_fill(s);
			EXPECT_TRUE(err == 0 || err == -EAGAIN) << err;
			left |= s->left != 0;
		}
		return left;
	}
	void finish()
	{
		int turns = 0;

		while (turn() && turns < 1000)
			turns++;
		EXPECT_GT(1000, turns) << "some pages are never delivered";
		for (const auto &k : kernels()) {
			std::map<uint64_t, uint64_t> found;

			for (const auto &page : k.second.there)
				if (page.second) /* Skip zero pages, which were only touched. */
					found.insert(page);
			EXPECT_EQ(k.second.wanted, found);
		}
	}
	static std::set<uint64_t> pages(uint64_t start, uint64_t n)
	{
		std::set<uint64_t> s;

		for (uint64_t i = 0; i < n; i++)
			s.insert(start + i * PAGE);
		return s;
	}
	static std::set<uint64_t> both(std::set<uint64_t> a, const std::set<uint64_t> &b)
	{
		a.insert(b.begin(), b.end());
		return a;
	}
};

#define HERE  0x100000ULL
#define THERE 0x200000ULL
#define ELSE  0x300000ULL
#define SIZE  8 /* pages */
#define LEN   (SIZE * PAGE)

/*
 * The kernel reports page faults before mapping changes, but accepts no pages until the changes have been
 * read.
 */
TEST_F(LazySpace, EventsAreReadWhileFaultsArePending)
{
	begin(both(pages(HERE, 64), pages(THERE, SIZE)));
	tell(kernel->unmap(THERE, LEN));
	for (int i = 0; i < 4; i++)
		kernel->touch(HERE + i * 16 * PAGE);
	ASSERT_EQ(0, lazy_space_events(space));
	EXPECT_TRUE(kernel->told.empty());
	ASSERT_EQ(0, lazy_space_events(space));
	EXPECT_TRUE(kernel->faults.empty());
	EXPECT_TRUE(kernel->waiting.empty());
	for (int i = 0; i < 4; i++)
		EXPECT_TRUE(kernel->there.count(HERE + i * 16 * PAGE));
	finish();
}

TEST_F(LazySpace, PageRemappedDuringCopy)
{
	Words later;

	begin(pages(HERE, 1));
	kernel->meanwhile = [&] { later = kernel->move(HERE, THERE, PAGE); };
	EXPECT_EQ(-EAGAIN, lazy_space_fill(space));
	tell(later);
	finish();
}

TEST_F(LazySpace, SparseRangeReusedBeforeUnmapEvent)
{
	for (uint64_t in_images : {0, 1, SIZE}) {
		Words late;

		begin(both(pages(HERE, SIZE), pages(THERE, SIZE)),
		      both(pages(HERE, SIZE), pages(THERE + 2 * PAGE, in_images)));
		late = kernel->unmap(THERE, LEN + 2 * PAGE);
		tell(kernel->move(HERE, THERE, LEN));
		turn();
		tell(late);
		finish();
		end();
	}
}

/* A smaller mapping takes over the old address of a remapped one. The remaining pages must not be lost. */
TEST_F(LazySpace, RangePartlyReusedBeforeRemapEvent)
{
	Words late;

	begin(both(pages(HERE, SIZE / 2), pages(THERE, SIZE)));
	late = kernel->move(THERE, ELSE, LEN);
	tell(kernel->move(HERE, THERE, LEN / 2));
	turn();
	tell(late);
	finish();
}

TEST_F(LazySpace, EventsInAnyOrder)
{
	for (int times = 0; times < 100; times++) {
		std::set<uint64_t> mapped, in_images;
		std::vector<Words> threads;
		int places = 2 + (int)(random() % 4);

		for (int i = 0; i < places; i++)
			for (uint64_t a : pages(HERE + i * LEN, SIZE)) {
				mapped.insert(a);
				if (random() % 3)
					in_images.insert(a);
			}
		begin(mapped, in_images);
		/*
		 * The first mapping vacates its address, and each of the others is remapped to the address
		 * just freed.
		 */
		threads.push_back(random() % 2 ? kernel->unmap(HERE, LEN) : kernel->move(HERE, ELSE, LEN));
		for (int i = 1; i < places; i++)
			threads.push_back(kernel->move(HERE + i * LEN, HERE + (i - 1) * LEN, LEN));
		while (!threads.empty()) {
			size_t i = random() % threads.size();

			tell({threads[i].front()});
			threads[i].pop_front();
			if (threads[i].empty())
				threads.erase(threads.begin() + (long)i);
			kernel->touch(HERE + random() % places * LEN);
			if (random() % 2)
				turn();
		}
		finish();
		end();
	}
}

/* A child sees an mremap() that preceded the fork, even if its event arrives after the fork event. */
TEST_F(LazySpace, ForkEventBeforeRemapEvent)
{
	for (bool before : {true, false}) {
		struct uffd_msg fork = {};
		Kernel child;
		Words late;
		int fd;

		begin(pages(HERE, SIZE));
		if (before)
			late = kernel->move(HERE, THERE, LEN);
		child.mapped = kernel->mapped;
		child.wanted = kernel->wanted;
		fd = new_kernel(child);
		kernel->changing++;
		if (!before)
			late = kernel->move(HERE, THERE, LEN);
		fork.event = UFFD_EVENT_FORK;
		fork.arg.fork.ufd = (uint32_t)fd;
		tell({fork});
		kernels()[fd].touch(before ? THERE : HERE);
		turn();
		turn();
		tell(late);
		finish();
		end();
	}
}

/* A process that is killed before its event is delivered no longer needs its memory. */
TEST_F(LazySpace, EventIsNeverDelivered)
{
	begin(both(pages(HERE, SIZE), pages(THERE, SIZE)), pages(THERE, SIZE));
	kernel->move(THERE, ELSE, LEN);
	tell(kernel->move(HERE, THERE, LEN));
	turn();
	EXPECT_TRUE(turn());
	kernel->changing -= 2;
	kernel->unmap(ELSE, LEN);
	kernel->changing--;
	finish();
}
