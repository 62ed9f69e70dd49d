// SPDX-License-Identifier: GPL-2.0
/* See again.h. */
#include "userland/run/again.h"

#include <pwd.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/cleanup.h"
#include "userland/run/run.h"

#define FIRST_S 2 /* a standby on another node comes first */

struct words {
	char **list; /* ends with NULL */
	size_t n;
};

static struct words environment;
static bool wanted;

static void add(struct words *w, const char *word)
{
	char **more = reallocarray(w->list, w->n + 2, sizeof(*more)), *copy = strdup(word);

	if (!more || !copy) { /* an application with half of its options is none */
		free(copy);
		wanted = false;
		return;
	}
	w->list = more;
	w->list[w->n++] = copy;
	w->list[w->n] = NULL;
}

static void add_pair(struct words *w, const char *option, const char *value)
{
	if (!value || !*value)
		return;
	add(w, option);
	add(w, value);
}

static void take_own(void)
{
	for (char **word = environ; *word; word++)
		add(&environment, *word);
}

/* Of a program that came from another node only the program itself has it, unless its title stands there by now. */
void again_prepare(void)
{
	_free_ char *one = NULL;
	char path[64];
	size_t size = 0;
	FILE *f;

	wanted = true;
	if (!run.opts.keeper) {
		take_own();
		return;
	}
	app_find_pids();
	snprintf(path, sizeof(path), "/proc/%d/environ", run.main_pid);
	f = fopen(path, "re");
	while (f && getdelim(&one, &size, '\0', f) > 0)
		if (strchr(one, '='))
			add(&environment, one);
	if (f)
		fclose(f);
	if (!environment.n)
		take_own();
}

void again_forget(void)
{
	wanted = false;
}

static void add_health(struct words *w, const struct health_spec *h)
{
	char text[32];

	add_pair(w, "--health", h->what);
	snprintf(text, sizeof(text), "%dms", h->interval_ms);
	add_pair(w, "--health-interval", text);
	snprintf(text, sizeof(text), "%dms", h->timeout_ms);
	add_pair(w, "--health-timeout", text);
	snprintf(text, sizeof(text), "%d", h->failures);
	add_pair(w, "--health-failures", text);
}

/* Of NAME@NODE only NAME was asked for. */
static void add_name(struct words *w, const struct run_opts *o)
{
	char text[sizeof(o->name)];

	snprintf(text, sizeof(text), "%.*s", (int)strcspn(o->name, "@"), o->name);
	add_pair(w, "--name", text);
	if (!o->share)
		return;
	add(w, "--share");
	snprintf(text, sizeof(text), "%d", o->weight);
	add_pair(w, "--weight", text);
	add_pair(w, "--affinity", o->by_client ? "client" : "connection");
}

static struct words options(const struct run_opts *o)
{
	const struct passwd *pw = o->uid ? getpwuid(o->uid) : NULL;
	struct words w = {0};

	if (o->uid && !pw) { /* without --user it would be root's */
		run_say("%s does not begin anew: user %u has no name here", o->name, o->uid);
		wanted = false;
	}
	add(&w, "ssi-run");
	add(&w, "--again");
	add(&w, "--detach");
	add_name(&w, o);
	add_pair(&w, "--user", pw ? pw->pw_name : NULL);
	add_pair(&w, "--ipc", o->ipc_host ? "host" : "own");
	add_pair(&w, "--source", o->source_node ? "node" : "vip");
	add_pair(&w, "--calls", o->calls_all ? "all" : "movable");
	add_pair(&w, "--home", o->keeper && o->follows ? run.home : o->localhost);
	add_pair(&w, "--local-tcp", local_tcp_word(o->local_tcp));
	if (o->standby)
		add(&w, "--standby");
	for (int i = 0; i < o->n_data; i++)
		add_pair(&w, "--data", o->data[i]);
	add_health(&w, &o->health);
	add(&w, "--");
	for (char **word = o->cmd; *word; word++)
		add(&w, *word);
	return w;
}

void again_start(void)
{
	struct words argv = wanted ? options(&run.opts) : (struct words){0};
	sigset_t none;

	if (!wanted || !environment.list || chdir(run.opts.cwd) < 0)
		return;
	sleep(FIRST_S);
	for (size_t i = 0; run_ignored[i]; i++)
		signal(run_ignored[i], SIG_DFL);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	execve("/proc/self/exe", argv.list, environment.list);
}
