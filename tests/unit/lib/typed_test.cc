// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the parsing of hand-edited files (netd.conf, tokens and keys) that contain characters added by
 * editors and clipboards.
 */
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstring>
#include <fstream>
#include <string>

extern "C" {
#include "userland/lib/util/text/trim.h"
#include "userland/netd/conf.h"
}

namespace {

using namespace std::string_literals;

struct Conf {
	struct netd_conf c;
	int r;
	std::string said;

	explicit Conf(const std::string &text)
	{
		std::string path = "/tmp/typed_test." + std::to_string(getpid());

		std::ofstream(path, std::ios::binary) << text;
		testing::internal::CaptureStderr();
		r = netd_conf_read_file(&c, path.c_str());
		said = testing::internal::GetCapturedStderr();
		unlink(path.c_str());
	}
};

TEST(Conf, EditorArtifactsAreIgnored)
{
	for (const std::string &text : {
		     "name = rack3\nport = 7000\ntransport = tcp\n"s,
		     "\xef\xbb\xbfname = rack3\r\nport = 7000\r\ntransport = tcp\r\n"s,
		     "# mine\rname = rack3\rport = 7000\rtransport = tcp\r"s,
		     "NAME=\"rack3\"\nPort = '7000' # the port\n\tTransport = TCP"s,
		     "\xef\xbb\xbf# “mine”\n\n  name = \"rack3\"  \nport=7000#here\ntransport = \"Tcp\"\n"s,
	     }) {
		Conf f(text);

		EXPECT_EQ(f.r, 0) << text << f.said;
		EXPECT_STREQ(f.c.name, "rack3") << text;
		EXPECT_EQ(f.c.port, 7000) << text;
		EXPECT_STREQ(f.c.transport, "tcp") << text;
	}
	EXPECT_STREQ(Conf("\xff\xfen\0a\0m\0e\0=\0x\0\r\0\n\0"s).c.name, "x");
	EXPECT_STREQ(Conf("criu = \"/opt/My #1/criu\"\n").c.criu, "/opt/My #1/criu");
}

TEST(Conf, SyntaxErrorsAreExplained)
{
	const struct {
		std::string text, said;
	} cases[] = {
		{"n\0a\0m\0e\0=\0x\0\n\0"s, "save it as UTF-8"},
		{"port = 7000\nname = “rack3”\n", ":2: typographic quotes"},
		{"name =\xc2\xa0rack3\n", "U+00A0"},
		{"name = \"rack3\n", "the closing quote is missing"},
		{"name = \"rack3\" 4\n", "after the closing quote"},
		{"nmae = rack3\n", "unknown key; see netd.conf(5), valid keys are: name address"},
		{"name: rack3\n", "key = value"},
	};

	for (auto &c : cases) {
		Conf f(c.text);

		EXPECT_LT(f.r, 0) << c.text;
		EXPECT_NE(f.said.find(c.said), std::string::npos) << c.text << f.said;
	}
}

TEST(Typed, PastedSecretIsCleanedUp)
{
	for (const char *text :
	     {"t1-5f-ab:00ff@[fd00::1]:7946", "t1-5f-ab:00ff@[fd00::1]:7946\r\n",
	      "\n  \"t1-5f-ab:00\nff@[fd00::1]:7946\"\n", "# of n1\nt1-5f-ab:00ff@[fd00::1]:7946 # n1"}) {
		std::string copy = text;

		typed_secret(copy.data());
		EXPECT_STREQ(copy.c_str(), "t1-5f-ab:00ff@[fd00::1]:7946");
	}
}

} // namespace
