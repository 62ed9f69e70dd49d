// SPDX-License-Identifier: GPL-2.0
/*
 * Checks that this node can run an incoming application: CPU features, addresses, users and directories.
 * CPU features matter because programs detect them only once, at startup.
 */
#include "move_check.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "userland/netd/moves/move.h"
#include "userland/netd/moves/move_groups.h"
#include "move_kernel.h"
#include "move_locks.h"
#include "userland/netd/moves/program/move_program.h"
#include "userland/netd/moves/move_service.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/cpu.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/proto/supervisor.h"
#include "userland/lib/image/layers.h"
#include "move_image.h"

#define REFUSALS_MAX 64
/* concurrent checks; a file system may hang, and the same thread pool writes the Raft log */
#define CHECKS_MAX 8

static int checks; /* checks in progress; event loop thread only */

void move_refuse(json_t *list, const char *path, const char *remedy, const char *reason)
{
	if (json_array_size(list) < REFUSALS_MAX)
		json_array_append_new(list, json_pack("{s:s s:i s:s s:i s:s}", "reason", reason, "fd", -1,
						      "path", path, "pid", 0, "remedy", remedy));
}

/* ---- CPU ---- */

static void check_cpu(json_t *refusals, json_t *wanted)
{
	json_t *have = json_object(), *own = cpu_features(), *flag;
	char missing[160] = "", reason[256];
	size_t i;

	json_array_foreach(own, i, flag) json_object_set_new(have, json_string_value(flag), json_true());
	json_array_foreach(wanted, i, flag)
	{
		const char *name = json_string_value(flag);
		size_t len = strlen(missing);

		if (name && !json_object_get(have, name) && len + strlen(name) + 2 < sizeof(missing))
			snprintf(missing + len, sizeof(missing) - len, "%s%s", len ? " " : "", name);
	}
	json_decref(own);
	json_decref(have);
	if (!*missing)
		return;
	snprintf(reason, sizeof(reason), "the target's CPU lacks features that the application may use: %s",
		 missing);
	move_refuse(refusals, "",
		    "migrate it to a node with the same CPU model, or start it on the target node", reason);
}

/* ---- addresses, users --------------------------------------------------------------------------- */

static void check_interface(json_t *refusals, const char *name, json_t *on)
{
	const char *reason = move_groups_refuse(on);

	if (reason)
		move_refuse(refusals, name,
			    "have it join the group on the VIP's interface, or create an interface with this "
			    "name on the target node",
			    reason);
}

/* A socket bound to another node's address cannot be recreated on this node. */
static void check_address(json_t *refusals, const char *text)
{
	struct sockaddr_in in = {.sin_family = AF_INET};
	struct sockaddr_in6 six = {.sin6_family = AF_INET6};
	bool four = inet_pton(AF_INET, text, &in.sin_addr) == 1;
	_close_ int fd = -1;

	if (!four && inet_pton(AF_INET6, text, &six.sin6_addr) != 1)
		return;
	fd = socket(four ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd >= 0 && bind(fd, four ? (void *)&in : (void *)&six, four ? sizeof(in) : sizeof(six)) < 0 &&
	    errno == EADDRNOTAVAIL)
		move_refuse(
			refusals, text,
			"use the VIP, which migrates with the application, for its listeners, its clients "
			"and its outgoing connections (no --source node)",
			"the application has a socket with this address, which the target node does not "
			"have");
}

/*
 * A loopback service that the application sends datagrams to is a separate program on each node, so it must
 * run here too.
 */
static void check_service(json_t *refusals, const char *where, json_t *service)
{
	const char *taker = json_string_value(json_object_get(service, "taker"));
	char reason[256];

	if (service_taken(where))
		return;
	snprintf(reason, sizeof(reason),
		 "the application sends datagrams to %.80s at this address, but nothing receives them "
		 "on the target node",
		 taker ?: "a program");
	move_refuse(refusals, where, "start the same service on the target node", reason);
}

/* Processes and files store the UID, not the user name, so the UID must match. */
static void check_user(json_t *refusals, const char *name, json_t *user)
{
	json_int_t uid = json_integer_value(json_object_get(user, "uid"));
	struct passwd pw, *there = NULL;
	char buf[4096], reason[256];

	if (getpwnam_r(name, &pw, buf, sizeof(buf), &there) || !there || pw.pw_uid == (uid_t)uid)
		return;
	snprintf(reason, sizeof(reason),
		 "user %.64s has UID %u on the target node, not %lld, so it would not own its files", name,
		 pw.pw_uid, (long long)uid);
	move_refuse(refusals, "", "give the user the same UID on all nodes: usermod -u, then chown its files",
		    reason);
}

/*
 * Returns a process whose working directory is `dir`, or 0. Databases typically use their data directory
 * that way.
 */
