/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The start record says how the application was first started: its exact command line, environment,
 * directory, user, resource limits and the other attributes that it inherited from ssi-run. Restarts and
 * health commands use the record, because a running program may overwrite /proc/PID/environ, and the supervisor
 * has an environment of its own. The other options of ssi-run are in the hello.
 *
 * The record is a sequence of NUL-terminated KEY=VALUE entries, and readers ignore unknown keys. The
 * environment can hold secrets, so the record is stored only with the images and never passes through the
 * supervisor protocol. It is applied only in child processes, never to the supervisor, which runs as root.
 */
#ifndef SSI_RUN_START_RECORD_H
#define SSI_RUN_START_RECORD_H

#include <stddef.h>
#include <sys/types.h>

#include "userland/run/app/options/opts.h"
#include "userland/run/image/description.h"

#define START_RECORD_MAX (16 << 20) /* execve() accepts at most 6 MiB of arguments and environment */

/* ---- start_record.c: storage. Functions that return int return 0 or -errno. ---- */

bool start_record_exists(void);
/* Returns true if the record was reconstructed from a program that may have changed what it inherited. */
bool start_record_is_uncertain(void);

/* Returns the description of the application's image as JSON text, or NULL. */
const char *start_record_image(void);

/* Replaces the record with `text`, which it takes over. Copies the command, directory and user to `o`, and selects the sandbox. */
int start_record_adopt(char *text, size_t len, struct run_opts *o);
/* Like start_record_adopt(), with the contents of the file `fd`. */
int start_record_read(int fd, struct run_opts *o);
const char *start_record_text(size_t *len);
/* Returns a new file in memory that contains the record, or -errno. */
int start_record_fd(void);
/* Store the record in an image directory, and read it back. Images from older releases give -ENOENT. */
int start_record_export(const char *dir);
int start_record_import(const char *dir, struct run_opts *o);

/* Replaces this process's environment. The variables that lead to the supervisor's sockets are kept. */
void start_record_set_environment(void);
/* Returns the value that the program gets, or NULL. */
const char *start_record_getenv(const char *name);
/*
 * Applies everything but the environment, the directory and --user to this process. With `warn`, limits that
 * this node cannot grant are reported on stderr.
 */
void start_record_set_attributes(bool warn);
/* Sets the variables with which ssi-init applies the sandbox, or removes them. */
void start_record_pass_sandbox(void);
/* Writes the unit's credentials into the private directory of the sandbox. Returns 0 or -errno. */
int start_record_write_credentials(const struct run_opts *o);
/* Changes to the application's directory. Call it as root. Returns 0 or -errno. */
int start_record_enter_directory(const struct run_opts *o);

/* ---- start_capture.c: creation ---- */

/* What systemd has computed for a unit; see run/unit/probe.h. */
struct unit_start {
	pid_t probe;	     /* a process with the unit's limits and attributes */
	json_t *cmd, *env;   /* arrays of strings */
	json_t *credentials; /* {PATH: content in hexadecimal} */
	char *mounts;	     /* see lib/kernel/sandbox.h */
	char *confinement;   /* see INIT_CONFINEMENT; NULL without a sandbox */
};

/* Records this process as the start of the application. Call before changing any signal disposition. */
int start_record_capture(struct run_opts *o);
/* Like start_record_capture(), but the process provides only what the unit does not. */
int start_record_capture_unit(struct run_opts *o, const struct unit_start *unit);
/* Replaces the command and the environment with those of a later probe. */
int start_record_revise(struct run_opts *o, const struct unit_start *unit);
/* Like start_record_capture(), with the command, environment and user of an image. */
int start_record_capture_image(struct run_opts *o, const struct image_start *image);
/*
 * Reconstructs the record of an application that an older release supervised, from the host PIDs of its
 * ssi-init and its main process.
 */
int start_record_reconstruct(struct run_opts *o, pid_t init, pid_t program);

#endif
