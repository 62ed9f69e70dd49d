// SPDX-License-Identifier: GPL-2.0
/*
 * Runs GNU tar on directories that an application controls. tar runs as root, so a symlink that replaces a
 * directory while tar works, or that precedes its "children" in an archive, could redirect it to any file
 * on the node. tar therefore runs in a mount namespace that contains only the one directory and /usr.
 */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/datadir/data_int.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/cleanup.h"

#define SANDBOX "/run" /* exists on every node; the tmpfs mounted on it is private to tar */
#define CHANGED 1      /* tar exit status: a file changed while being read */
#define ERRORS	2      /* tar exit status: finished with errors */
#define OWNERS	"--numeric-owner", "--acls", "--xattrs", "--xattrs-include=*"
/* Size of an archive that has only the end marker. tar itself writes at least 10240 bytes. */
#define EMPTY_SIZE 1024
/* tar cannot archive sockets. They are bound again during the restore. */
#define CREATE "tar", "--create", "--file=-", "--sparse", "--warning=no-file-ignored", OWNERS

/* ---- sandbox ---- */

/* Recreates /bin, /lib and /lib64 where they are symlinks into /usr. */
static void make_links(void)
{
	static const char *const names[] = {"bin", "lib", "lib64"};
	char at[32], to[64];

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		ssize_t n;

		snprintf(at, sizeof(at), "/%s", names[i]);
		n = readlink(at, to, sizeof(to) - 1);
		to[n > 0 ? n : 0] = '\0';
		snprintf(at, sizeof(at), SANDBOX "/%s", names[i]);
		if (n > 0 && symlink(to, at) < 0)
			return;
	}
}

static int attach_mount(int tree, const char *at)
{
	return mkdir(at, 0700) < 0 || move_mount(tree, "", AT_FDCWD, at, MOVE_MOUNT_F_EMPTY_PATH) < 0 ? -errno
												      : 0;
}

