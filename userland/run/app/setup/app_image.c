// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/setup/app_image.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "ckpt/root/mount.h"
#include "ckpt/root/sandbox_mounts.h"
#include "userland/lib/image/layers.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/options/volume_option.h"
#include "userland/run/app/run.h"
#include "userland/run/app/setup/host_name.h"
#include "userland/run/app/start/start_record.h"
#include "userland/run/image/description.h"
#include "userland/run/image/volumes.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "ckpt/root/app_volume.h"

static struct image_scratch scratch = {.lock = -1};
static int file = -1; /* netd does not remove an image that is open */

bool app_image_keeps_volumes(const struct run_opts *o, json_t *description)
{
	return json_object_get(o->settings, "no-data") ||
	       image_volumes_are_kept(description, o->service ? o->name : nullptr,
				      !o->share && !volume_option_name(o));
}

/*
 * As with `podman run --rm`, the volumes of a job or a foreground program end with it. A service that an earlier release
 * has stored must still start after a crash or a failover.
 */
static bool may_start(const struct run_opts *o, json_t *description)
{
	json_t *unmounted = json_object_get(description, "unmounted");

	if (o->detach && !o->job && !o->image_options.has_run)
		return app_image_keeps_volumes(o, description);
	for (size_t i = 0; !json_object_get(o->settings, "no-data") && i < json_array_size(unmounted); i++)
		log_warn("the image declares the volume %s, whose files are lost when the application exits; "
			 "add --data to keep them",
			 field_text(json_array_get(unmounted, i), "place"));
	return true;
}

int app_image_capture(void)
{
	struct run_opts *o = &run.opts;
	struct image_start start;
	int err;

	if (image_describe(&o->image_options, o->user, o->cmd, &start) < 0 ||
	    !may_start(o, start.description))
		return -EINVAL;
	err = start_record_capture_image(o, &start);
	if (err < 0)
		run_say("error: cannot record how %s is started: %s; check the free memory", o->name,
			strerror(-err));
	json_decref(start.description);
	json_decref(start.cmd);
	json_decref(start.env);
	return err;
}

static void set_volume_sources(struct run_opts *o)
{
	json_t *mount, *index;
	size_t i;

	json_array_foreach(json_object_get(o->image, "mounts"), i, mount)
	{
		index = json_object_get(mount, "data");
		if (index && (size_t)json_integer_value(index) < (size_t)o->n_data)
			json_object_set_new(mount, "source", json_string(o->data[json_integer_value(index)]));
	}
}

/* The program could replace the volume with a symlink that belongs to root, which migrations would follow. */
static bool mount_contains_volume(const struct run_opts *o)
{
	const char *kind, *source;
	json_t *mount;
	size_t i;

	json_array_foreach(json_object_get(o->image, "mounts"), i, mount)
	{
		char real[PATH_MAX];

		if (json_unpack(mount, "{ss ss}", "kind", &kind, "source", &source) < 0 ||
		    strcmp(kind, "bind") || !realpath(source, real))
			continue;
		for (char **dir = o->data; dir && *dir; dir++) {
			if (strlen(real) >= strlen(*dir) || (real[1] && !data_dirs_overlap(real, *dir)))
				continue;
			run_say("error: --mount %s contains the data directory %s; add :ro, or mount less",
				source, *dir);
			return true;
		}
	}
	return false;
}

/* The options of ssi-run take precedence over the image's settings. */
static int take_healthcheck(struct run_opts *o)
{
	json_t *check = json_object_get(o->image, "health");
	struct health_spec *h = &o->health, of_image = {0};

	if (!o->image_options.health)
		return 0;
	if (check && !h->what) {
		health_from_json(&of_image, check);
		if (!of_image.what) {
			run_say("error: the image's HEALTHCHECK is too long; use --health");
			return -EINVAL;
		}
		h->what = of_image.what;
		h->interval_ms = h->interval_ms ?: of_image.interval_ms;
		h->timeout_ms = h->timeout_ms ?: of_image.timeout_ms;
		h->failures = h->failures ?: of_image.failures;
	}
	health_defaults(h);
	return 0;
}

int app_image_begin(void)
{
	struct run_opts *o = &run.opts;
	char *layer;

	if (!start_record_image())
		return 0;
	o->image = json_loads(start_record_image(), 0, nullptr);
	if (image_provide(o->image) < 0)
		return -ENOENT;
	if (mount_contains_volume(o) || take_healthcheck(o) < 0)
		return -EINVAL;
	set_volume_sources(o);
	json_object_set_new(o->image, "layout", json_integer(IMAGE_LAYOUT_RUNTIME));
	json_object_set_new(o->image, "setuid_filter",
			    json_true()); /* a program of an earlier release may rely on openat2() */
	image_scratch_name(&scratch);
	layer = must_format("%s/" IMAGE_UPPER, scratch.dir);
	opts_append_data(o, layer);
	return json_object_set_new(o->image, "layer", json_string(layer)) < 0 ? -ENOMEM : 0;
}

