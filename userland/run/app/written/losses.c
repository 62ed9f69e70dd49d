// SPDX-License-Identifier: GPL-2.0
/* Turns the record into the losses of a migration, a checkpoint or a shadow. */
#include <string.h>

#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/quote.h"
#include "userland/run/app/run.h"
#include "userland/run/app/written/written.h"

static json_t *loss_for(const char *entry)
{
	_free_ char *dir = must(strndup(entry, written_directory_length(entry)));
	_free_ char *quoted = words_quote(dir), *remedy = nullptr;
	json_t *loss;

	if (!strcmp(dir, WRITTEN_UNKNOWN))
		return blocker_new(KIND_UNDECLARED_FILES, 0, -1, "",
				   "netssi could not record where the application has written files",
				   "restart the application, on a kernel with fanotify");
	if (run.opts.image)
		remedy = must_format("replace the --mount for %s with --data, or pass --no-data if its files "
				     "are disposable",
				     quoted);
	else if (!data_dirs_can_adopt(dir))
		remedy = must(strdup(DATA_DIRS_PREPARATION ", or pass --no-data"));
	else if (run.opts.service)
		remedy = must_format("run `netctl service set %s --data %s`, or give --no-data if they "
				     "are disposable",
				     run.opts.name, quoted);
	else
		remedy = must_format("start the application with --data %s, or with --no-data if these files "
				     "are disposable",
				     quoted);
	loss = blocker_new(
		KIND_UNDECLARED_FILES, 0, -1, dir,
		strcmp(dir, entry)
			? "the application has removed files here, outside its data and shared storage"
			: "the application has written files here, outside its data and shared storage",
		remedy);
	json_object_set_new(loss, "unless_shared", json_string(entry));
	return loss;
}

void written_add_losses(json_t *notes)
{
	json_t *dir;
	size_t i;

	written_reconsider();
	if (json_object_get(run.opts.settings, "no-data"))
		return;
	json_array_foreach(run.opts.written, i, dir) blockers_add(notes, loss_for(json_string_value(dir)));
}