static pid_t process_with_cwd(const struct stat *dir)
{
	DIR *d = opendir("/proc");
	char cwd[32 + NAME_MAX];
	struct dirent *e;
	struct stat st;
	pid_t pid = 0;

	while (d && !pid && (e = readdir(d))) {
		snprintf(cwd, sizeof(cwd), "/proc/%s/cwd", e->d_name);
		if (*e->d_name >= '0' && *e->d_name <= '9' && stat(cwd, &st) == 0 &&
		    st.st_ino == dir->st_ino && st.st_dev == dir->st_dev)
			pid = (pid_t)atol(e->d_name);
	}
	if (d)
		closedir(d);
	return pid;
}

/*
 * Check that the directory can be created. The copy is assembled next to its final location, and missing
 * parents are created. A file system that reports no blocks has no size limit.
 */
static void check_creatable(json_t *refusals, const char *dir)
{
	char above[PATH_MAX], *slash;
	struct statvfs vfs = {};
	struct stat st;
	int err;

	snprintf(above, sizeof(above), "%s", dir);
	do {
		slash = strrchr(above, '/');
		slash[slash == above] = '\0'; /* keep the leading "/" */
		err = stat(above, &st) < 0 ? errno : 0;
	} while (err && slash != above);
	if (!err && !S_ISDIR(st.st_mode))
		err = ENOTDIR;
	else if (!err && statvfs(above, &vfs) == 0 && vfs.f_flag & ST_RDONLY)
		err = EROFS;
	else if (!err && vfs.f_blocks && !vfs.f_bavail)
		err = ENOSPC;
	if (err)
		move_refuse(refusals, above,
			    err == ENOSPC  ? "free some space on the target node"
			    : err == EROFS ? "mount it read-write on the target node"
					   : "make it a directory that root can write to",
			    strerror(err));
}

/* The directory is not here. If it was migrated again, root's symlink NODE:DIR names its next node. */
static void refuse_missing_data(json_t *refusals, const char *dir)
{
	char link[PATH_MAX] = "", node[64], reason[128], remedy[2 * PATH_MAX + 256];
	struct stat st;
	int at = 0;

	if (lstat(dir, &st) == 0 && st.st_uid == geteuid() && readlink(dir, link, sizeof(link) - 1) > 0)
		sscanf(link, "%63[A-Za-z0-9._-]:%n", node, &at);
	if (!at || strcmp(link + at, dir) != 0) {
		move_refuse(refusals, dir,
			    "`ls -l` on the other nodes shows which one has the directory; start the "
			    "application there",
			    "the directory does not exist on the target node");
		return;
	}
	snprintf(reason, sizeof(reason), "the directory was migrated again, to %s", node);
	snprintf(remedy, sizeof(remedy), "start the application on %s, or run `ln -sfn %s %s` and try again",
		 node, link, dir);
	move_refuse(refusals, dir, remedy, reason);
}

/* The incoming directory replaces the existing one, which must therefore be unused. */
void move_check_data(json_t *refusals, const char *dir, const char *app, bool there)
{
	char reason[128 + NAME_MAX], other[NAME_MAX + 1];
	struct statx sx;
	struct stat st;
	pid_t pid = lstat(dir, &st) == 0 && S_ISDIR(st.st_mode) ? process_with_cwd(&st) : 0;

	if (data_dirs_taken(dir, app, other)) {
		snprintf(reason, sizeof(reason), "application %s uses this directory, or a part of it",
			 other);
		move_refuse(refusals, dir, "start one of the two with a different --data directory", reason);
	} else if (pid) {
		snprintf(reason, sizeof(reason), "this is the working directory of process %d", (int)pid);
		move_refuse(
			refusals, dir,
			"stop that process or give it another directory: the application needs exclusive use",
			reason);
	}
	if (there && !image_is_layer(dir)) { /* the target creates a new layer */
		if (lstat(dir, &st) < 0 || !S_ISDIR(st.st_mode))
			refuse_missing_data(refusals, dir);
		else if (lgetxattr(dir, DATA_UNSETTLED, NULL, 0) >= 0)
			move_refuse(refusals, dir, DATA_UNSETTLED_REMEDY, DATA_UNSETTLED_REASON);
		return;
	}
	check_creatable(refusals, dir);
	if (statx(AT_FDCWD, dir, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &sx) == 0 &&
	    (sx.stx_attributes & STATX_ATTR_MOUNT_ROOT))
		move_refuse(refusals, dir,
			    "unmount it on the target node, or start the application with --data for a "
			    "subdirectory",
			    "a --data directory is a mount point on the target node and cannot be replaced");
}

struct check_job {
	uv_work_t work;
	json_t *cpu, *files, *data, *image, *program, *there, *refusals,
		*notes; /* private copies for the worker thread */
	char app[APP_NAME_MAX];
	bool data_there;
	move_check_fn *done;
	void *arg;
};

