// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/start/data_gate.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/run/app/control.h"
#include "userland/run/app/run.h"

static enum { GATE_NONE, GATE_CLOSED, GATE_OPEN } gate;

static char *gate_path(void)
{
	static char path[sizeof(SUPERVISOR_LOCKS) + sizeof(run.opts.name) + 8];

	snprintf(path, sizeof(path), SUPERVISOR_LOCKS "/.gate.%s", run.opts.name);
	return path;
}

/* The directories are already in the lock file, so at least one of two concurrent starts detects an overlap. */
static bool refuse_local(const char *dir)
{
	char other[NAME_MAX + 1], node[DATA_LINK_MAX];

	if (data_place_link(dir, node))
		run_say("error: --data %s: its content has migrated to %s; start the application there", dir,
			node);
	else if (!data_place_identity(dir))
		run_say("error: --data %s: No such file or directory; create it", dir);
	else if (data_place_unsettled(dir))
		run_say("error: --data %s: " DATA_UNSETTLED_REASON "; " DATA_UNSETTLED_REMEDY, dir);
	else if (data_dirs_taken(dir, run.opts.name, other))
		run_say("error: --data %s: overlaps a data directory of application %s; give each "
			"application its own directory",
			dir, other);
	else
		return false;
	return true;
}

static bool refuse_link(const char *dir)
{
	char node[DATA_LINK_MAX];

	data_dirs_link(dir, node);
	if (!strcmp(node, run.opts.data_node))
		return false;
	run_say("error: --data %s: not on the same node as the other data directories; `ls -l` shows where "
		"each one is",
		dir);
	return true;
}

int data_gate_prepare(void)
{
	if (run.opts.data_located && run.opts.data_node[0]) {
		rmdir(gate_path()); /* a killed supervisor leaves its gate open */
		supervisor_note_data(NULL);
		gate = GATE_CLOSED;
	}
	for (int i = 0; i < opts_n_volumes(&run.opts); i++)
		if ((!run.opts.data_located && refuse_link(run.opts.data[i])) ||
		    (!run.opts.data_node[0] && refuse_local(run.opts.data[i])))
			return -ECANCELED;
	return 0;
}

bool data_gate_is_closed(void)
{
	return gate == GATE_CLOSED;
}

void data_gate_export(char text[DATA_GATE_TEXT])
{
	snprintf(text, DATA_GATE_TEXT, "%c%s", gate == GATE_CLOSED ? '1' : '0', run.opts.data_node);
}

void data_gate_import(const char *text)
{
	gate = *text == '1' ? GATE_CLOSED : GATE_NONE;
	snprintf(run.opts.data_node, sizeof(run.opts.data_node), "%s", text + 1);
}

char *const *data_gate_awaited(void)
{
	static char *only[2];

	only[0] = gate_path();
	return gate == GATE_CLOSED ? only : run.opts.data;
}

void data_gate_open(void)
{
	if (run.opts.n_data)
		supervisor_note_data(run.opts.data);
	if (run.opts.data_node[0]) {
		mkdir(gate_path(), 0700);
		gate = GATE_OPEN;
	}
	run.opts.data_node[0] = '\0';
}

void data_gate_remove(void)
{
	if (gate == GATE_OPEN)
		rmdir(gate_path());
	gate = GATE_NONE;
}
