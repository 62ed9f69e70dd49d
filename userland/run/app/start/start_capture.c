// SPDX-License-Identifier: GPL-2.0
/* Creates the start record from this process or from a running application; see start_record.h. */
#include "userland/run/app/start/start_record.h"

#include <errno.h>
#include <fnmatch.h>
#include <linux/ioprio.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

struct draft {
	FILE *file;
	char *text;
	size_t len;
};

__attribute__((format(printf, 2, 3))) static void put(struct draft *d, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vfprintf(d->file, fmt, ap);
	va_end(ap);
	fputc('\0', d->file);
}

static int draft_begin(struct draft *d, const struct run_opts *o)
{
	d->file = must(open_memstream(&d->text, &d->len));
	put(d, "cwd=%s", o->cwd);
	put(d, "uid=%u", o->uid);
	put(d, "gid=%u", o->gid);
	put(d, "home=%s", o->localhost);
	return 0;
}

static int draft_end(struct draft *d, struct run_opts *o)
{
	bool failed = ferror(d->file);

	if (fclose(d->file) == 0 && !failed)
		return start_record_adopt(d->text, d->len, o);
	free(d->text);
	return -ENOMEM;
}

static void put_command(struct draft *d, char *const *cmd)
{
	for (; *cmd; cmd++)
		put(d, "arg=%s", *cmd);
}

/* Copies the rest of the first line of /proc/PID/FILE that begins with `prefix`. */
static void put_line(struct draft *d, const char *key, pid_t pid, const char *file, const char *prefix)
{
	_procfs_ struct procfs p = procfs_open(pid, file);

	while (procfs_next_line(&p)) {
		if (strncmp(p.line, prefix, strlen(prefix)) == 0) {
			put(d, "%s=%s", key, p.line + strlen(prefix));
			return;
		}
	}
}

/* An unrestricted process gets no entries, so that it can use all CPUs of a larger node. */
static void put_cpus(struct draft *d, pid_t pid)
{
	cpu_set_t cpus;

	if (sched_getaffinity(pid, sizeof(cpus), &cpus) < 0 ||
	    CPU_COUNT(&cpus) >= sysconf(_SC_NPROCESSORS_ONLN))
		return;
	for (int i = 0; i < CPU_SETSIZE; i++)
		if (CPU_ISSET(i, &cpus))
			put(d, "cpu=%d", i);
}

static void put_priorities(struct draft *d, pid_t pid)
{
	long ioprio = syscall(SYS_ioprio_get, IOPRIO_WHO_PROCESS, pid);
	int policy = sched_getscheduler(pid), nice;
	struct sched_param param;

	errno = 0;
	nice = getpriority(PRIO_PROCESS, (id_t)pid);
	if (!errno)
		put(d, "nice=%d", nice);
	if (policy >= 0 && sched_getparam(pid, &param) == 0)
		put(d, "scheduler=%d %d", policy, param.sched_priority);
	if (ioprio >= 0)
		put(d, "ioprio=%ld", ioprio);
}

/* PID 0 means this process. */
static void put_attributes(struct draft *d, pid_t pid)
{
	struct rlimit limit;

	for (int i = 0; i < RLIM_NLIMITS; i++)
		if (procfs_limit(pid, i, &limit))
			put(d, "limit=%d %llu %llu", i, (unsigned long long)limit.rlim_cur,
			    (unsigned long long)limit.rlim_max);
	put_priorities(d, pid);
	put_line(d, "inherited_groups", pid, "status", "Groups:\t");
	put_line(d, "bounding_set", pid, "status", "CapBnd:\t");
	put_line(d, "personality", pid, "personality", "");
	put_line(d, "umask", pid, "status", "Umask:\t");
	put_line(d, "no_new_privs", pid, "status", "NoNewPrivs:\t");
	put_line(d, "oom", pid, "oom_score_adj", "");
	put_cpus(d, pid);
}

/* The first entry of a key counts, except that all limits are applied in order. */
static void put_own_attributes(struct draft *d, json_t *settings, pid_t pid)
{
	json_t *ulimits = json_object_get(settings, "ulimit");
	json_int_t soft, hard;
	int resource;

	if (json_object_get(settings, "umask"))
		put(d, "umask=%o", (int)field_int(settings, "umask"));
	if (json_object_get(settings, "nice"))
		put(d, "nice=%d", (int)field_int(settings, "nice"));
	if (json_object_get(settings, "oom-score-adj"))
		put(d, "oom=%d", (int)field_int(settings, "oom-score-adj"));
	if (field_true(settings, "no-new-privileges"))
		put(d, "no_new_privs=1");
	if (pid) { /* ssi-init applies the privileges of a unit later */
		put_line(d, "bounding_set", 0, "status", "CapBnd:\t");
		put_line(d, "no_new_privs", 0, "status", "NoNewPrivs:\t");
	}
	put_attributes(d, pid);
	for (size_t i = 0; !json_unpack(json_array_get(ulimits, i), "[i I I]", &resource, &soft, &hard); i++)
		put(d, "limit=%d %llu %llu", resource, (unsigned long long)soft, (unsigned long long)hard);
}

static void put_strings(struct draft *d, const char *key, json_t *list)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		put(d, "%s=%s", key, json_string_value(json_array_get(list, i)));
}

static void put_sandbox(struct draft *d, const struct unit_start *unit)
{
	const char *path;
	json_t *content;

	if (unit->mounts)
		put(d, "mounts=%s", unit->mounts);
	if (unit->confinement)
		put(d, "confinement=%s", unit->confinement);
	json_object_foreach(unit->credentials, path, content)
		put(d, "credential=%s %s", json_string_value(content), path);
}

