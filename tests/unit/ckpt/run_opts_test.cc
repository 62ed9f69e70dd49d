/* SPDX-License-Identifier: GPL-2.0 */
/* Tests ssi-run's option parsing and the JSON description of an application that nodes exchange. */
#include <cerrno>
#include <cstdlib>
#include <gtest/gtest.h>
#include <filesystem>
#include <string>
#include <sys/stat.h>
#include <vector>

extern "C" {
#include "userland/lib/util/log.h"
#include "userland/run/app/options/option_store.h"
}

static std::vector<std::string> kept;
static json_t *rules, *settings; /* of the last parse() */

static enum opts_result parse(struct run_opts *o, std::vector<std::string> args)
{
	static std::vector<char *> argv;

	kept = args;
	kept.insert(kept.begin(), "ssi-run");
	argv.clear();
	for (auto &a : kept)
		argv.push_back(a.data());
	argv.push_back(nullptr);
	*o = {};
	enum opts_result result = opts_parse(o, (int)kept.size(), argv.data());

	json_decref(rules);
	rules = o->rules;
	json_decref(settings);
	settings = o->settings;
	return result;
}

static void release(struct run_opts *o)
{
	for (int i = 0; i < o->n_data; i++)
		free(o->data[i]);
	free(o->data);
	free(o->groups);
	free(o->home);
	free(o->shell);
	*o = {};
}

TEST(RunOpts, NameIsTheLastPartOfTheCommand)
{
	struct run_opts o;

	ASSERT_EQ(OPTS_RUN, parse(&o, {"/bin/sh", "-c", "exit"}));
	EXPECT_STREQ("sh", o.name);
	EXPECT_STREQ("-c", o.cmd[1]);
	EXPECT_FALSE(o.detach || o.ipc_host || o.calls_all);
	ASSERT_EQ(OPTS_RUN, parse(&o, {"--name", "web.1", "--ipc", "host", "--detach", "--", "sh"}));
	EXPECT_STREQ("web.1", o.name);
	EXPECT_TRUE(o.detach && o.ipc_host);
}

TEST(RunOpts, OptionsAfterCommandArePassedThrough)
{
	struct run_opts o;

	ASSERT_EQ(OPTS_RUN, parse(&o, {"sh", "--name", "x"}));
	EXPECT_STREQ("sh", o.name);
	EXPECT_STREQ("--name", o.cmd[1]);
}

TEST(RunOpts, Refusals)
{
	struct run_opts o;

	EXPECT_EQ(OPTS_ERROR, parse(&o, {}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {""}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--nmae", "x", "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--name"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--name", "", "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--name", "a/b", "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--name", ".hidden", "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--name", "-x", "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--name", std::string(64, 'a'), "sh"}));
	EXPECT_EQ(OPTS_RUN, parse(&o, {"--name", std::string(63, 'a'), "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--ipc", "some", "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--calls", "some", "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--local-tcp", "some", "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--user", "no-such-user", "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--data", "/no/such/../dir", "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--data", "/etc/passwd", "sh"}));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--standby", "sh"}));
	release(&o);
	EXPECT_EQ(OPTS_NOT_FOUND, parse(&o, {"no-such-command"}));
	EXPECT_EQ(OPTS_NOT_FOUND, parse(&o, {"/no/such/command"}));
	EXPECT_EQ(OPTS_NOT_RUNNABLE, parse(&o, {"/etc/passwd"}));
	EXPECT_EQ(OPTS_NOT_RUNNABLE, parse(&o, {"/etc"}));
	EXPECT_EQ(OPTS_DONE, parse(&o, {"--help"}));
	EXPECT_EQ(OPTS_DONE, parse(&o, {"--version"}));
}

