// SPDX-License-Identifier: GPL-2.0
#include "userland/run/migrate/departure.h"

#include <string.h>

#include "ckpt/datadir/data.h"
#include "userland/lib/appfiles/data_departure.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/util/log.h"
#include "userland/run/migrate/migrate_int.h"

static int recorded; /* number of directories with a record of the current migration */

/* An image's writable layer needs no record, because every start creates a new layer. */
int departure_begin(void)
{
	int err = 0;

	if (migration.terms.checkpoint || !migrate_data())
		return 0;
	for (recorded = 0; !err && recorded < opts_n_volumes(&run.opts); recorded++)
		err = data_departure_record(run.opts.data[recorded], migration.terms.to);
	return err;
}

void departure_cancel(void)
{
	while (recorded)
		data_departure_forget(run.opts.data[--recorded]);
}

void departure_end(const char *node)
{
	int err;

	recorded = 0;
	if (!node || !migration.data)
		return;
	err = ckpt_data_leave(run.opts.data, migration.data, node);
	if (err < 0)
		log_err("%s: cannot replace the data directory %s with a link to %s: %s; start the "
			"application on that node from now on",
			run.opts.name, run.opts.data[0], node, strerror(-err));
	data_dirs_claim_links(run.opts.data, run.opts.name);
	ckpt_data_forget(run.opts.data);
	migrate_data_remove();
}
