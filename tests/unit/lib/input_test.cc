// SPDX-License-Identifier: GPL-2.0
/* Tests the parsers of sizes, durations, files of --env-file and the arguments of ssi-rsh. */
#include <gtest/gtest.h>
#include <jansson.h>

#include <string>
#include <vector>

extern "C" {
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/units.h"
#include "userland/run/system/env_file.h"
#include "userland/tools/exec/ssh_args.h"
}

namespace {

using namespace std::string_literals;

TEST(Units, Sizes)
{
	for (const char *text : {"64M", "64m", "64Mi", "64MiB", " 64 mib ", "65536K", "0.0625G", "67108864B"})
		EXPECT_EQ(units_bytes(text), 64 << 20) << text;
	for (const char *text : {"64MB", "64mb", "64.0 MB", ".064GB", "64000kB"})
		EXPECT_EQ(units_bytes(text), 64000000) << text;
	EXPECT_EQ(units_bytes("0"), 0);
	EXPECT_EQ(units_bytes("0.1K"), 103);
	for (const char *text :
	     {"", "64", "G", ".G", "-1G", "0,5G", "1.2.3G", "1e3K", "1Gbit", "1G 1M", "8192P"})
		EXPECT_EQ(units_bytes(text), -1) << text;
}

TEST(Units, PrintedSizesAreAccepted)
{
	char text[32];

	for (int64_t bytes : {812LL, 1500LL, 67100000LL, 8600000000LL, 2500000000000000LL}) {
		print_bytes((double)bytes, text, sizeof(text));
		EXPECT_EQ(units_bytes(text), bytes) << text;
	}
}

TEST(Units, Durations)
{
	for (const char *text :
	     {"90", "90s", "90 S", "1.5m", "1m 30s", "1min30sec", "90000 ms", "0.025 hours"})
		EXPECT_EQ(units_ms(text, 1000), 90000) << text;
	EXPECT_EQ(units_ms("1w 1d", 0), 8 * 86400000);
	EXPECT_EQ(units_ms("0.1ms", 0), 1);
	EXPECT_EQ(units_ms("90", 0), -1);
	for (const char *text : {"", "s", "-1s", "1,5s", "1:30", "1M", "1m 30", "1 30s", "1s 1m", "1s1s",
				 "1y", "999999999999999999w"})
		EXPECT_EQ(units_ms(text, 1000), -1) << text;
}

/* Returns the variables, followed by the messages. */
std::string env_file(const std::string &data)
{
	json_t *list = json_array();
	FILE *file = fmemopen(const_cast<char *>(data.data()), data.size(), "r");
	std::string result;

	testing::internal::CaptureStderr();
	if (env_file_parse("f", file, list) == 0)
		for (size_t i = 0; i < json_array_size(list); i++)
			result += json_string_value(json_array_get(list, i)) + ";"s;
	json_decref(list);
	fclose(file);
	return result + testing::internal::GetCapturedStderr();
}

TEST(EnvFile, EncodingsAndLineEnds)
{
	setenv("B", "=", 1);
	for (const std::string &data : {"A=ä\nB==\n"s, "# c\rA=ä\r\rB=="s,
					"\xef\xbb\xbf"
					"A=ä\r\n\xef\xbb\xbf B \r\n"s,
					"\xff\xfe"
					"A\0=\0\xe4\0\r\0\n\0B\0"s,
					"\xfe\xff\0A\0=\0\xe4\0\n\0B"s})
		EXPECT_EQ(env_file(data), "A=ä;B==;") << data;
	EXPECT_EQ(env_file("\xfe\xff\0A\0=\x20\xac\xd8\x3d\xde\x00"s), "A=€\U0001f600;");
}

TEST(EnvFile, NothingIsDroppedSilently)
{
	const std::string cases[][2] = {
		{"A\0=\0secret"s, "save it as UTF-8"},
		{"\xff\xfe"
		 "A\0="s,
		 "save it as UTF-8"},
		{"\xff\xfe\0\0A\0\0\0"s, "save it as UTF-8"},
		{"\xfe\xff\0A\0=\xd8\x3d"s, "save it as UTF-8"},
		{"A=1\r\nexport B=secret", "line 2 is not NAME=VALUE; remove the word export"},
		{"A = secret", "line 1 is not NAME=VALUE"},
		{"\xc2\xa0"
		 "A=secret",
		 "no-break space"},
		{"A=1\nsecret", "line 2 is skipped"},
		{"A=\"secret\"", "line 1 has quotes"},
		{"A=secret # b", "line 1 has a comment"},
		{"A=secret ", "line 1 has blanks"},
		{"A=${B}secret", "line 1 has a $"},
	};

	for (auto &c : cases) {
		std::string result = env_file(c[0]);

		EXPECT_NE(result.find(c[1]), std::string::npos) << result;
		EXPECT_EQ(result.find("secret"), std::string::npos) << result;
	}
	EXPECT_EQ(env_file("A=a#1 \"b\" $1$\nB="), "A=a#1 \"b\" $1$;B=;");
}

/* Returns the node and the command, or the error. */
std::string ssh(std::vector<std::string> words)
{
	std::vector<char *> argv = {(char *)"ssi-rsh"};
	struct ssh_args a;

	for (auto &word : words)
		argv.push_back(word.data());
	argv.push_back(nullptr);
	if (!ssh_args_parse(&a, (int)argv.size() - 1, argv.data()))
		return a.error;
	std::string result = a.node ?: "";

	for (char **word = a.words; *word; word++)
		result += " "s + *word;
	return result;
}

TEST(SshArgs, Options)
{
	EXPECT_EQ(ssh({"-vvv", "-tt", "-p22", "-i", "k", "-o", "User=\"root\"", "n2", "ls", "-l"}),
		  "n2 ls -l");
	EXPECT_EQ(ssh({"root@n2", "-l", "root", "-oRemoteCommand=none", "--", "-x"}), "n2 -x");
	EXPECT_EQ(ssh({"--", "n2", "-x"}), "n2 -x");
	EXPECT_EQ(ssh({"-o", "hostname n3", "n2", "ls"}), "n3 ls");
	for (const char *user : {"-lalice", "-oUser=alice", "-ouser \"alice\"", "alice@n2"})
		EXPECT_EQ(ssh({user, "n2", "ls"}), "commands run only as root, not as alice") << user;
	EXPECT_EQ(ssh({"-L1:a:1", "n2"}), "the option -L is unsupported");
	EXPECT_EQ(ssh({"-oProxyJump=a", "n2"}), "the option -o ProxyJump is unsupported");
	EXPECT_EQ(ssh({"n2", "-p"}), "the option -p needs a value");
}

} // namespace
