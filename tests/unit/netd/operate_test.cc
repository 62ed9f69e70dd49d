// SPDX-License-Identifier: GPL-2.0
/*
 * Tests operator features that need no cluster: command-line splitting, the rates in `netctl top`, and the
 * syntax of health checks.
 */
#include <gtest/gtest.h>
#include <optional>
#include <random>

#include <string>
#include <vector>

extern "C" {
#include "userland/lib/util/text/escape.h"
#include "userland/run/app/options/health_spec.h"
#include "userland/tools/top/top_view.h"
#include "userland/lib/util/text/quote.h"
#include "userland/tools/cli/words.h"
}

namespace {

using Words = std::vector<std::string>;

/* Splits a line into words. On a syntax error, returns one word: '?' followed by the reason. */
Words split(std::string line)
{
	const char *words[WORDS_MAX], *why = "";
	int n = words_split(line.data(), words, &why);

	return n < 0 ? Words{std::string("?") + why} : Words(words, words + n);
}

TEST(Words, SplitLikeAShell)
{
	EXPECT_EQ(split("  vip add\t10.0.0.1/24 # mine\r"), (Words{"vip", "add", "10.0.0.1/24"}));
	EXPECT_EQ(split("a 'b c' \"d 'e'\" f\\ g h''i ''"), (Words{"a", "b c", "d 'e'", "f g", "hi", ""}));
	EXPECT_EQ(split("# nothing"), Words{});
	EXPECT_EQ(split("a 'b"), Words{"?a closing quote is missing"});
	for (const char *line : {"a $(id)", "a `id`", "a; b", "a | b", "a > b", "a & b"})
		EXPECT_EQ(split(line)[0][0], '?') << line;
	EXPECT_EQ(split("a '$(id);'"), (Words{"a", "$(id);"}));
}

TEST(Words, LinesContinueInQuotesAndAfterABackslash)
{
	std::string text = "a # it's\nb 'c\nd' \\\n e\\\nf\ng";
	char *rest = text.data();

	EXPECT_EQ(split(words_next_line(&rest)), Words{"a"});
	EXPECT_EQ(split(words_next_line(&rest)), (Words{"b", "c\nd", "ef"}));
	EXPECT_EQ(split(words_next_line(&rest)), Words{"g"});
	EXPECT_EQ(words_next_line(&rest), nullptr);
}

/* Returns the words of all commands, or nothing if a line is refused. */
std::optional<Words> read_file(std::string text)
{
	char *rest = text.data(), *line;
	Words all;

	words_unify_endings(rest);
	while ((line = words_next_line(&rest))) {
		const char *words[WORDS_MAX], *why;
		const int n = words_split(line, words, &why);

		if (n < 0)
			return std::nullopt;
		all.insert(all.end(), words, words + n);
	}
	return all;
}

std::string with_ending(const std::string &text, const char *ending)
{
	std::string result;

	for (char c : text)
		result += c == '\n' ? ending : std::string(1, c);
	return result;
}

Words ask_shell(const std::string &arguments)
{
	setenv("ARGUMENTS", arguments.c_str(), 1);
	FILE *out = popen("eval \"set -- $ARGUMENTS\"; for word; do printf '%s\\0' \"$word\"; done", "r");
	Words words{""};

	for (int c; (c = getc(out)) != EOF;)
		if (c)
			words.back() += (char)c;
		else
			words.emplace_back();
	pclose(out);
	words.pop_back();
	return words;
}

TEST(Words, AnAcceptedLineIsReadAsByAShell)
{
	const char *pieces[] = {"a",	"d", " ", " ", "'",    "\"",   "\"", "\\",
				"\\\\", "$", "#", "~", "\\\n", "'\n'", "`"};
	std::mt19937 random(1);

	for (int accepted = 0; accepted < 300;) {
		std::string text;

		for (int i = 0; i < 8; i++)
			text += pieces[random() % std::size(pieces)];
		text += random() % 2 ? " z\n" : "\n";
		std::string copy = text;
		char *rest = copy.data();
		const std::optional<Words> words = read_file(text);

		words_next_line(&rest);
		if (!words || !rest || *rest)
			continue;
		accepted++;
		EXPECT_EQ(*words, ask_shell(text)) << text;
		for (const char *ending : {"\r\n", "\r"})
			EXPECT_EQ(read_file(with_ending(text, ending)), words) << text;
	}
}

TEST(Words, ExpansionsAndPastedCharactersAreRefused)
{
	for (const char *text : {"\"kill $MAINPID\"", "\"${A:-b}\"", "\"$(id) $$\"", "\"`id`\"", "~",
				 "~root/x", "\\ ", "A=“b”", "b\u00a0c"})
		EXPECT_FALSE(read_file(std::string("a ") + text)) << text;
	EXPECT_EQ(read_file("'“a”' ä€"), (Words{"“a”", "ä€"}));
	EXPECT_EQ(read_file("'$A' \"\\$A\" \"a$\" '~' a~ *"), (Words{"$A", "$A", "a$", "~", "a~", "*"}));
}

TEST(Words, ALastBackslashIsNoArgument)
{
	for (const char *text : {"a \\", "a\\", "a \\\n", "a \\\n\n", "a\\\n \n", "a \\\n# b\n"})
		for (const char *ending : {"\n", "\r\n", "\r"})
			EXPECT_EQ(read_file(with_ending(text, ending)), Words{"a"}) << text;
	EXPECT_EQ(read_file("a \\\\"), (Words{"a", "\\"}));
}

TEST(Words, AStrayCarriageReturnIsABlank)
{
	std::string text = "a\r b '\r c' # d\r e\nf\r\n";

	words_unify_endings(text.data());
	EXPECT_STREQ(text.c_str(), "a  b '\r c' # d  e\nf\n");
}

TEST(Words, AnExportedValueKeepsItsCarriageReturns)
{
	EXPECT_EQ(read_file("a 'b\r\nc\rd'\ne\n"), (Words{"a", "b\r\nc\rd", "e"}));
}

TEST(Words, QuotingRoundTrip)
{
	for (const char *word :
	     {"n1", "", "a b", "it's", "$(id)", "a\"b\\c", "#x", "*", "\033[31m", "~root"}) {
		char *quoted = words_quote(word);

		EXPECT_EQ(split(quoted), Words{word}) << quoted;
		free(quoted);
	}
}

json_t *parse(const char *text)
{
	json_error_t error;
	json_t *value = json_loads(text, 0, &error);

	EXPECT_NE(value, nullptr) << error.text << text;
	return value;
}

double number(json_t *view, const char *list, size_t i, const char *field)
{
	return json_number_value(json_object_get(json_array_get(json_object_get(view, list), i), field));
}

TEST(TopView, ComputesRatesPerSecond)
{
	struct top_sample before = {1000}, now = {3000};

	before.ps = parse(R"([{"app":"a","node":"n1","pid":7,"cpu_ms":100,"memory":5}])");
	before.ports =
		parse(R"([{"node":"n1","vip":"v","port":80,"proto":"tcp","packets_in":10,"bytes_in":100}])");
	now.status = parse(R"([{"condition":"healthy","problems":[]}])");
	now.nodes = parse(
		R"([{"node":"n1","state":"up","leader":true},{"node":"n2","state":"up","drained":true}])");
	now.apps = parse(
		R"([{"app":"idle","node":"n1","state":"running"},{"app":"a","node":"n1","state":"running"}])");
	/*
	 * PID 7 uses 300 ms of CPU time in 2 s. The CPU time of a new process counts only from the next
	 * sample.
	 */
	now.ps = parse(R"([{"app":"a","node":"n1","pid":7,"cpu_ms":400,"memory":5},
			   {"app":"a","node":"n1","pid":8,"cpu_ms":9000,"memory":6}])");
	now.ports = parse(
		R"([{"node":"n1","vip":"v","port":80,"proto":"tcp","app":"a","packets_in":30,"bytes_in":2100},
			      {"node":"n1","vip":"v","port":81,"proto":"tcp","app":"a","packets_in":999,"bytes_in":999}])");
	json_t *view = top_view(&before, &now);

	EXPECT_DOUBLE_EQ(number(view, "apps", 0, "cpu"), 15);
	EXPECT_DOUBLE_EQ(number(view, "apps", 0, "memory"), 11);
	EXPECT_DOUBLE_EQ(number(view, "apps", 0, "processes"), 2);
	EXPECT_DOUBLE_EQ(number(view, "ports", 0, "bytes_in_s"), 1000);
	EXPECT_DOUBLE_EQ(number(view, "ports", 0, "packets_in_s"), 10);
	EXPECT_DOUBLE_EQ(number(view, "ports", 1, "bytes_in_s"), 0);
	EXPECT_DOUBLE_EQ(number(view, "nodes", 0, "bytes_in_s"), 1000);
	EXPECT_DOUBLE_EQ(number(view, "nodes", 0, "apps"), 2);
	json_decref(view);
	top_sample_free(&before);
	top_sample_free(&now);
}

