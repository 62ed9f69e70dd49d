// SPDX-License-Identifier: GPL-2.0
/* The /proc parsers, on lines with unusual names and on the test process itself. */
#include <gtest/gtest.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"

TEST(Procfs, MountPathsAreUnescaped)
{
	char line[] = "36 35 98:3 /a\\134b /mnt/my\\040disk\\0401 rw,nosymfollow shared:1 master:2 - overlay "
		      "none rw";
	struct procfs_mount mount;

	ASSERT_TRUE(procfs_parse_mount(line, &mount));
	EXPECT_EQ(mount.id, 36);
	EXPECT_EQ(mount.device, 98u << 20 | 3);
	EXPECT_STREQ(mount.root, "/a\\b");
	EXPECT_STREQ(mount.path, "/mnt/my disk 1");
	EXPECT_STREQ(mount.options, "rw,nosymfollow");
	EXPECT_STREQ(mount.type, "overlay");
}

TEST(Procfs, MappingPathKeepsSpacesAndMayBeEmpty)
{
	char file[] = "7f00-7f10 rw-s 00000000 08:01 1234      /srv/a b (deleted)";
	char anonymous[] = "1000-2000 r-xp 00000000 00:00 0 ";
	char detail[] = "AnonHugePages:      2048 kB";
	struct procfs_map map;

	ASSERT_TRUE(procfs_parse_map(file, &map));
	EXPECT_EQ(map.end - map.start, 0x10u);
	EXPECT_EQ(map.inode, 1234u);
	EXPECT_TRUE(procfs_map_writes_file(&map));
	EXPECT_STREQ(map.path, "/srv/a b (deleted)");
	ASSERT_TRUE(procfs_parse_map(anonymous, &map));
	EXPECT_STREQ(map.path, "");
	EXPECT_FALSE(procfs_parse_map(detail, &map));
}

TEST(Procfs, MapNeedsAllFields)
{
	const std::string whole = "ffffffffff600000-ffffffffff601000 r-xs 0001a000 103:0f 9";
	struct procfs_map map;
	std::string line;

	for (size_t n = 0; n < whole.size(); n++)
		EXPECT_FALSE(procfs_parse_map((line = whole.substr(0, n)).data(), &map)) << line;
	ASSERT_TRUE(procfs_parse_map((line = whole).data(), &map));
	EXPECT_EQ(map.start, 0xffffffffff600000u);
	EXPECT_STREQ(map.perms, "r-xs");
	EXPECT_EQ(map.offset, 0x1a000u);
	EXPECT_EQ(map.device, 0x103u << 20 | 0xf);
	EXPECT_EQ(map.inode, 9u);
}

TEST(Procfs, CommandNameCannotForgeStatFields)
{
	ASSERT_EQ(prctl(PR_SET_NAME, "a) Z 1\n(b"), 0);
	struct procfs_stat stat = procfs_stat(0);

	EXPECT_STREQ(stat.comm, "a) Z 1\n(b");
	EXPECT_EQ(stat.state, 'R');
	EXPECT_EQ(stat.parent, getppid());
	EXPECT_NE(stat.start_data, 0u);
}

TEST(Procfs, StatusColumnsAndMissingProcesses)
{
	EXPECT_EQ(procfs_status(0, "Uid", 1, -1), (int64_t)geteuid());
	EXPECT_EQ(procfs_status(0, "NSpid", PROCFS_LAST_COLUMN, -1), getpid());
	EXPECT_EQ(procfs_status(0, "Uid", 4, -7), -7);
	EXPECT_EQ(procfs_status(0, "Ui", 0, -7), -7);
	EXPECT_EQ(procfs_status(INT32_MAX, "Uid", 0, -7), -7);
	EXPECT_EQ(procfs_stat(INT32_MAX).state, 'X');
}
