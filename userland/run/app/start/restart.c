// SPDX-License-Identifier: GPL-2.0
/* Restarts a detached application by re-executing ssi-run; see restart.h. */
#include "userland/run/app/start/restart.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/run/app/options/switches.h"
#include "userland/run/app/start/start_record.h"
#include "userland/run/base/logfile.h"
#include "userland/run/app/run.h"

#define RESTART_DELAY_S 2 /* restart delay, so that a standby on another node gets priority */

struct words {
	char **list; /* NULL-terminated */
	size_t n;
};

static bool restart_wanted;

void restart_request(void)
{
	restart_wanted = true;
}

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

static void add_share(struct words *w, const struct run_opts *o)
{
	char text[16];

	add(w, "--share");
	snprintf(text, sizeof(text), "%d", o->weight);
	add_pair(w, "--weight", text);
}

static void add_rules(struct words *w, json_t *rules)
{
	char option[32];
	const char *key;
	json_t *value;

	json_object_foreach(rules, key, value)
	{
		snprintf(option, sizeof(option), "--%s", key);
		add_pair(w, option, json_string_value(value));
	}
}

static void add_settings(struct words *w, const struct run_opts *o)
{
	json_auto_t *both = json_pack("{sO* sO*}", "settings", o->settings, "unit_limits", o->unit_limits);
	_free_ char *text = json_dumps(both, JSON_COMPACT);

	add_pair(w, "--again-with", text);
	restart_wanted &= text != NULL;
}

static struct words build_argv(const struct run_opts *o)
{
	json_auto_t *switches = switches_to_words(o);
	char again[sizeof(run.home) + 8];
	struct words w = {0};

	add(&w, "ssi-run");
	snprintf(again, sizeof(again), "--again=%s", run.home);
	add(&w, again);
	add_pair(&w, "--name", o->name);
	if (o->share)
		add_share(&w, o);
	for (size_t i = 0; i < json_array_size(switches); i++)
		add(&w, json_string_value(json_array_get(switches, i)));
	add_pair(&w, "--home", o->follows ? run.home : o->localhost);
	add_pair(&w, "--hostname", o->hostname);
	add_pair(&w, "--local-tcp", local_tcp_word(o->local_tcp));
	for (int i = 0; i < opts_n_volumes(o); i++)
		add_pair(&w, "--data", o->data[i]);
	add_health(&w, &o->health);
	add_rules(&w, o->rules);
	add_settings(&w, o);
	add(&w, "--");
	for (char **word = o->cmd; *word; word++)
		add(&w, *word);
	return w;
}

/* The new process reports errors on stderr until it has opened the log itself. */
static int set_stdio(void)
{
	_close_ int record = start_record_fd(), log = open(logfile_path(), O_WRONLY | O_APPEND | O_NOFOLLOW);

	if (record < 0)
		return record;
	if (log >= 0)
		dup2(log, 2);
	return dup2(record, 0) < 0 ? -errno : 0;
}

void restart_if_requested(void)
{
	struct words argv;
	sigset_t none;
	int err;

	if (!restart_wanted)
		return;
	if (start_record_is_uncertain())
		run_say("warning: %s is restarted with a reconstructed environment that may be incomplete; "
			"check its configuration, or stop it and start it again with ssi-run",
			run.opts.name);
	argv = build_argv(&run.opts);
	err = restart_wanted ? set_stdio() : -ENOMEM;
	/* The application's directory may have been replaced by a migration of its data. */
	if (err == 0 && chdir("/") == 0) {
		sleep(RESTART_DELAY_S);
		for (size_t i = 0; run_ignored[i]; i++)
			signal(run_ignored[i], SIG_DFL);
		sigemptyset(&none);
		sigprocmask(SIG_SETMASK, &none, NULL);
		close_range(3, ~0U, CLOSE_RANGE_CLOEXEC);
		execv("/proc/self/exe", argv.list);
	}
	run_say("error: cannot restart %s: %s; start it again with ssi-run", run.opts.name,
		strerror(err ? -err : errno));
}
