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
#include "userland/run/app/setup/host_name.h"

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

int data_gate_prepare(void)
{
	if (run.opts.data_node[0]) {
		rmdir(gate_path()); /* a killed supervisor leaves its gate open */
		supervisor_note_data(nullptr);
		gate = GATE_CLOSED;
		return 0;
	}
	for (int i = 0; i < opts_n_volumes(&run.opts); i++)
		if (refuse_local(run.opts.data[i]))
			return -ECANCELED;
	return 0;
}

bool data_gate_is_closed(void)
{
	return gate == GATE_CLOSED;
}

char *const *data_gate_awaited(void)
{
	static char *only[2];

	only[0] = gate_path();
	return only;
}

void data_gate_open(void)
{
	const bool has_waited = run.opts.data_node[0];

	if (run.opts.n_data)
		supervisor_note_data(run.opts.data);
	run.opts.data_node[0] = '\0';
	host_name_match_data();
	if (has_waited) {
		mkdir(gate_path(), 0700);
		gate = GATE_OPEN;
	}
}

void data_gate_remove(void)
{
	if (gate == GATE_OPEN)
		rmdir(gate_path());
	gate = GATE_NONE;
}
