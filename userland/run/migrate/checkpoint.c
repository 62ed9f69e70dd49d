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
#include "userland/lib/util/json/json_fields.h"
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

void op_place(struct supervisor_request rq, const struct dir_request *args, int fd)
{
	char error[CKPT_ERROR_MAX] = "";
	const char *dir = args->dir ?: "";
	unsigned int number = 0;

	if (volume_option_name(&run.opts))
		supervisor_error(rq, "back up the data with the program's own tools",
				 "an application with a volume cannot be checkpointed, because its old "
				 "memory would not match the volume");
	else if (run.opts.data_node[0])
		supervisor_refuse(rq, KIND_BUSY, "try again in a moment",
				  "the application is being migrated to its data directories on %s",
				  run.opts.data_node);
	else if (is_in_data(dir))
		supervisor_error(rq, "choose a directory outside its --data directories",
				 "%s is in a data directory of the application", dir);
	else if (ckpt_check_dir(dir, &number, error) < 0)
		supervisor_error(
			rq,
			"use a directory that is empty or contains only checkpoints, and that only root "
			"controls",
			"%s", error);
	else
		supervisor_ok(rq, ENCODE(place_reply, .number = number));
}

/* ---- Incremental checkpoints ---- */

/*
 * The checkpoint version whose dump last cleared the soft-dirty bits, or "" if they were cleared for
 * another reason since.
 */
static struct {
	char version[PATH_MAX];
	uint32_t crc; /* CRC of its manifest */
	bool reused;  /* the present checkpoint builds on it */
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

/* `order` is unused, because the child has a copy of the supervisor's variables. */
static int share_worker(json_t *order, int fd)
{
	const int n = last.reused ? ckpt_share(last.version, last.crc, migration.dir) : 0;

	if (n < 0)
		return migrate_report(n, 0, strerror(-n));
	worker_reply(ENCODE(share_reply, .rounds = (uint32_t)n, .links = ckpt_links(migration.dir),
			    .since = n ? (uint32_t)atoi(strrchr(last.version, '/') + 1) : 0));
	return 0;
}

static bool on_shared(json_t *answer)
{
	migration.rounds = DECODE(share_reply, answer).rounds;
	migrate_await_next();
	return false;
}

void op_share(struct supervisor_request rq, const struct plan_request *args, int fd)
{
	int err;

	if (!migrate_begin(rq))
		return;
	migrate_unready();
	err = migrate_take_dir(&args->plan);
	if (err < 0) {
		migrate_answer_error("check the checkpoint directory and its free space", strerror(-err));
		return;
	}
	last.reused = can_be_incremental(migration.dir);
	migrate_mover(share_worker, nullptr, open("/dev/null", O_RDONLY | O_CLOEXEC), on_shared);
}

/* ---- Writing ---- */

static int seal_worker(json_t *order, int fd)
{
	const struct seal_request args = DECODE(seal_request, order);
	char error[CKPT_ERROR_MAX] = "";
	_free_ char *place = must(strdup(migration.dir));
	struct ckpt_sealed s;
	int err = ckpt_seal(migration.dir, args.to, args.about, &s, error);

	if (err < 0)
		return migrate_report(err, 0, error);
	if (args.versions)
		ckpt_prune(dirname(place), field_text(args.about, "app"), s.number, args.versions);
	worker_reply(ENCODE(seal_reply, .bytes = s.bytes, .number = s.number, .crc = s.crc));
	return 0;
}

/* Forgets the image directory without removing it, because it is now a checkpoint. */
static bool on_sealed(json_t *answer)
{
	const struct seal_reply sealed = DECODE(seal_reply, answer);
	char *slash = strrchr(migration.dir, '/');

	if (migration.rounds) {
		snprintf(last.version, sizeof(last.version), "%.*s/%u", (int)(slash - migration.dir),
			 migration.dir, sealed.number);
		last.crc = sealed.crc;
	}
	migration.dir[0] = '\0';
	migrate_drop_images();
	return false;
}

void op_seal(struct supervisor_request rq, const struct seal_request *args, int fd)
{
	if (!migrate_begin_if(rq, migrate_images_complete(), "a completed dump"))
		return;
	if (!args->to || *args->to != '/' || !json_is_object(args->about)) {
		migrate_answer_error(nullptr, "malformed request");
		return;
	}
	migrate_mover(seal_worker, json_incref(args->json), open("/dev/null", O_RDONLY | O_CLOEXEC),
		      on_sealed);
}

/* ---- Reading ---- */

static int load_worker(json_t *order, int fd)
{
	char error[CKPT_ERROR_MAX] = "";
	unsigned int rounds = 0;
	uint64_t bytes = 0;
	int err = ckpt_load(DECODE(load_request, order).from ?: "", migration.dir, &rounds, &bytes, error);

	if (err < 0)
		return migrate_report(err, bytes, error);
	worker_reply(ENCODE(load_reply, .bytes = bytes, .rounds = rounds));
	return 0;
}

/* Assembles the data directories from the iterations, as if these had been received one by one. */
static bool on_loaded(json_t *answer)
{
	unsigned int rounds = DECODE(load_reply, answer).rounds;

	migration.from_checkpoint = true;
	if (rounds && run.opts.n_data) {
		migrate_unpack(rounds, answer);
		return true;
	}
	migration.rounds = rounds;
	return false;
}

void op_load(struct supervisor_request rq, const struct load_request *args, int fd)
{
	int err;

	if (!migrate_begin_if(rq, run.ns.init >= 0, "a supervisor that is waiting for images"))
		return;
	if (is_in_data(args->from ?: "")) {
		migrate_answer_error("move the checkpoint out of that directory",
				     "the checkpoint is in a data directory that the restore would replace");
		return;
	}
	migration.before = run.state;
	migrate_adopt_plan(&args->plan);
	err = migrate_take_dir(&args->plan);
	if (err < 0) {
		migrate_answer_error("use a directory under /run", strerror(-err));
		return;
	}
	migration.program = json_incref(args->program);
	migrate_mover(load_worker, json_incref(args->json), open("/dev/null", O_RDONLY | O_CLOEXEC),
		      on_loaded);
}
