// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/written/reread.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <poll.h>
#include <sys/fanotify.h>

#include "ckpt/datadir/data.h"
#include "ckpt/proc/files.h"
#include "ckpt/proc/refusal.h"
#include "userland/lib/image/root.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/run.h"
#include "userland/run/app/written/written_int.h"

#define CONFIGURATION "?(/usr/local)/etc/*"
/* These describe the node, its users and its trust, which every program is meant to take from its present node. */
#define OF_NODE                                                                                          \
	"/etc/"                                                                                          \
	"@(passwd|group|?(g)shadow|sub[ug]id|host*|*name|machine-id|*time*|*-release|*_version|ld.so.*|" \
	"resolv.conf|nsswitch.conf|locale*|default/locale|@(pam.d|ssl|pki|ssh|netssi)/*)"

constexpr int64_t AGAIN_MS = 2000; /* a start can read one file several times */
constexpr size_t FILES_MAX = 256;
constexpr size_t CANDIDATES_MAX = 16384;

static void on_read(struct watch *w, short revents);

static struct watch reads = {.fd = -1, .events = POLLIN, .fn = on_read};
static json_t *first_ms, *again; /* both have paths as keys */
static bool is_incomplete;

static void ignore(int fd, const char *path, uint64_t children)
{
	fanotify_mark(reads.fd, FAN_MARK_ADD | FAN_MARK_IGNORE_SURV | FAN_MARK_EVICTABLE,
		      FAN_CLOSE_NOWRITE | children | (children ? FAN_ONDIR : 0), fd, path);
}

static void record(int fd, char *path)
{
	json_t *first = json_object_get(first_ms, path);

	if (fnmatch(CONFIGURATION, path, FNM_EXTMATCH) ||
	    files_path_is_in_data_dirs(data_dirs_resolve_symlinks(run.opts.data), path)) {
		ignore(AT_FDCWD, dirname(path), FAN_EVENT_ON_CHILD);
	} else if (!fnmatch(OF_NODE, path, FNM_EXTMATCH)) {
		ignore(fd, nullptr, 0);
	} else if (!first) {
		if (json_object_size(first_ms) == CANDIDATES_MAX)
			json_object_clear(first_ms);
		json_object_set_new(first_ms, path, json_integer(monotonic_ms()));
	} else if (monotonic_ms() - json_integer_value(first) > AGAIN_MS) {
		ignore(fd, nullptr, 0);
		is_incomplete |= json_object_size(again) > FILES_MAX;
		if (!is_incomplete)
			json_object_set_new(again, path, json_true());
	}
}

static void on_read(struct watch *w, short revents)
{
	struct fanotify_event_metadata events[64];
	const ssize_t n = read(w->fd, events, sizeof(events));

	for (ssize_t i = 0; i < n / (ssize_t)sizeof(*events); i++) {
		_close_ int fd = events[i].fd;
		char path[PATH_MAX] = "";

		if (readlink(fd_path(fd).text, path, sizeof(path) - 1) > 0 &&
		    !files_strip_deleted_suffix(path))
			record(fd, path);
	}
}

/* `service add` compares the files of a unit, and an image has its own. */
void reread_begin(void)
{
	_free_ char *etc = must_format("/proc/%d/root/etc", run.ns.init);

	if (!run.opts.service || image_root.file || json_object_get(run.opts.settings, "replaces"))
		return;
	json_decref(first_ms);
	json_decref(again);
	first_ms = json_object();
	again = json_object();
	watch_open_group(&reads);
	fanotify_mark(reads.fd, FAN_MARK_FLUSH, 0, AT_FDCWD, nullptr);
	is_incomplete =
		fanotify_mark(reads.fd, FAN_MARK_ADD | FAN_MARK_MOUNT, FAN_CLOSE_NOWRITE, AT_FDCWD, etc) < 0;
}

void reread_add_requirements(json_t *files, json_t *notes)
{
	const char *path;
	json_t *value;

	json_object_foreach(again, path, value)
	{
		_free_ char *key = must_format("<%s", path);

		json_object_set_new(files, key, json_object());
	}
	if (is_incomplete)
		migration_check_add(
			&(struct migration_check){.notes = notes}, KIND_FILE_DIFFERS, 0, -1, "/etc",
			"not all configuration files that the service keeps reading can be compared",
			"compare the directory on both nodes");
}
