// SPDX-License-Identifier: GPL-2.0
/* Restarts a detached application by re-executing ssi-run; see restart.h. */
#include "userland/run/app/restart.h"

#include <pwd.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/run/app/run.h"

#define RESTART_DELAY_S 2 /* restart delay, so that a standby on another node gets priority */

struct words {
	char **list; /* NULL-terminated */
	size_t n;
};

static struct words environment;
static bool restart_wanted;

static void add(struct words *w, const char *word)
{
	char **more = reallocarray(w->list, w->n + 2, sizeof(*more)), *copy = strdup(word);

	if (!more || !copy) { /* do not restart with incomplete options */
		free(copy);
		restart_wanted = false;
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

static void copy_own_environment(void)
{
	for (char **word = environ; *word; word++)
		add(&environment, *word);
}

/*
 * After a migration, the original environment exists only in the process itself, which may have overwritten
 * it with its process title.
 */
void restart_prepare(void)
{
	_free_ char *one = NULL;
	char path[64];
	size_t size = 0;
	FILE *f;

	restart_wanted = true;
	if (!run.opts.supervisor) {
		copy_own_environment();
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
		copy_own_environment();
}

void restart_forget(void)
{
	restart_wanted = false;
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

/* Strips the @NODE suffix, because the user specified only NAME. */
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

static struct words build_argv(const struct run_opts *o)
{
	const struct passwd *pw = o->uid ? getpwuid(o->uid) : NULL;
	struct words w = {0};

	if (o->uid && !pw) { /* without --user, the application would run as root */
		run_say("cannot restart %s: UID %u has no user name on this node", o->name, o->uid);
		restart_wanted = false;
	}
	add(&w, "ssi-run");
	add(&w, "--again");
	add(&w, "--detach");
	add_name(&w, o);
	add_pair(&w, "--user", pw ? pw->pw_name : NULL);
	add_pair(&w, "--ipc", o->ipc_host ? "host" : "own");
	add_pair(&w, "--source", o->source_node ? "node" : "vip");
	add_pair(&w, "--calls", o->calls_all ? "all" : "movable");
	add_pair(&w, "--home", o->supervisor && o->follows ? run.home : o->localhost);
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

void restart_start(void)
{
	struct words argv = restart_wanted ? build_argv(&run.opts) : (struct words){0};
	sigset_t none;

	if (!restart_wanted || !environment.list || chdir(run.opts.cwd) < 0)
		return;
	sleep(RESTART_DELAY_S);
	for (size_t i = 0; run_ignored[i]; i++)
		signal(run_ignored[i], SIG_DFL);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	execve("/proc/self/exe", argv.list, environment.list);
}
