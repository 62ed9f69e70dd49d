// SPDX-License-Identifier: GPL-2.0
/* The supervisor's global state, its messages to the user and its exit. */
#include "userland/run/app/run.h"

#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/log.h"
#include "userland/run/app/control.h"
#include "userland/run/app/migration_events.h"
#include "userland/run/system/history.h"
#include "userland/run/system/logfile.h"
#include "userland/run/app/setup/app_image.h"
#include "userland/run/app/setup/passed_calls.h"

struct run run = {.state = RUN_STARTING, .report = -1};
int run_ignored[4];

void run_say(const char *fmt, ...)
{
	char text[2048];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text) - 1, fmt, ap);
	va_end(ap);
	history_note(*run.here ? "%s (on %s)" : "%s", text, run.here); /* the logs of all nodes are merged */
	/* The last exit of a service is explained from its log, so early warnings belong there too. */
	if (run.opts.detach && (run.report < 0 || (run.opts.service && !strncmp(text, "warning: ", 9)))) {
		logfile_write("ssi-run: ", 9);
		logfile_write(text, strlen(text));
		logfile_write("\n", 1);
	} else {
		log_notice("%s", text);
	}
}

void run_end(int code)
{
	if (run.state == RUN_STARTING && code &&
	    run.report < 0) /* a queued job was cancelled, or could not start */
		logfile_finish(code);
	run.migration->ended();
	app_ns_destroy(&run.ns);
	app_image_release();
	notify_close();
	notice_close();
	passed_calls_close();
	supervisor_close(); /* last, because the next supervisor can then create those sockets */
	loop_quit(code);
}

void run_to_null(int from, int to)
{
	int null = open("/dev/null", O_RDWR);

	for (int i = from; i <= to; i++)
		dup2(null, i);
	if (null > 2)
		close(null);
}

/* Reports a successful start to the parent process, which prints the name and log path and exits. */
void run_report(void)
{
	if (run.report < 0)
		return;
	if (write(run.report, "", 1) < 0)
		log_debug("the parent process no longer waits for the start");
	close(run.report);
	run.report = -1;
	if (run.opts.detach && !run.opts.supervisor)
		run_to_null(0, 2);
}