/* Called in the child. Enters the sandbox, with `dir` as the working directory. Returns 0 or -errno. */
static int enter_sandbox(int dir)
{
	struct mount_attr fixed = {.attr_set = MOUNT_ATTR_RDONLY, .attr_clr = MOUNT_ATTR_NOEXEC},
			  no_devices = {.attr_set = MOUNT_ATTR_NODEV};
	int own, usr, err;

	/* unshare() moves the working directory into the new namespace, but not open directory fds. */
	if (fchdir(dir) < 0 || unshare(CLONE_NEWNS) < 0 ||
	    mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) < 0)
		return -errno;
	own = open_tree(AT_FDCWD, ".", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	usr = open_tree(AT_FDCWD, "/usr", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);
	if (own < 0 || usr < 0 ||
	    mount_setattr(own, "", AT_EMPTY_PATH, &no_devices, sizeof(no_devices)) < 0 ||
	    mount_setattr(usr, "", AT_EMPTY_PATH | AT_RECURSIVE, &fixed, sizeof(fixed)) < 0 ||
	    mount("tar", SANDBOX, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0700") < 0)
		return -errno;
	make_links();
	err = attach_mount(usr, SANDBOX "/usr") ?: attach_mount(own, SANDBOX "/dir");
	return err ?: chroot(SANDBOX) < 0 || chdir("/dir") < 0 ? -errno : 0;
}

/* `stdio` holds tar's fds 0 to 2. Returns the exit status, 128 plus the signal number, or -errno. */
static int run_tar(char *const argv[], int dir, const int stdio[3])
{
	int status, err;
	pid_t pid = fork();

	if (pid == 0) {
		for (int i = 0; i < 3; i++)
			dup2(stdio[i], i);
		setenv("LC_ALL", "C", 1);
		err = enter_sandbox(dir);
		if (err == 0)
			execvp(argv[0], argv);
		dprintf(2, "tar: %s\n", strerror(err ? -err : errno));
		_exit(127);
	}
	status = child_wait(pid);
	return status < 0 ? status : WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* ---- parsing tar's errors ---- */

/* Returns true for errors that concurrent removal or replacement of a file can cause. */
static bool is_gone(const char *reason)
{
	static const int codes[] = {ENOENT, ENOTDIR, EISDIR, EEXIST, ENOTEMPTY, ELOOP};

	for (size_t i = 0; i < ARRAY_SIZE(codes); i++)
		if (strcmp(reason, strerrordesc_np(codes[i])) == 0)
			return true;
	return false;
}

/*
 * Parses lines such as "tar: NAME: Cannot open: REASON", "tar: NAME: file changed as we read it" and "tar:
 * Exiting with failure status…".
 */
static bool is_change(char *line, struct data_tar_invocation *t)
{
	char *name = strstr(line, ": "), *reason = strrchr(line, ':'), *what;

	if (strstr(line, "previous errors"))
		return true;
	if (!name || reason == name)
		return false;
	*reason = '\0';
	reason += 2;
	if (strstr(reason, "as we read it") || strstr(reason, "padding with zeros"))
		return true;
	if (!is_gone(reason) && !strstr(reason, "removed before we read it"))
		return false;
	what = strrchr(name + 2, ':');
	if (what && is_gone(reason))
		*what = '\0';
	if (t->gone)
		t->gone(t->arg, name + 2);
	return true;
}

/* Returns true if all errors were caused by files changing. Otherwise t->why holds the real error. */
static bool only_changes(int errors, struct data_tar_invocation *t)
{
	FILE *f = fdopen(dup(errors), "r");
	bool only = f && fseek(f, 0, SEEK_SET) == 0;
	char *line = nullptr;
	size_t room = 0;

	while (only && getline(&line, &room, f) > 0) {
		line[strcspn(line, "\n")] = '\0';
		snprintf(t->why, sizeof(t->why), "%s", line);
		only = is_change(line, t);
	}
	free(line);
	if (f)
		fclose(f);
	return only;
}

/*
 * tar only warns if it cannot set an ACL or an extended attribute. The check before the migration has
 * reported a file system that lacks the feature, but other causes, such as a size limit, show only here.
 */
static bool lost_attribute(int errors, struct data_tar_invocation *t)
{
	FILE *f = fdopen(dup(errors), "r");
	bool lost = false;

	if (!f)
		return false;
	rewind(f);
	while (!lost && fgets(t->why, sizeof(t->why), f))
		lost = strstr(t->why, "Cannot set") && strchr(t->why, '\n') &&
		       !strstr(t->why, strerrordesc_np(EOPNOTSUPP)) && !strstr(t->why, "'security.");
	t->why[lost ? strcspn(t->why, "\n") : 0] = '\0';
	fclose(f);
	return lost;
}

static int run(char *const argv[], struct data_tar_invocation *t, int in, int out)
{
	_close_ int errors = memfd_create("errors", MFD_CLOEXEC),
		    null = open("/dev/null", O_RDWR | O_CLOEXEC);
	int r = run_tar(argv, t->dir, (int[]){in < 0 ? null : in, out < 0 ? null : out, errors});
	bool changes;

	t->why[0] = '\0';
	t->changed = r != 0;
	if (r == 0)
		return lost_attribute(errors, t) ? -EIO : 0;
	if (r < 0) {
		snprintf(t->why, sizeof(t->why), "%s", strerror(-r));
		return r;
	}
	changes = only_changes(errors, t);
	if ((r == CHANGED || r == ERRORS) && changes && !t->frozen)
		return 0;
	return strstr(t->why, strerrordesc_np(ENOSPC)) ? -ENOSPC : -EIO;
}

/* ---- creating and extracting ---- */

static int create(struct data_tar_invocation *t, char *const argv[], int in, const char *archive)
{
	_close_ int out = open(archive, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	if (out >= 0)
		return run(argv, t, in, out);
	snprintf(t->why, sizeof(t->why), "%s", strerror(errno));
	return -errno;
}

int data_tar_create(struct data_tar_invocation *t, const char *archive, const char *names)
{
	char *const all[] = {CREATE, ".", nullptr};
	char *const all_of_mount[] = {CREATE, "--anchored", "--exclude=./" DATA_INSIDE, ".", nullptr};
	char *const some[] = {CREATE,		"--null",	  "--verbatim-files-from",
			      "--no-recursion", "--files-from=-", nullptr};
	_close_ int in = names ? open(names, O_RDONLY | O_CLOEXEC) : -1;

	if (names && in < 0) {
		snprintf(t->why, sizeof(t->why), "%s", strerror(errno));
		return -errno;
	}
	return create(t,
		      names				      ? some
		      : data_mount_hides(t->dir, DATA_INSIDE) ? all_of_mount
							      : all,
		      in, archive);
}

int data_tar_create_except(struct data_tar_invocation *t, const char *archive, int omitted)
{
	char *const argv[] = {CREATE, "--anchored", "--no-wildcards", "--exclude-from=-", ".", nullptr};

	return create(t, argv, omitted, archive);
}

int data_tar_create_empty(const char *archive)
{
	_close_ int fd = open(archive, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	return fd < 0 || ftruncate(fd, EMPTY_SIZE) < 0 ? -errno : 0;
}

bool data_tar_is_valid(int dir, const char *archive)
{
	char *const argv[] = {"tar", "--list", "--file=-", "--numeric-owner", nullptr};
	_close_ int in = open(archive, O_RDONLY | O_CLOEXEC);
	struct data_tar_invocation t = {.dir = dir, .frozen = true};

	return in >= 0 && run(argv, &t, in, -1) == 0;
}

int data_tar_extract_and_remove_archive(struct data_tar_invocation *t, const char *archive)
{
	char *const argv[] = {"tar",  "--extract", "--file=-", "--same-owner", "--same-permissions",
			      OWNERS, nullptr};
	_close_ int in = open(archive, O_RDONLY | O_CLOEXEC);
	struct stat st;
	int err;

	if (in < 0 || fstat(in, &st) < 0) {
		snprintf(t->why, sizeof(t->why), "%s", strerror(errno));
		return -errno;
	}
	err = st.st_size == EMPTY_SIZE ? 0 : run(argv, t, in, -1);
	unlink(archive);
	return err;
}