static void put_invocation(struct draft *d, const struct run_opts *o, const struct unit_start *unit)
{
	if (json_array_size(unit->cmd))
		put_strings(d, "arg", unit->cmd);
	else
		put_command(d, o->cmd);
	for (char **variable = environ; !unit->env && *variable; variable++)
		put(d, "env=%s", *variable);
	if (o->user && !unit->env) { /* later variables replace earlier ones */
		put(d, "env=HOME=%s", o->home);
		put(d, "env=SHELL=%s", o->shell);
		put(d, "env=USER=%s", o->user);
		put(d, "env=LOGNAME=%s", o->user);
	}
	put_strings(d, "env", unit->env);
	put_strings(d, "env", o->image_options.env_files);
	put_strings(d, "env", o->image_options.env);
}

int start_record_capture_unit(struct run_opts *o, const struct unit_start *unit)
{
	struct draft d;
	int err = draft_begin(&d, o);

	if (err < 0)
		return err;
	if (o->user)
		put(&d, "groups=%s", o->groups);
	put_invocation(&d, o, unit);
	put_own_attributes(&d, o->settings, unit->probe);
	put_line(&d, "ignored", unit->probe, "status", "SigIgn:\t");
	put_sandbox(&d, unit);
	return draft_end(&d, o);
}

int start_record_revise(struct run_opts *o, const struct unit_start *unit)
{
	size_t len;
	const char *old = start_record_text(&len);
	struct draft d;

	d.file = must(open_memstream(&d.text, &d.len));
	put_invocation(&d, o, unit);
	for (const char *entry = old; entry < old + len; entry += strlen(entry) + 1)
		if (fnmatch("@(arg|env)=*", entry, FNM_EXTMATCH) || !fnmatch("env=INVOCATION_ID=*", entry, 0))
			put(&d, "%s", entry);
	return draft_end(&d, o);
}

int start_record_capture(struct run_opts *o)
{
	return start_record_capture_unit(o, &(struct unit_start){0});
}

int start_record_capture_image(struct run_opts *o, const struct image_start *image)
{
	_free_ char *description = json_dumps(image->description, JSON_COMPACT);
	struct draft d;
	int err;

	o->uid = image->user.uid;
	o->gid = image->user.gid;
	strcpy(o->cwd, "/");
	err = description ? draft_begin(&d, o) : -ENOMEM;
	if (err < 0)
		return err;
	put(&d, "image=%s", description);
	put(&d, "groups=%s", image->user.groups);
	put_strings(&d, "arg", image->cmd);
	put_strings(&d, "env", image->env);
	put_own_attributes(&d, o->settings, 0);
	return draft_end(&d, o);
}

/* ---- Applications whose images lack a start record ---- */

/* Reads the next word of a file such as cmdline or environ into p->line. */
static bool next_word(struct procfs *p)
{
	return p->file && getdelim(&p->line, &p->size, '\0', p->file) > 0;
}

/* Skips the remains of a process title, and the variable that is meant for ssi-init only. */
static void put_environment_of(struct draft *d, pid_t pid)
{
	_procfs_ struct procfs p = procfs_open(pid, "environ");

	while (next_word(&p)) {
		size_t name = strcspn(p.line, "= ");

		if (name && p.line[name] == '=' && strncmp(p.line, SSI_AWAIT "=", sizeof(SSI_AWAIT)))
			put(d, "env=%s", p.line);
	}
}

/*
 * The ssi-init that started the program still has everything that the program inherited, and its command line
 * is "ssi-init UID GID GROUPS CMD...". Returns false for one that a migration started, which has only a PID
 * as its argument.
 */
static bool put_original_init(struct draft *d, pid_t init)
{
	_procfs_ struct procfs p = procfs_open(init, "cmdline");

	for (int i = 0; i < 4; i++)
		if (!next_word(&p))
			return false;
	if (strcmp(p.line, "-"))
		put(d, "groups=%s", p.line);
	while (next_word(&p))
		put(d, "arg=%s", p.line);
	put_environment_of(d, init);
	put_attributes(d, init);
	put_line(d, "ignored", init, "status", "SigIgn:\t");
	return true;
}

static void put_groups_of(struct draft *d, pid_t pid, gid_t gid)
{
	int64_t group;

	fprintf(d->file, "groups=%u", gid);
	for (int i = 0; (group = procfs_status(pid, "Groups", i, -1)) >= 0; i++)
		if (group != gid)
			fprintf(d->file, ",%u", (gid_t)group);
	fputc('\0', d->file);
}

/* A program that has given up root must not choose the environment of commands that run as root. */
static bool gave_up_root(const struct run_opts *o, pid_t program)
{
	for (int column = 0; column < 3; column++) /* the real, effective and saved UID */
		if (procfs_status(program, "Uid", column, -1) == 0)
			return false;
	return o->uid == 0;
}

int start_record_reconstruct(struct run_opts *o, pid_t init, pid_t program)
{
	struct draft d;
	int err = draft_begin(&d, o);

	if (err < 0)
		return err;
	if (init > 0 && put_original_init(&d, init))
		return draft_end(&d, o);
	put(&d, "uncertain=");
	put_command(&d, o->cmd);
	put(&d, "env=PATH=" DEFAULT_PATH);
	if (program <= 0 || gave_up_root(o, program))
		program = -1; /* no process, because 0 would mean this one */
	if (o->uid)
		put_groups_of(&d, program, o->gid);
	put_environment_of(&d, program);
	put_attributes(&d, program);
	return draft_end(&d, o);
}
