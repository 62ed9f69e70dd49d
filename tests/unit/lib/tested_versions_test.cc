// SPDX-License-Identifier: GPL-2.0
/* Tests which kernels and DRBD drivers count as tested. */
#include <gtest/gtest.h>

#include <string>

extern "C" {
#include "userland/lib/kernel/storage/drbd_driver.h"
#include "userland/lib/kernel/tested_kernel.h"
}

TEST(TestedKernel, TheSeriesDecides)
{
	const std::string tested = KERNEL_NEWEST_TESTED;

	for (const char *rest : {"", ".0", ".200+deb13-amd64", "-rc1", ".8-1\n"})
		EXPECT_FALSE(kernel_release_is_untested((tested + rest).c_str())) << rest;
	for (const char *older : {"6.1.0-40-amd64", "6.12.123+deb13-amd64", "6.19.3"})
		EXPECT_FALSE(kernel_release_is_untested(older)) << older;
	EXPECT_TRUE(kernel_release_is_untested((tested + "0.1").c_str()));
	for (const char *newer : {"10.0.0", "99.0-rc1", "", "unknown"})
		EXPECT_TRUE(kernel_release_is_untested(newer)) << newer;
}

TEST(DrbdDriver, OnlyTheKernelsOwnIsTested)
{
	EXPECT_EQ(drbd_driver_parse("").kind, DRBD_DRIVER_NONE);
	EXPECT_EQ(drbd_driver_parse("version: 8.4.11 (api:1/proto:86-101)\nsrcversion: 0A1B\n").kind,
		  DRBD_DRIVER_TESTED);
	for (const char *line :
	     {"version: 8.4.11 (api:1/proto:118-124) (compat 8.4) core: 9.3.3\n",
	      "version: 8.4.11 (api:1/proto:86-101) (compat 8.4)\n",
	      "version: 8.4.11 (core: 9.3.0) (api:1/proto:86-101)\n",
	      "version: 8.4.11 (api:1/proto:86-124)\n", "version: 8.4.11-1 (api:1/proto:86-101)\n",
	      "version: 9.4.0 (api:1/proto:118-124)\n", "DRBD 10\n", "\n"})
		EXPECT_EQ(drbd_driver_parse(line).kind, DRBD_DRIVER_UNTESTED) << line;
	for (const char *line :
	     {"version: 9.2.13 (api:2/proto:118-123)\n",
	      "version: 9.3.1 (api:2/proto:118-124) (compat 8.4)\n", "version: 8.3.11 (api:88/proto:86-96)\n",
	      "version: 8.4.11 (api:10/proto:86-101)\n"})
		EXPECT_EQ(drbd_driver_parse(line).kind, DRBD_DRIVER_INCOMPATIBLE) << line;
}

TEST(DrbdDriver, TheLineIsPrintable)
{
	EXPECT_STREQ(drbd_driver_parse("a\033[m\xff\nb").line, "a?[m?");
	EXPECT_EQ(strlen(drbd_driver_parse(std::string(500, 'x').c_str()).line), DRBD_DRIVER_LINE_SIZE - 1u);
}
