// SPDX-License-Identifier: GPL-2.0
/* Checkpoint requests: storing images in a checkpoint directory and loading them from it. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/datadir/data.h"
#include "ckpt/images/checkpoints.h"
#include "ckpt/memory/memory.h"
#include "ckpt/proc/files.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/jsonline.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/app/options/volume_option.h"

/*
 * A checkpoint in a data directory would contain itself, and its restore would replace it. `path` need not
 * exist yet.
 */
static bool is_in_data(const char *path)
{
	char existing[PATH_MAX], real[PATH_MAX], *slash;

	snprintf(existing, sizeof(existing), "%s", path);
	while (!realpath(existing, real)) {
		slash = strrchr(existing, '/');
		if (!slash)
			return false;
		*slash = '\0';
	}
	return files_path_is_in_data_dirs(data_dirs_resolve_symlinks(run.opts.data), real);
}

void migrate_place(struct supervisor_request rq, json_t *args, int fd)
{
	char error[CKPT_ERROR_MAX] = "";
	unsigned int number = 0;

	if (run.state != RUN_RUNNING)
		supervisor_error(rq, NULL, "the application is not running on this node; its state is %s",
				 run_state_name(run.state));
	else if (volume_option_name(&run.opts))
		supervisor_error(rq, "back up the data with the program's own tools",
				 "an application with a volume cannot be checkpointed, because its old "
				 "memory would not match the volume");
	else if (run.opts.data_node[0])
		supervisor_error(rq, "try again in a moment",
				 "the application is being migrated to its data directories on %s",
				 run.opts.data_node);
	else if (is_in_data(field_text(args, "dir")))
		supervisor_error(rq, "choose a directory outside its --data directories",
				 "%s is in a data directory of the application", field_text(args, "dir"));
	else if (ckpt_check_dir(field_text(args, "dir"), &number, error) < 0)
		supervisor_error(
			rq,
			"use a directory that is empty or contains only checkpoints, and that only root "
			"controls",
			"%s", error);
	else
		supervisor_ok(rq, json_pack("{si}", "number", (int)number));
}

/* ---- Incremental checkpoints ---- */

/*
 * The checkpoint version whose dump last cleared the soft-dirty bits, or "" if they were cleared for
 * another reason since.
 */
static struct {
	char version[PATH_MAX];
	uint32_t crc; /* CRC of its manifest */
} last;

void migrate_untracked(void)
{
	last.version[0] = '\0';
}

/*
 * Returns true if `dir` is in the same checkpoint directory as the last version and dirty tracking is still
 * valid.
 */
static bool can_be_incremental(const char *dir)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	size_t len = (size_t)(strrchr(dir, '/') - dir) + 1;

	return strncmp(last.version, dir, len) == 0 && !strchr(last.version + len, '/') &&
	       (!migrate_tracks() || (ckpt_marked(pids) && !migrate_remapped(pids)));
}

static int share_worker(struct jsonline *to, json_t *order, int fd)
{
	const char *before = field_text(order, "before"), *dir = field_text(order, "dir");
	int n = *before ? ckpt_share(before, (uint32_t)field_int(order, "crc"), dir) : 0;
	json_t *answer = n < 0 ? json_pack("{ss}", "error", strerror(-n))
			       : json_pack("{si sb si}", "rounds", n, "links", ckpt_links(dir), "since",
					   n ? atoi(strrchr(before, '/') + 1) : 0);

	jsonline_send(to, answer, NULL, 0);
	json_decref(answer);
	return n < 0 ? n : 0;
}

static bool on_shared(json_t *answer)
{
	migration.rounds = (unsigned int)field_int(answer, "rounds");
	migrate_await_next();
	return false;
}

void migrate_share(struct supervisor_request rq, json_t *args, int fd)
{
	int err;

	if (!migrate_begin(rq, run.state == RUN_RUNNING, "a running application"))
		return;
	migrate_unready();
	err = migrate_take_dir(args);
	if (err < 0) {
		migrate_answer_error("check the checkpoint directory and its free space", strerror(-err));
		return;
	}
	migrate_mover(share_worker,
		      json_pack("{ss ss sI}", "dir", migration.dir, "before",
				can_be_incremental(migration.dir) ? last.version : "", "crc",
				(json_int_t)last.crc),
		      open("/dev/null", O_RDONLY | O_CLOEXEC), on_shared);
}

