// SPDX-License-Identifier: GPL-2.0
/* Restarts a detached application by re-executing ssi-run; see restart.h. */
#include "userland/run/app/start/restart.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/run/app/options/option_store.h"
#include "userland/run/app/start/start_record.h"
#include "userland/run/system/logfile.h"
#include "userland/run/app/run.h"

#define RESTART_DELAY_S 2 /* limits the rate of restarts */

static bool restart_wanted;

void restart_request(void)
{
	restart_wanted = true;
	run.opts.exited_ms = (uint64_t)realtime_ms();
}

/* Returns NULL-terminated words. Nothing is freed, because the process ends or executes. */
static const char **build_argv(struct run_opts *o)
{
	static char again[sizeof(run.home) + 8];
	size_t n = 0, n_cmd = 0, i;
	json_t *options, *word;
	const char **argv;

	if (o->follows)
		snprintf(o->localhost, sizeof(o->localhost), "%s", run.home);
	options = must(options_to_restart_words(o));
	while (o->cmd[n_cmd])
		n_cmd++;
	argv = must(calloc(json_array_size(options) + n_cmd + 4, sizeof(*argv)));
	snprintf(again, sizeof(again), "--again=%s", run.home);
	argv[n++] = "ssi-run";
	argv[n++] = again;
	json_array_foreach(options, i, word) argv[n++] = json_string_value(word);
	argv[n++] = "--";
	memcpy(argv + n, o->cmd, n_cmd * sizeof(*argv));
	return argv;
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
	const char **argv;
	sigset_t none;
	int err;

	if (!restart_wanted)
		return;
	if (start_record_is_uncertain())
		run_say("warning: %s is restarted with a reconstructed environment that may be incomplete; "
			"check its configuration, or stop it and start it again with ssi-run",
			run.opts.name);
	argv = build_argv(&run.opts);
	err = set_stdio();
	/* The application's directory may have been replaced by a migration of its data. */
	if (err == 0 && chdir("/") == 0) {
		sleep(RESTART_DELAY_S);
		for (size_t i = 0; run_ignored[i]; i++)
			signal(run_ignored[i], SIG_DFL);
		sigemptyset(&none);
		sigprocmask(SIG_SETMASK, &none, nullptr);
		close_range(3, ~0U, CLOSE_RANGE_CLOEXEC);
		execv("/proc/self/exe", (char **)argv);
	}
	run_say("error: cannot restart %s: %s; start it again with ssi-run", run.opts.name,
		strerror(err ? -err : errno));
}
