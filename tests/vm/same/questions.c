// SPDX-License-Identifier: GPL-2.0
/* Runs every check with plain TCP and with the bypass, and compares the results. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/vm/same/same.h"

#define PATIENCE  120 /* seconds without progress before a check fails */
#define QUESTIONS 100 /* maximum number of checks */

static char answer[4096];

/* ---- results ------------------------------------------------------------------------ */
void say(const char *fmt, ...)
{
	size_t len = strlen(answer);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(answer + len, sizeof(answer) - len, fmt, ap);
	va_end(ap);
	len = strlen(answer);
	snprintf(answer + len, sizeof(answer) - len, "; ");
}

void say_result(const char *what, long result)
{
	if (result < 0)
		say("%s %s", what, strerrorname_np((int)-result));
	else
		say("%s %ld", what, result);
}

void say_events(int fd, short events, bool wait)
{
	struct pollfd p = {.fd = fd, .events = events};
	int n = poll(&p, 1, wait ? 5000 : 0);

	say("poll %d %x", n, n > 0 ? p.revents : 0);
}

/* ---- running the checks --------------------------------------------------------------------------- */
static const struct question *now;

/* Returns the n-th check across all tables, or NULL. */
static const struct question *question(int n)
{
	static const struct question *const matters[] = {about_data, about_reading, about_ends, about_kernel};

	for (size_t i = 0; i < sizeof(matters) / sizeof(*matters); i++)
		for (const struct question *q = matters[i]; q->text; q++)
			if (!n--)
				return q;
	return NULL;
}

static void too_long(int sig)
{
	dprintf(2, "FAIL %s: no answer in %d s; so far: %s\n", now->text, PATIENCE, answer);
	_exit(1);
}

void restart_timeout(void)
{
	alarm(PATIENCE);
}

/* Runs a check, closes the connection and returns the result text. */
static const char *ask(const struct question *q, struct pair *p)
{
	now = q;
	answer[0] = '\0';
	signal(SIGALRM, too_long);
	alarm(PATIENCE);
	q->ask(p);
	close_pair(p);
	alarm(0);
	return answer;
}

static bool differs(const struct server *plain, const struct server *named, const struct question *q)
{
	static char wanted[sizeof(answer)];
	uint64_t calls = short_calls();
	struct pair p;
	bool wrong;

	connect_pair(plain, &p);
	strcpy(wanted, ask(q, &p));
	name_group(true);
	connect_pair(named, &p);
	wrong = strcmp(wanted, ask(q, &p));
	name_group(false);
	calls = short_calls() - calls;
	printf("%s %s: %s (%d bypassed calls)\n", wrong || !calls ? "FAIL" : "same", q->text, wanted,
	       (int)calls);
	if (wrong)
		printf("     with the bypass: %s\n", answer);
	fflush(stdout);
	return wrong || !calls;
}

/* Makes 20 writes and returns how many of them used the bypass, or -1 on error. */
static int short_of_20(struct pair *p)
{
	uint64_t before = short_calls();

	for (int i = 0; i < 10; i++)
		if (!exchange_once(p))
			return -1;
	return (int)(short_calls() - before);
}

/*
 * A connection must revert to plain TCP when the bypass is disabled for its cgroup, as before a checkpoint,
 * and use the bypass again when it is re-enabled, even if a restore has cleared its options.
 */
static bool stays_short(const struct server *named)
{
	struct pair p;
	int on, off, again;

	name_group(true);
	connect_pair(named, &p);
	on = short_of_20(&p);
	name_group(false);
	/* IPv6 also drops the cached route, which only a real segment looks up again. */
	off = clear_options(p.caller) ? short_of_20(&p) : -1;
	name_group(true);
	again = short_of_20(&p);
	name_group(false);
	close_pair(&p);
	printf("%s bypassed calls of 20: %d when on, %d when off, %d when on again\n",
	       on < 18 || off || again < 15 ? "FAIL" : "same", on, off, again);
	return on < 18 || off || again < 15;
}

static bool window_is_wrong(const struct server *named)
{
	struct pair p;
	bool wrong;

	name_group(true);
	connect_pair(named, &p);
	wrong = offers_too_much(&p);
	name_group(false);
	close_pair(&p);
	printf("%s the window fits the receive buffer\n", wrong ? "FAIL" : "same");
	return wrong;
}

static void open_servers(struct server *plain, struct server *named, const char *address)
{
	name_group(false);
	server_open(plain, address);
	name_group(true);
	server_open(named, address);
	name_group(false);
}

int compare_table(const char *address, const struct question *table)
{
	struct server plain, named;
	int failed = 0;

	open_servers(&plain, &named, address);
	for (const struct question *q = table; q->text; q++)
		failed += differs(&plain, &named, q);
	return !!failed;
}

int compare_answers(const char *address)
{
	struct server plain, named;
	int failed = 0;

	open_servers(&plain, &named, address);
	for (int n = 0; question(n); n++)
		failed += differs(&plain, &named, question(n));
	failed += stays_short(&named);
	failed += window_is_wrong(&named);
	printf("%d results differ\n", failed);
	return !!failed;
}

int answer_later(const char *address, const char *file)
{
	static struct pair pairs[QUESTIONS];
	struct server server;
	char got[6] = "";

	server_open(&server, address);
	for (int n = 0; question(n); n++) {
		connect_pair(&server, &pairs[n]);
		exchange_once(&pairs[n]);
		write_all(pairs[n].caller, "waits", 5);
	}
	printf("connected\n");
	fflush(stdout);
	while (access(file, F_OK))
		usleep(200000);
	for (int n = 0; question(n); n++) {
		read_all(pairs[n].callee, got, 5);
		exchange_once(&pairs[n]);
		printf("answer %s: %s; %s\n", question(n)->text, got, ask(question(n), &pairs[n]));
		fflush(stdout);
	}
	printf("done\n");
	return 0;
}