TEST(TopView, ListsPortsWithoutCounters)
{
	struct top_sample before = {1000}, now = {2000};

	now.ports = parse(R"([{"node":"n1","vip":"v","port":80,"proto":"tcp","app":"a"}])");
	now.port_states = parse(R"([{"node":"n1","vip":"v","port":80,"proto":"tcp","app":"a","state":"owned"},
				    {"node":"n3","vip":"v","port":81,"proto":"tcp","app":"b","state":"suspended"},
				    {"node":"n1","vip":null,"port":0,"proto":"any","state":"leased"}])");
	json_t *view = top_view(&before, &now), *ports = json_object_get(view, "ports");

	ASSERT_EQ(json_array_size(ports), 2u);
	EXPECT_STREQ(json_string_value(json_object_get(json_array_get(ports, 0), "state")), "owned");
	EXPECT_STREQ(json_string_value(json_object_get(json_array_get(ports, 1), "state")), "suspended");
	json_decref(view);
	top_sample_free(&before);
	top_sample_free(&now);
}

TEST(TopView, OmitsIdlePortsOfMigratedApplications)
{
	struct top_sample before = {1000}, now = {2000};

	before.ports = parse(R"([{"node":"n3","port":80,"app":"a","packets_in":1}])");
	now.apps = parse(R"([{"app":"a","node":"n2"}])");
	now.ports = parse(R"([{"node":"n1","port":80,"app":"a"},{"node":"n2","port":80,"app":"a"},
			      {"node":"n3","port":80,"app":"a","packets_in":2}])");
	json_t *view = top_view(&before, &now);

	EXPECT_EQ(json_array_size(json_object_get(view, "ports")), 2u);
	json_decref(view);
	top_sample_free(&before);
	top_sample_free(&now);
}

