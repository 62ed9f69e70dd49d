// SPDX-License-Identifier: GPL-2.0
/*
 * `same` tests that a connection using the TCP bypass behaves like plain TCP. It enables and disables the
 * bypass for its own cgroup.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/vm/same/same.h"

static const char usage[] =
	"usage: same ask ADDRESS [SPIN]   compare all checks between plain TCP and the bypass\n"
	"       same waitall ADDRESS      the same for partial reads with MSG_WAITALL\n"
	"       same parts COUNT          make COUNT such reads, each of two writes\n"
	"       same later ADDRESS FILE   connect, then run the checks once FILE exists\n"
	"       same stress PAIRS SECONDS [CMD...]\n"
	"                                 write, verify and close concurrently while CMD runs\n"
	"       same memory CONNECTIONS   measure the memory of idle connections and unread data\n"
	"       same messages COUNT SEED  send fuzzed netlink requests to the module\n"
	"       same starved              fail each allocation in turn\n"
	"       same blocked FILE         block a writer on a kTLS socket until FILE exists\n"
	"       same speed [SPIN]         print NAME|PLAIN|BYPASS timings in microseconds\n"
	"       same named CMD...         run CMD with the bypass enabled for its cgroup\n"
	"       same ways                 print the send path counters of this network namespace\n";

int run_command(char **cmd)
{
	const pid_t pid = fork();
	int status = 1;

	if (!pid) {
		execvp(cmd[0], cmd);
		perror(cmd[0]);
		_exit(127);
	}
	waitpid(pid, &status, 0);
	return !!status;
}

static int run_named(char **cmd)
{
	int failed;

	name_group(true);
	failed = run_command(cmd);
	name_group(false);
	return failed;
}

static int run_stress(int pairs, int seconds, char **cmd)
{
	const uint64_t before = short_calls();
	int failed;

	name_group(true);
	failed = stress(pairs, seconds, cmd);
	name_group(false);
	printf("%d calls used the bypass\n", (int)(short_calls() - before));
	return failed || short_calls() == before;
}

int main(int argc, char **argv)
{
#define IS(word, least, most) (argc - 2 >= (least) && argc - 2 <= (most) && !strcmp(argv[1], word))
	if (IS("later", 2, 2))
		return answer_later(argv[2], argv[3]);
	if (argc > 1)
		module_open();
	if (IS("ask", 1, 2)) {
		spin_us = argc > 3 ? (unsigned int)atoi(argv[3]) : 0;
		return compare_answers(argv[2]);
	}
	if (IS("waitall", 1, 1))
		return compare_table(argv[2], about_waitall);
	if (IS("parts", 1, 1))
		return read_in_parts(atoi(argv[2]));
	if (IS("stress", 2, argc))
		return run_stress(atoi(argv[2]), atoi(argv[3]), argv + 4);
	if (IS("memory", 1, 1))
		return memory(atoi(argv[2]));
	if (IS("messages", 2, 2))
		return mutated_messages(atoi(argv[2]), (unsigned int)atoi(argv[3]));
	if (IS("starved", 0, 0))
		return starved();
	if (IS("blocked", 1, 1))
		return blocked(argv[2]);
	if (IS("speed", 0, 1)) {
		spin_us = argc > 2 ? (unsigned int)atoi(argv[2]) : 0;
		return speed(), 0;
	}
	if (IS("named", 1, argc))
		return run_named(argv + 2);
	if (IS("ways", 0, 0))
		return print_ways(), 0;
	fputs(usage, stderr);
	return 2;
}
