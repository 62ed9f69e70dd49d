/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the registration of a mapping in this process, whose layout changes just before the request. */
#include <functional>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <utility>

extern "C" {
#include "ckpt/memory/source/protect.h"
#include "userland/lib/kernel/write_tracking.h"

static std::function<void()> before_register, after_query;
static bool is_forking;

int __real_ioctl(int fd, unsigned long request, void *arg);
int __wrap_ioctl(int fd, unsigned long request, void *arg)
{
	if (request == UFFDIO_REGISTER && before_register)
		std::exchange(before_register, nullptr)();
	if (request == UFFDIO_WRITEPROTECT && std::exchange(is_forking, false))
		return errno = EAGAIN, -1;
	const int result = __real_ioctl(fd, request, arg);

	if (after_query)
		std::exchange(after_query, nullptr)();
	return result;
}
}

/* Pages 1 to 10 are the mapping, and pages 11 to 98 are free. */
class Protect : public testing::Test {
      protected:
	static constexpr size_t PAGE = 4096, PAGES = 100;
	char *base = nullptr;
	int uffd = -1;

	void SetUp() override
	{
		if (!write_tracking_works())
			GTEST_SKIP() << "this kernel cannot track writes";
		uffd = (int)syscall(SYS_userfaultfd, O_CLOEXEC | UFFD_USER_MODE_ONLY);
		ASSERT_TRUE(write_protect_enable_uffd_features(uffd, 0));
		base = (char *)mmap(nullptr, PAGES * PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
		ASSERT_EQ(munmap(at(11), 88 * PAGE), 0);
		map(1, 10);
	}
	void TearDown() override
	{
		munmap(base, PAGES * PAGE);
		close(uffd);
	}
	char *at(size_t page)
	{
		return base + page * PAGE;
	}
	void map(size_t page, size_t pages, int sharing = MAP_PRIVATE)
	{
		ASSERT_EQ(mmap(at(page), pages * PAGE, PROT_READ | PROT_WRITE,
			       sharing | MAP_ANONYMOUS | MAP_FIXED, -1, 0),
			  at(page));
		memset(at(page), 1, pages * PAGE);
	}
	bool grow(size_t page, size_t pages, size_t new_pages)
	{
		return mremap(at(page), pages * PAGE, new_pages * PAGE, 0) == at(page);
	}
	int register_mapping(size_t limit = 99)
	{
		return write_protect_register_mapping(uffd, getpid(), (uintptr_t)at(1), (uintptr_t)at(11),
						      (uintptr_t)at(limit));
	}
	bool move(size_t from, size_t to)
	{
		return mremap(at(from), PAGE, PAGE, MREMAP_MAYMOVE | MREMAP_FIXED, at(to)) == at(to);
	}
	/* Protects the mapping as the tracker does, and returns the number of written pages. */
	uint64_t collect()
	{
		const int pagemap = pagemap_open(getpid());
		const auto count = [](void *bytes, const struct page_region *region) {
			*(uint64_t *)bytes += region->end - region->start;
		};
		struct pm_scan_arg query = {};
		uint64_t bytes = 0;

		query.flags = PM_SCAN_WP_MATCHING;
		query.category_mask = PAGE_IS_WRITTEN;
		query.category_anyof_mask = query.return_mask = PAGE_EXISTS;
		EXPECT_EQ(pagemap_scan(pagemap, (uintptr_t)at(1), (uintptr_t)at(11), query, count, &bytes),
			  0);
		close(pagemap);
		return bytes / PAGE;
	}
};

TEST_F(Protect, ASlightlyGrownMappingIsRegisteredWhole)
{
	before_register = [&] { ASSERT_TRUE(grow(1, 10, 20)); };
	EXPECT_EQ(register_mapping(), 0);
	EXPECT_TRUE(grow(1, 20, 21));
}

TEST_F(Protect, AMappingThatOutgrowsTheRequestStaysWhole)
{
	before_register = [&] { ASSERT_TRUE(grow(1, 10, 80)); };
	EXPECT_EQ(register_mapping(), -EAGAIN);
	EXPECT_TRUE(grow(1, 80, 81));
}

TEST_F(Protect, ANewMappingAcrossTheEndOfTheRequestStaysWhole)
{
	before_register = [&] { map(20, 70); };
	EXPECT_EQ(register_mapping(), 0);
	EXPECT_TRUE(grow(20, 70, 71));
}

TEST_F(Protect, AMappingThatGrowsBetweenTheQueriesStaysWhole)
{
	after_query = [&] { ASSERT_TRUE(grow(1, 10, 20)); };
	EXPECT_EQ(register_mapping(), -EAGAIN);
	EXPECT_TRUE(grow(1, 20, 21));
}

TEST_F(Protect, AMappingThatGrowsOverAFormerNeighbourStaysWhole)
{
	before_register = [&] { ASSERT_TRUE(grow(1, 10, 20)); };
	EXPECT_EQ(register_mapping(11), 0);
	EXPECT_TRUE(grow(1, 20, 21));
}

class ProtectMerged : public Protect, public testing::WithParamInterface<int> {};

INSTANTIATE_TEST_SUITE_P(Sharing, ProtectMerged, testing::Values(MAP_PRIVATE, MAP_SHARED));

TEST_P(ProtectMerged, WritesAreReportedAfterAMergeHasUnregisteredTheMapping)
{
	map(1, 10, GetParam());
	ASSERT_EQ(register_mapping(), 0);
	ASSERT_EQ(collect(), 10U);
	ASSERT_TRUE(move(1, 50));
	ASSERT_EQ(write_protect_register_mapping(uffd, getpid(), (uintptr_t)at(50), (uintptr_t)at(51),
						 (uintptr_t)at(99)),
		  0);
	ASSERT_TRUE(move(50, 1));
	*at(5) = 2;
	ASSERT_EQ(register_mapping(), 0);
	collect();
	*at(5) = 3;
	EXPECT_EQ(collect(), 1U);
}

TEST_F(Protect, AMappingWhoseMarksCannotBeClearedIsNotRegistered)
{
	const int pagemap = pagemap_open(getpid());

	is_forking = true;
	EXPECT_EQ(register_mapping(), -EAGAIN);
	EXPECT_FALSE(pagemap_is_uffd_registered(pagemap, (uintptr_t)at(1)));
	EXPECT_EQ(register_mapping(), 0);
	EXPECT_TRUE(pagemap_is_uffd_registered(pagemap, (uintptr_t)at(1)));
	close(pagemap);
}

TEST_F(Protect, AMappingThatIsReplacedAfterItsRegistrationIsRetried)
{
	before_register = [&] { after_query = [&] { map(1, 10); }; };
	EXPECT_EQ(register_mapping(), -EAGAIN);
}