TEST(Print, EscapesTerminalControlCharacters)
{
	char *text =
		escape_text("a\033[31mb\x7f\xc2\x9b\x9b\xc3\xa4\n\t\xe2\x80\xae\xe2\x80\xac\xc0\x9b", "\t");

	EXPECT_STREQ(text, "a\\x1b[31mb\\u007f\\u009b\\x9b\xc3\xa4\\n\t\\u202e\\u202c\\xc0\\x9b");
	free(text);
}

TEST(Health, CheckSyntax)
{
	const char *path = "", *why = "";
	int port = 0;

	EXPECT_EQ(health_kind("redis-cli ping", &port, &path, &why), HEALTH_COMMAND);
	EXPECT_EQ(health_kind("tcp:6379", &port, &path, &why), HEALTH_TCP);
	EXPECT_EQ(port, 6379);
	EXPECT_EQ(health_kind("http:80/up?x=1", &port, &path, &why), HEALTH_HTTP);
	EXPECT_STREQ(path, "/up?x=1");
	EXPECT_EQ(health_kind("http:80", &port, &path, &why), HEALTH_HTTP);
	EXPECT_STREQ(path, "/");
	for (const char *what :
	     {"", "tcp:", "tcp:0", "tcp:65536", "tcp:80/x", "http:x/", "http:80x", "http:80/a\r\nb"})
		EXPECT_EQ(health_kind(what, &port, &path, &why), HEALTH_NONE) << what;
}

} // namespace