TEST(RunOpts, Jobs)
{
	struct run_opts o, other;

	ASSERT_EQ(OPTS_RUN, parse(&other, {"--job", "./no such command"}));
	EXPECT_EQ(0, strncmp(other.name, "job-", 4));
	EXPECT_EQ(1, json_integer_value(json_object_get(rules, "cpus")));
	ASSERT_EQ(OPTS_RUN,
		  parse(&o, {"--job", "--memory=3.0GiB", "--nodes", "a,b", "--", "./no such command"}));
	EXPECT_STRNE(other.name, o.name);
	EXPECT_EQ(3LL << 30, json_integer_value(json_object_get(rules, "memory")));
	EXPECT_STREQ("a,b", json_string_value(json_object_get(rules, "nodes")));
	EXPECT_EQ(4, o.n_options);
	for (const char *bad :
	     {"--memory=1", "--memory=G", "--memory=-1G", "--memory=1Gx", "--memory=9999999999T", "--cpus=0",
	      "--cpus=1.5", "--node=", "--move=often", "--health=true"})
		EXPECT_EQ(OPTS_ERROR, parse(&o, {"--job", bad, "sh"})) << bad;
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--job", "--na=abbreviated", "sh"}));
}

TEST(RunOpts, DataAndUser)
{
	char name[] = "/tmp/opts-XXXXXX";
	const std::string top = mkdtemp(name), a = top + "/a", in = a + "/in", ab = top + "/ab";
	struct run_opts o;

	for (const std::string &dir : {a, in, ab})
		mkdir(dir.c_str(), 0755);
	ASSERT_EQ(OPTS_RUN, parse(&o, {"--data", a + "/../a", "--data", ab, "--user", "root", "sh"}));
	EXPECT_EQ(2, o.n_data);
	EXPECT_EQ(a, o.data[0]);
	EXPECT_EQ(nullptr, o.data[2]);
	EXPECT_STREQ("/root", o.home);
	EXPECT_EQ('0', o.groups[0]);
	release(&o);
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--data", a, "--data", in, "sh"}));
	release(&o);
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--data", in, "--data", a + "/", "sh"}));
	release(&o);
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--data", a, "--data", a, "sh"}));
	release(&o);
	for (const char *dir : {"/", "/usr", "/bin", "/etc", "/var/lib", "/tmp/", "/home/.."})
		EXPECT_EQ(OPTS_ERROR, parse(&o, {"--data", dir, "sh"})) << dir;
	std::filesystem::remove_all(top);
	ASSERT_EQ(OPTS_RUN, parse(&o, {"--calls", "all", "sh"}));
	EXPECT_TRUE(o.calls_all);
	EXPECT_EQ(LOCAL_TCP_DEFAULT, o.local_tcp);
	ASSERT_EQ(OPTS_RUN, parse(&o, {"--local-tcp", "auto", "sh"}));
	EXPECT_EQ(LOCAL_TCP_AUTO, o.local_tcp);
	ASSERT_EQ(OPTS_RUN, parse(&o, {"--local-tcp", "spin", "sh"}));
	EXPECT_EQ(LOCAL_TCP_SPIN, o.local_tcp);
	ASSERT_EQ(OPTS_RUN, parse(&o, {"--local-tcp", "plain", "sh"}));
	EXPECT_EQ(LOCAL_TCP_PLAIN, o.local_tcp);
}

TEST(RunOpts, HealthTimes)
{
	struct run_opts o;

	ASSERT_EQ(OPTS_RUN, parse(&o, {"--health-interval", "10", "--health-timeout", "500ms", "sh"}));
	EXPECT_EQ(10000, o.health.interval_ms);
	EXPECT_EQ(500, o.health.timeout_ms);
	EXPECT_EQ(OPTS_RUN, parse(&o, {"--health-interval", "24h", "sh"}));
	for (const char *time : {"", "0", "99ms", "25h", "-1", "1x", "99999999999999"})
		EXPECT_EQ(OPTS_ERROR, parse(&o, {"--health-interval", time, "sh"})) << time;
}

static std::vector<std::string> restart_words(const struct run_opts *o)
{
	json_auto_t *words = options_to_restart_words(o);
	std::vector<std::string> out = {"--again"};

	for (size_t i = 0; i < json_array_size(words); i++)
		out.push_back(json_string_value(json_array_get(words, i)));
	out.push_back("sh");
	return out;
}