static int claim_layer(void)
{
	json_t *image = run.opts.image;
	json_t *user = json_pack("{ss sO* sO* ss}", "app", run.opts.name, "reference",
				 json_object_get(image, "reference"), "digest",
				 json_object_get(image, "digest"), "file", image_root.file);
	_free_ char *note = json_dumps(user, JSON_COMPACT);
	int err;

	json_decref(user);
	snprintf(scratch.dir, sizeof(scratch.dir), "%.*s",
		 (int)(strrchr(image_root.layer, '/') - image_root.layer), image_root.layer);
	err = note ? image_scratch_claim(&scratch, note) : -ENOMEM;
	if (err == 0 && mkdir(image_root.layer, 0700) == 0)
		return chmod(image_root.layer, 0755) < 0 ? -errno : 0;
	return err ?: errno == EEXIST ? 0 : -errno;
}

int app_image_claim(void)
{
	const char *layer = field_string(run.opts.image, "layer");
	int err;

	if (!run.opts.image || (scratch.lock >= 0 && layer && data_dirs_overlap(scratch.dir, layer)))
		return 0;
	app_image_release(); /* a job that was queued here has started elsewhere, with another layer */
	err = image_select(run.opts.image) ?: claim_layer();
	if (err < 0) {
		run_say("error: cannot create the writable layer of %s in " IMAGE_LAYERS
			": %s; check the free space there",
			run.opts.name, strerror(-err));
		app_image_release();
		return err;
	}
	image_root.hosts_entry = host_name_entry();
	image_root.uid = run.opts.uid;
	image_root.gid = run.opts.gid;
	file = open(image_root.file, O_RDONLY | O_CLOEXEC);
	return 0;
}

static int set_up_sandbox(char error[CKPT_ERROR_MAX])
{
	int err = sandbox_bind_mounts(error);

	if (!err && (err = start_record_write_credentials(&run.opts)))
		snprintf(error, CKPT_ERROR_MAX, "cannot provide the unit's credentials: %s", strerror(-err));
	return err ?: sandbox_apply_mount_attrs(error);
}

/* The helper stays out of the PID namespace, where it would take the PID that the program must get. */
static int mount_in_child(int report)
{
	char error[CKPT_ERROR_MAX] = "cannot enter the application's namespaces";
	const pid_t waiting = run.ns.nested ? run.ns.first : 0; /* see start_at_data.c */
	_close_ int init = pidfd_open(run.ns.init, 0);

	if (setns(init, CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWCGROUP) == 0 &&
	    rootfs_mount_data_independent_parts(error) == 0 &&
	    rootfs_mount_volume_and_assemble_root(error) == 0 && set_up_sandbox(error) == 0 &&
	    (!waiting || rootfs_mount_proc(waiting, false, error) == 0))
		return 0;
	write(report, error, strlen(error));
	return 1;
}

/* Access control lists may grant what the mode denies, so this is only a warning. */
static void warn_if_read_only(const struct run_opts *o, const char *dir)
{
	struct stat st;

	if (!o->uid || stat(dir, &st) < 0 || st.st_uid == o->uid || st.st_mode & (S_IWGRP | S_IWOTH))
		return;
	run_say("warning: the %s user cannot write to %s; run: chown -R %u:%u %s",
		o->image ? "image's" : "application's", dir, o->uid, o->gid, dir);
}

int app_image_mount(void)
{
	char error[CKPT_ERROR_MAX] = "cannot start a process that mounts the image";
	int report[2], status;
	json_t *shown;
	pid_t pid;

	if (!run.opts.image && !app_volume.name && !app_sandbox.n)
		return 0;
	if (pipe2(report, O_CLOEXEC) < 0)
		return -errno;
	pid = fork();
	if (pid == 0)
		_exit(mount_in_child(report[1]));
	close(report[1]);
	status = child_wait(pid);
	if (status) {
		ssize_t n = read(report[0], error, sizeof(error) - 1);

		shown = jsonline_string(error, n > 0 ? (size_t)n : sizeof(error));
		run_say("error: %s", json_string_value(shown));
		json_decref(shown);
	}
	close(report[0]);
	for (int i = 0; !status && i < opts_n_volumes(&run.opts); i++)
		warn_if_read_only(&run.opts, run.opts.data[i]);
	return status ? -ECANCELED : 0;
}

/* netd keeps an unused image for a while after the time of its directory, as a restart requires. */
static void release_file(void)
{
	_free_ char *path = must(strdup(image_root.file));

	utimensat(AT_FDCWD, dirname(path), nullptr, 0);
	close(take_fd(file));
}

/* A grandchild deletes the layer, so that neither the supervisor nor a reader of its output has to wait. */
void app_image_release(void)
{
	if (scratch.lock < 0)
		return;
	image_scratch_release(&scratch);
	if (file >= 0)
		release_file();
	if (!child_fork_detached())
		return;
	run_to_null(0, 2);
	close_range(3, ~0U, 0);
	image_scratch_sweep();
	_exit(0);
}

void app_image_open_pipe(int pipe)
{
	if (run.opts.image)
		fchmod(pipe, 0666);
}

int app_image_signal(int sig)
{
	return sig == SIGTERM ? (int)field_int(run.opts.image, "stop") ?: sig : sig;
}

const char *app_image_workdir(void)
{
	return run.opts.image ? field_string(run.opts.image, "workdir") ?: "/" : nullptr;
}