static void check_work(uv_work_t *work)
{
	struct check_job *job = work->data;
	const char *path;
	json_t *file, *dir;
	size_t i;

	if (job->cpu)
		check_cpu(job->refusals, job->cpu);
	if (job->program)
		job->there = move_program_locate(job->program, job->files, job->refusals);
	move_image_check(job->refusals, job->image);
	move_locks_skip_leased(job->files, job->notes);
	json_object_foreach(job->files, path, file)
	{
		if (*path == '/')
			move_check_content(job->refusals, job->notes, path, file);
		if (strlen(path) < PATH_MAX && strchr("/|=", *path))
			move_check_file(job->refusals, job->files, job->app, path, file);
		else if (*path == '+')
			move_check_closed(job->notes, job->app, path + 1, file);
		else if (*path == ':')
			check_service(job->refusals, path + 1, file);
		else if (*path == '%')
			check_interface(job->refusals, path + 1, file);
		else if (*path == '!')
			move_check_sysctl(job->refusals, path + 1, file);
		else if (*path == '?')
			move_check_exists(job->refusals, path + 1, file);
		else if (*path == '~')
			check_user(job->refusals, path + 1, file);
		else
			check_address(job->refusals, path);
	}
	json_array_foreach(job->data, i, dir) if (json_is_string(dir))
		move_check_data(job->refusals, json_string_value(dir), job->app, job->data_there);
}

static void on_check_done(uv_work_t *work, int status)
{
	struct check_job *job = work->data;

	(void)status;
	checks--;
	job->done(job->arg, job->refusals, job->notes, job->there);
	json_decref(job->cpu);
	json_decref(job->files);
	json_decref(job->data);
	json_decref(job->image);
	json_decref(job->program);
	json_decref(job->there);
	json_decref(job->refusals);
	json_decref(job->notes);
	free(job);
}

void move_omit_init(json_t *files)
{
	static const char own[] = "/netssi/ssi-init";
	const char *path;
	json_t *file;
	void *next;

	json_object_foreach_safe(files, next, path, file)
	{
		size_t len = strlen(path), end = strlen(own);

		if (len > end && strcmp(path + len - end, own) == 0)
			json_object_del(files, path);
	}
}

bool move_follows_data(json_t *desc)
{
	const char *node = json_string_value(json_object_get(desc, "data_node"));

	return node && *node;
}

void move_check(struct netd *n, const struct move_needs *needs, move_check_fn *done, void *arg)
{
	struct check_job *job = checks < CHECKS_MAX ? calloc(1, sizeof(*job)) : NULL;
	json_t *busy;

	if (job) {
		checks++;
		job->work.data = job;
		job->done = done;
		job->arg = arg;
		job->cpu = json_deep_copy(needs->cpu);
		job->files = json_deep_copy(needs->files);
		job->program = json_deep_copy(needs->program);
		job->data = json_deep_copy(json_object_get(needs->desc, "data"));
		job->image = json_deep_copy(json_object_get(needs->desc, "image"));
		job->data_there = move_follows_data(needs->desc);
		snprintf(job->app, sizeof(job->app), "%s",
			 json_string_value(json_object_get(needs->desc, "name")) ?: "");
		job->refusals = json_array();
		job->notes = json_array();
		if (uv_queue_work(n->loop, &job->work, check_work, on_check_done) == 0)
			return;
		on_check_done(&job->work, 0);
		return;
	}
	busy = json_array();
	move_refuse(busy, "",
		    "try again; if that does not help, check the target node for a hung file system",
		    "too many checks are in progress on the target node");
	done(arg, busy, NULL, NULL);
	json_decref(busy);
}

/* ---- combining refusals into one error ---- */

json_t *move_check_error(json_t *refusals, enum move_checked_for purpose)
{
	static const char *const verbs[] = {
		[FOR_MIGRATION] = "migrated", [FOR_CHECKPOINT] = "checkpointed", [FOR_RESTORE] = "restored"};
	json_t *r = json_array_get(refusals, 0);
	const char *reason = json_string_value(json_object_get(r, "reason")) ?: "?";
	const char *path = json_string_value(json_object_get(r, "path")) ?: "";
	int pid = (int)json_integer_value(json_object_get(r, "pid"));
	int fd = (int)json_integer_value(json_object_get(r, "fd"));
	size_t more = json_array_size(refusals) - 1;
	char what[PATH_MAX + 64] = "", rest[64] = "";

	if (pid && fd >= 0)
		snprintf(what, sizeof(what), "pid %d fd %d%s%s: ", pid, fd, *path ? " " : "", path);
	else if (*path)
		snprintf(what, sizeof(what), "%s: ", path);
	if (more)
		snprintf(rest, sizeof(rest), " (and %zu more%s)", more,
			 purpose == FOR_MIGRATION ? ": --dry-run lists them" : "");
	r = answer_error(json_string_value(json_object_get(r, "remedy")), "cannot be %s: %.300s%s%s",
			 verbs[purpose], what, reason, rest);
	json_object_set(r, "refusals", refusals);
	return r;
}

json_t *move_check_notes(json_t *checked)
{
	return json_incref(json_object_get(checked, "notes")) ?: json_array();
}

static bool has_note(json_t *notes, json_t *note)
{
	json_t *other;
	size_t i;

	json_array_foreach(notes, i, other) if (json_equal(note, other)) return true;
	return false;
}

void move_check_add_notes(json_t *checked, json_t *answer)
{
	json_t *notes = json_object_get(checked, "notes"), *note;
	size_t i;

	json_array_foreach(json_object_get(answer, "notes"), i, note)
	{
		if (!has_note(notes, note))
			json_array_append(notes, note);
	}
}