TEST(RunOpts, RestartKeepsTheOptions)
{
	struct run_opts o;

	ASSERT_EQ(OPTS_RUN,
		  parse(&o, {"--detach", "--share", "--weight=0", "--affinity=client", "--ipc=host",
			     "--source=node", "--calls=all", "--home=n2", "--hostname=db", "--local-tcp=spin",
			     "--health=tcp:80", "--health-interval=2m", "--health-failures=7", "--nodes=a,b",
			     "--move=manual", "--nice=3", "--node=n3", "sh"}));
	json_auto_t *before = opts_to_json(&o);

	json_object_set_new(before, "cwd", json_string("")); /* the start record has it */
	ASSERT_EQ(OPTS_RUN, parse(&o, restart_words(&o)));
	json_auto_t *after = opts_to_json(&o);

	EXPECT_TRUE(json_equal(before, after));
	EXPECT_EQ(6u, json_array_size(json_object_get(after, "flags")));
	EXPECT_TRUE(o.share);
	EXPECT_EQ(0, o.weight);
	EXPECT_STREQ("n2", o.localhost);
	EXPECT_STREQ("db", o.hostname);
	EXPECT_STREQ("", o.node);
	EXPECT_STREQ("tcp:80", o.health.what);
	EXPECT_EQ(120000, o.health.interval_ms);
	EXPECT_EQ(7, o.health.failures);
	ASSERT_EQ(OPTS_RUN, parse(&o, {"sh"}));
	ASSERT_EQ(OPTS_RUN, parse(&o, restart_words(&o)));
	EXPECT_FALSE(o.share || o.detach || o.ipc_host || o.health.what);
	EXPECT_EQ(LOCAL_TCP_DEFAULT, o.local_tcp);
}

TEST(RunOpts, TheLastSourceWinsAndSurvivesARestart)
{
	struct run_opts o;

	ASSERT_EQ(OPTS_RUN, parse(&o, {"--source=node", "--source=fd77::101", "sh"}));
	ASSERT_EQ(OPTS_RUN, parse(&o, restart_words(&o)));
	EXPECT_FALSE(o.source_node);
	EXPECT_STREQ("fd77::101", json_string_value(json_object_get(o.settings, "source")));
	ASSERT_EQ(OPTS_RUN, parse(&o, {"--source=10.0.0.1", "--source=vip", "sh"}));
	EXPECT_EQ(nullptr, json_object_get(o.settings, "source"));
	EXPECT_EQ(OPTS_ERROR, parse(&o, {"--source=10.0.0.1/24", "sh"}));
}

TEST(RunOpts, PathSearch)
{
	setenv("PATH", "/no/such:/etc:/usr/bin:/bin", 1);
	EXPECT_EQ(0, opts_find_command("sh"));
	EXPECT_EQ(127, opts_find_command("a-command-that-is-not-there"));
	setenv("PATH", "/etc", 1);
	EXPECT_EQ(126, opts_find_command("passwd"));
	EXPECT_EQ(127, opts_find_command("sh"));
	setenv("PATH", "/usr/bin:/bin", 1);
}

TEST(RunOpts, Description)
{
	json_t *d = json_pack("{ss s[ss] ss s[s] s[sss] si si}", "name", "redis", "cmd", "redis-server", "x",
			      "cwd", "/srv", "data", "/var/lib/redis", "flags", "detached", "ipc-host",
			      "later", "uid", 7, "gid", 8);
	struct run_opts o = {};

	ASSERT_EQ(0, opts_from_json(&o, d));
	EXPECT_STREQ("redis", o.name);
	EXPECT_STREQ("x", o.cmd[1]);
	EXPECT_STREQ("/srv", o.cwd);
	EXPECT_EQ(7u, o.uid);
	EXPECT_TRUE(o.detach && o.ipc_host);
	for (char **s = o.cmd; *s; s++)
		free(*s);
	free(o.cmd);
	release(&o);
	json_object_set_new(d, "name", json_string("../x"));
	EXPECT_EQ(-EPROTO, opts_from_json(&o, d));
	json_object_del(d, "name");
	EXPECT_EQ(-EPROTO, opts_from_json(&o, d));
	json_decref(d);
}
