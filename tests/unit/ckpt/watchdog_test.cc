/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the timeout that ssi-fence gives a watchdog, whose driver is emulated on /dev/null. */
#include <gtest/gtest.h>
#include <linux/watchdog.h>

extern "C" {
#include "userland/run/fence/watchdog.h"

static const char *identity;
static int timeout_s;

int __wrap_ioctl(int fd, unsigned long request, void *arg)
{
	if (request == WDIOC_GETSUPPORT)
		strcpy((char *)((watchdog_info *)arg)->identity, identity);
	if (request == WDIOC_SETTIMEOUT)
		timeout_s = *(int *)arg;
	return 0;
}
}

TEST(Watchdog, ADeviceThatResetsAtTheSecondExpiryMeetsTheLimit)
{
	identity = "iTCO_wdt";
	ASSERT_EQ(watchdog_configure("/dev/null", 11), 0);
	EXPECT_EQ(timeout_s, 5);
	EXPECT_EQ(watchdog_reset_s(), 11u);
	EXPECT_EQ(watchdog_configure("/dev/null", 1), -ERANGE);
}

TEST(Watchdog, SoftdogGetsTheWholeLimit)
{
	identity = "Software Watchdog";
	ASSERT_EQ(watchdog_configure("/dev/null", 10), 0);
	EXPECT_EQ(timeout_s, 10);
}
