/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the option table and the readers of a definition. The fuzzer option_words compares the syntax with getopt. */
#include <fstream>
#include <gtest/gtest.h>
#include <sstream>
#include <string>
#include <vector>

extern "C" {
#include "userland/lib/proto/options/conversions.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/run/app/options/opts_int.h"
#include "userland/tools/netctl.h"
}

/* A definition with the options in `text`, which are separated by spaces. */
struct Definition {
	json_t *json = json_pack("{s[]}", "options");

	explicit Definition(const char *text)
	{
		std::istringstream words(text);

		for (std::string word; words >> word;)
			json_array_append_new(json_object_get(json, "options"), json_string(word.c_str()));
	}
	Definition(const Definition &) = delete;
	~Definition()
	{
		json_decref(json);
	}
};

static bool is_live(const char *from, const char *to)
{
	return fixed_options_match(Definition(from).json, Definition(to).json);
}

static bool is_same(const char *a, const char *b)
{
	return options_mean_the_same(Definition(a).json, Definition(b).json);
}

TEST(Options, Values)
{
	const Definition d("--share --pre --image --weight=1 --weight 2 --health-timeout 3s");

	EXPECT_STREQ("", option_value(d.json, "share"));
	EXPECT_STREQ("--image", option_value(d.json, "pre"));
	EXPECT_STREQ("2", option_value(d.json, "weight"));
	for (const char *absent : {"shadow", "image", "health"})
		EXPECT_EQ(nullptr, option_value(d.json, absent)) << absent;
	EXPECT_FALSE(option_remove(d.json, "image"));
	EXPECT_TRUE(option_remove(d.json, "weight"));
	EXPECT_TRUE(json_equal(d.json, Definition("--share --pre --image --health-timeout 3s").json));
}

TEST(Options, LiveChanges)
{
	EXPECT_TRUE(is_live("--share --weight 1", "--tasks-max=9 --share --no-healthcheck"));
	EXPECT_TRUE(is_live("--health --nice", ""));
	EXPECT_FALSE(is_live("--pre --weight", "--pre --move"));
	EXPECT_FALSE(is_live("--pre a --pre b", "--pre b --pre a"));
}

TEST(Options, OptionOfANewerRelease)
{
	EXPECT_STREQ("2", option_value(Definition("--later 1 --flag --weight 2").json, "weight"));
	EXPECT_TRUE(is_live("--later 1 --weight 2", "--later=1"));
	EXPECT_FALSE(is_live("--weight 2 --later 1", "--weight 2 --later 2"));
	EXPECT_FALSE(is_same("--later", ""));
}

TEST(Options, Meaning)
{
	EXPECT_TRUE(is_same("--memory-max 1G --data /a --data /b", "--data=/b --data=/a --memory-max=1024M"));
	EXPECT_TRUE(is_same("--nice 1 --nice 2 --weight 100 --health-interval 10", "--nice 2"));
	EXPECT_TRUE(is_same("--image a --weight 100", "--image a"));
	EXPECT_FALSE(is_same("--image a --health-interval 10s", "--image a"));
	EXPECT_FALSE(is_same("--image a --no-healthcheck", "--image a"));
	EXPECT_FALSE(is_same("--pre a --pre b", "--pre b --pre a"));
	EXPECT_FALSE(is_same("--no-data", ""));
}

static bool converts(const char *from, const char *to, const char *overrides = "{}")
{
	const Definition d(from);

	json_object_set_new(d.json, DEFINITION_OVERRIDES, json_loads(overrides, 0, nullptr));
	definition_convert(d.json);
	return json_equal(d.json, Definition(to).json);
}

TEST(Conversions, Abbreviations)
{
	EXPECT_EQ(WORD_UNKNOWN, option_read("--wei", "1").kind);
	EXPECT_TRUE(converts("--sha --l plain --stop-t=20 --re a",
			     "--share --local-tcp plain --stop-timeout=20 --reload a"));
	EXPECT_TRUE(converts("--pr --we --post --we --we 1", "--pre --we --post --we --weight 1"));
	EXPECT_TRUE(converts("--s --later 1 --weights 2", "--s --later 1 --weights 2"));
}

TEST(Conversions, Overrides)
{
	EXPECT_TRUE(converts("--mov auto --apart=a --nice 1", "--nice 1 --move never --nodes n1,n2",
			     R"({"move": "never", "apart": "", "nodes": "n1,n2"})"));
}

static std::string complete(std::vector<const char *> words)
{
	setenv("NETSSI_SOCKET", "/nonexistent/socket", 1);
	testing::internal::CaptureStdout();
	netctl_complete(words.size(), words.data());
	return testing::internal::GetCapturedStdout();
}

static std::string file(const std::string &path)
{
	std::ostringstream text;

	text << std::ifstream(std::string(getenv("TEST_TOP") ?: ".") + "/" + path).rdbuf();
	return text.str();
}

static int count(const std::string &text, const std::string &part)
{
	int n = 0;

	for (size_t at = 0; (at = text.find(part, at)) != std::string::npos; at++)
		n++;
	return n;
}

TEST(Options, EachIsDocumentedAndCompletes)
{
	testing::internal::CaptureStdout();
	opts_print_help();
	const std::string help = testing::internal::GetCapturedStdout(), dir = "userland/tools/completion/";

	each_run_option(option) {
		const std::string name = option->name;

		SCOPED_TRACE(name);
		EXPECT_EQ(option, option_find(option->name));
		EXPECT_EQ(!option->value, !option->parse);
		for (const char *verb : {"add", "set"})
			EXPECT_EQ(option->scope != FOR_SSI_RUN || name == "help",
				  count(complete({"service", verb, "x", "--"}), "--" + name + "\n"));
		if (option->scope == FOR_SERVICE) {
			EXPECT_TRUE(count(file("docs/man/netctl-service.8"), "Fl -" + name));
		} else if (option->help) {
			EXPECT_TRUE(count(help, "\n  --" + name + " ") + count(help, "\n  --" + name + "\n"));
			EXPECT_EQ(1, count(file("docs/man/ssi-run.1"),
					   ".It Fl -" + name + (option->value ? " " : "\n")));
			EXPECT_EQ(1, count(file(dir + "ssi-run"), "[--" + name + "]="));
			EXPECT_EQ(1, count(file(dir + "zsh/_ssi-run"), "--" + name + "["));
			EXPECT_EQ(1, count(file(dir + "fish/ssi-run.fish"), " -l " + name + " "));
		} else {
			EXPECT_EQ(FOR_SSI_RUN, option->scope) << "only an internal option has no help";
		}
	}
}

TEST(Options, ValuesComplete)
{
	EXPECT_EQ("localhost\n", complete({"service", "add", "x", "--listen", ""}));
	EXPECT_EQ("notify\nnotify-reload\n", complete({"service", "set", "x", "--type", "n"}));
	EXPECT_EQ("http:\nhttps:\n", complete({"service", "set", "x", "--health", "h"}));
	EXPECT_EQ("TERM\n", complete({"service", "add", "x", "--stop-signal", "TE"}));
	EXPECT_EQ("shadow\nshadow-max-age\n", complete({"service", "set", "x", "--unset", "shad"}));
	EXPECT_EQ("--after\n--affinity\n", complete({"service", "set", "x", "--share", "--af"}));
	EXPECT_EQ("", complete({"service", "add", "x", "--", "--sh"}));
}