/* ---- Writing ---- */

static int seal_worker(struct jsonline *to, json_t *order, int fd)
{
	char error[CKPT_ERROR_MAX] = "";
	json_int_t versions = field_int(order, "versions");
	_free_ char *place = strdup(field_text(order, "dir"));
	struct ckpt_sealed s;
	int err = ckpt_seal(field_text(order, "dir"), field_text(order, "to"),
			    json_object_get(order, "about"), &s, error);
	json_t *answer;

	if (err < 0)
		return migrate_report(to, err, 0, error);
	if (versions > 0)
		ckpt_prune(dirname(place), field_text(json_object_get(order, "about"), "app"), s.number,
			   (unsigned int)versions);
	answer = json_pack("{sI si sI}", "bytes", (json_int_t)s.bytes, "number", (int)s.number, "crc",
			   (json_int_t)s.crc);
	jsonline_send(to, answer, NULL, 0);
	json_decref(answer);
	return 0;
}

/* Forgets the image directory without removing it, because it is now a checkpoint. */
static bool on_sealed(json_t *answer)
{
	char *slash = strrchr(migration.dir, '/');

	if (migration.rounds) {
		snprintf(last.version, sizeof(last.version), "%.*s/%d", (int)(slash - migration.dir),
			 migration.dir, (int)field_int(answer, "number"));
		last.crc = (uint32_t)field_int(answer, "crc");
	}
	migration.dir[0] = '\0';
	migrate_drop_images();
	return false;
}

void migrate_seal(struct supervisor_request rq, json_t *args, int fd)
{
	if (!migrate_begin(rq,
			   (run.state == RUN_DUMPED || run.state == RUN_RUNNING) && migrate_images_complete(),
			   "a completed dump"))
		return;
	if (*field_text(args, "to") != '/' || !json_is_object(json_object_get(args, "about"))) {
		migrate_answer_error(NULL, "malformed request");
		return;
	}
	migrate_mover(seal_worker,
		      json_pack("{ss sO sO sI}", "dir", migration.dir, "to", json_object_get(args, "to"),
				"about", json_object_get(args, "about"), "versions",
				field_int(args, "versions")),
		      open("/dev/null", O_RDONLY | O_CLOEXEC), on_sealed);
}

/* ---- Reading ---- */

static int load_worker(struct jsonline *to, json_t *order, int fd)
{
	char error[CKPT_ERROR_MAX] = "";
	unsigned int rounds = 0;
	uint64_t bytes = 0;
	int err = ckpt_load(field_text(order, "from"), field_text(order, "dir"), &rounds, &bytes, error);
	json_t *answer;

	if (err < 0)
		return migrate_report(to, err, bytes, error);
	answer = json_pack("{sI si}", "bytes", (json_int_t)bytes, "rounds", (int)rounds);
	jsonline_send(to, answer, NULL, 0);
	json_decref(answer);
	return 0;
}

/* Assembles the data directories from the iterations, as if these had been received one by one. */
static bool on_loaded(json_t *answer)
{
	unsigned int rounds = (unsigned int)field_int(answer, "rounds");

	migration.terms = (struct migrate_terms){.from_checkpoint = true};
	if (rounds && run.opts.n_data) {
		migrate_unpack(rounds, answer);
		return true;
	}
	migration.rounds = rounds;
	return false;
}

void migrate_load(struct supervisor_request rq, json_t *args, int fd)
{
	int err;

	if (!migrate_begin(rq, run.state == RUN_WAITING && run.ns.init >= 0,
			   "a supervisor that is waiting for images"))
		return;
	if (is_in_data(field_text(args, "from"))) {
		migrate_answer_error("move the checkpoint out of that directory",
				     "the checkpoint is in a data directory that the restore would replace");
		return;
	}
	migration.before = run.state;
	err = migrate_take_dir(args);
	if (err < 0) {
		migrate_answer_error("use a directory under /run", strerror(-err));
		return;
	}
	migration.program = json_incref(json_object_get(args, "program"));
	migrate_mover(load_worker,
		      json_pack("{ss ss}", "dir", migration.dir, "from", field_text(args, "from")),
		      open("/dev/null", O_RDONLY | O_CLOEXEC), on_loaded);
}
