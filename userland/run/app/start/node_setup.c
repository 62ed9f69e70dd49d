// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/start/node_setup.h"

#include <string.h>

#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/safe_path.h"
#include "userland/run/app/run.h"
#include "userland/run/base/unit_block.h"

/* The unit is stopped first, because systemd then removes its runtime directories. */
int node_setup(void)
{
	json_t *directories = json_object_get(run.opts.settings, "directory");
	const char *unit = field_string(run.opts.settings, "replaces"), *path;
	int mode, err = unit ? unit_block(unit) : 0;

	if (err < 0) {
		run_say("error: cannot stop and block %s: %s; see: systemctl status %s", unit, strerror(-err),
			unit);
		return err;
	}
	for (size_t i = 0; json_unpack(json_array_get(directories, i), "[s i]", &path, &mode) == 0; i++) {
		err = safe_path_make_owned(path, (mode_t)mode, run.opts.uid, run.opts.gid);
		if (err < 0) {
			run_say("error: --directory %s: %s; create it on this node", path, strerror(-err));
			return err;
		}
	}
	return 0;
}
