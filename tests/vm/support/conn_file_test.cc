// SPDX-License-Identifier: GPL-2.0
/* Tests the import of connection files that have another format version or are corrupted. */
#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <random>

#include "tests/vm/support/conn_module.h"

static void put_part(std::string &to, uint16_t type, uint16_t flags, const std::string &data)
{
	ssi_conn_part part = {type, flags, (uint32_t)data.size()};

	to.append((const char *)&part, sizeof(part));
	to.append(data);
	to.append((8 - data.size() % 8) % 8, 0);
}

TEST_F(Conn, FilesOfOthersAreRead)
{
	int format = 0;
	Pair p;

	ASSERT_EQ(genl_talk(genl, genl_message(genl, SSI_CORE_CMD_FORMAT, 0), count_cb, &format), 0);
	EXPECT_EQ(format, SSI_CONN_FORMAT);
	ASSERT_EQ(export_of(p.server), 1);
	p.server.end();
	p.server.hold(fresh(AF_INET));
	const std::string all = image(), head = all.substr(0, sizeof(ssi_conn_head));
	std::string rest = all.substr(head.size()), file_of_others = head;
	put_part(file_of_others, 1000, SSI_CONN_NEEDED, "of tomorrow");
	set_image(file_of_others + rest);
	EXPECT_EQ(import_to(p.server), -EPROTONOSUPPORT);
	EXPECT_NE(why(genl).find("format is not supported"), std::string::npos) << genl_why(genl);
	set_image(all.substr(0, 4) + std::string("\2\0\0\0", 4) + rest);
	EXPECT_EQ(import_to(p.server), -EPROTONOSUPPORT);
	for (size_t cut : {all.size() / 2, head.size() + 4, head.size(), (size_t)3}) {
		set_image(all.substr(0, cut));
		EXPECT_EQ(import_to(p.server), -EINVAL) << cut;
	}
	file_of_others = head;
	put_part(file_of_others, 1000, 0, "of tomorrow");
	/* Build a connection record with an additional unknown part and an extended options part. */
	ssi_conn_part part;
	memcpy(&part, rest.data(), sizeof(part));
	std::string inside = rest.substr(sizeof(part), part.len), longer;
	for (size_t at = 0; at < inside.size();) {
		ssi_conn_part one;

		memcpy(&one, inside.data() + at, sizeof(one));
		std::string data = inside.substr(at + sizeof(one), one.len);
		if (one.type == SSI_CONN_OPTIONS)
			data += "and sixteen more";
		put_part(longer, one.type, one.flags, data);
		at += sizeof(one) + (one.len + 7) / 8 * 8;
	}
	put_part(longer, 999, 0, "more");
	put_part(file_of_others, SSI_CONN_CONNECTION, 0, longer);
	set_image(file_of_others + rest.substr(sizeof(part) + part.len));
	ASSERT_EQ(import_to(p.server), 1) << genl_why(genl);
	ASSERT_EQ(run(p.server), 1);
	exchange(p, 1000);
}

/* Importing a corrupted file must either fail or produce a connection that can be resumed and closed. */
TEST_F(Conn, DamagedFiles)
{
	unsigned int seed = getenv("CONN_SEED") ? (unsigned int)atoi(getenv("CONN_SEED"))
						: (unsigned int)getpid();
	int rounds = getenv("CONN_ROUNDS") ? atoi(getenv("CONN_ROUNDS")) : 200, made = 0;
	std::mt19937 random(seed);
	Pair p;

	printf("CONN_SEED=%u\n", seed);
	ASSERT_EQ(write_all(p.client, bytes(3000, 8)), 3000u);
	deaf(p.client, true);
	ASSERT_EQ(write_all(p.server.fd(), bytes(100000, 9)), 100000u);
	if (seed % 2)
		shutdown(p.server.fd(), SHUT_WR);
	ASSERT_EQ(export_of(p.server), 1);
	p.server.end();
	const std::string all = image();
	for (int i = 0; i < rounds; i++) {
		std::string bad = all;
		size_t early = std::min<size_t>(bad.size(), 600);
		int n = 1 + random() % 4;

		while (n--) {
			size_t at = random() % (random() % 4 ? early : bad.size());

			if (random() % 2)
				bad[at] ^= (char)(1 << random() % 8);
			else
				bad[at] = "\0\xff\x7f\x01"[random() % 4];
		}
		if (random() % 16 == 0)
			bad.resize(random() % bad.size());
		set_image(bad);
		p.server.hold(std::vector<int>{fresh(AF_INET)}, true);
		int ret = import_to(p.server);
		ASSERT_TRUE(ret < 0 || ret <= 1) << ret;
		if (ret == 1) {
			made++;
			EXPECT_EQ(random() % 2 ? run(p.server) : 1, 1);
		}
		p.server.end();
	}
	printf("%d of %d files were imported\n", made, rounds);
}
