// SPDX-License-Identifier: GPL-2.0
/* Stores the start record and applies it to a process; see start_record.h. */
#include "userland/run/app/start/start_record.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/ioprio.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/mman.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/proto/options/option_limits.h"
#include "userland/lib/proto/supervisor/notice.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/run/app/init_protocol.h"

#define RECORD_FILE "start"
#define GROUPS_MAX  1024

struct record {
	char *text;
	size_t len;
};

static struct record record;

/* Returns the value of the first entry for `key` that follows the value `after` (NULL: the first of all). */
static char *find_in(const struct record *r, const char *key, char *after)
{
	size_t n = strlen(key), at = after ? (size_t)(after - r->text) + strlen(after) + 1 : 0;

	for (; at < r->len; at += strlen(r->text + at) + 1)
		if (!strncmp(r->text + at, key, n) && r->text[at + n] == '=')
			return r->text + at + n + 1;
	return nullptr;
}

static char *find(const char *key)
{
	return find_in(&record, key, nullptr);
}

#define for_each_value(value, key) for (char *value = find(key); value; value = find_in(&record, key, value))

bool start_record_exists(void)
{
	return record.text;
}

bool start_record_is_uncertain(void)
{
	return find("uncertain");
}

const char *start_record_image(void)
{
	return find("image");
}

/* ---- Storage ---- */

/* Returns the NULL-terminated command line, whose words point into the record. */
static char **command_of(const struct record *r)
{
	size_t n = 0;
	char **cmd, *arg = nullptr;

	while ((arg = find_in(r, "arg", arg)))
		n++;
	cmd = must(calloc(n + 1, sizeof(*cmd)));
	for (size_t i = 0; i < n; i++)
		cmd[i] = arg = find_in(r, "arg", arg);
	return cmd;
}

static bool is_complete(const struct record *r)
{
	return r->len && !r->text[r->len - 1] && find_in(r, "arg", nullptr) && find_in(r, "cwd", nullptr) &&
	       find_in(r, "uid", nullptr) && find_in(r, "gid", nullptr);
}

/* File permissions confine any other user, who may need the read-only commands of the group netssi. */
static bool is_privileged(const struct run_opts *o)
{
	return !o->uid || field_int(o->settings, "capabilities") & ~(1LL << CAP_NET_BIND_SERVICE);
}

int start_record_adopt(char *text, size_t len, struct run_opts *o)
{
	static char **cmd;
	const struct record r = {text, len};
	char **words = is_complete(&r) ? command_of(&r) : nullptr;

	if (!words) {
		free(text);
		return -EPROTO;
	}
	free(record.text);
	free(cmd);
	record = r;
	o->cmd = cmd = words;
	o->uid = (uid_t)strtoul(find("uid"), nullptr, 10);
	o->gid = (gid_t)strtoul(find("gid"), nullptr, 10);
	o->groups = find("groups");
	snprintf(o->cwd, sizeof(o->cwd), "%s", find("cwd"));
	if (!*o->localhost)
		snprintf(o->localhost, sizeof(o->localhost), "%s", find("home") ?: "");
	return (is_privileged(o) ? sandbox_select_hiding_cluster : sandbox_select)(find("mounts"));
}

int start_record_read(int fd, struct run_opts *o)
{
	_free_ char *text = nullptr;
	struct stat st;

	if (fstat(fd, &st) < 0)
		return -errno;
	if (st.st_size <= 0 || st.st_size > START_RECORD_MAX)
		return -EPROTO;
	text = must(malloc((size_t)st.st_size));
	if (pread(fd, text, (size_t)st.st_size, 0) != st.st_size)
		return -EIO;
	return start_record_adopt(take_ptr(text), (size_t)st.st_size, o);
}

const char *start_record_text(size_t *len)
{
	*len = record.len;
	return record.text;
}

static int write_record(int fd)
{
	return write(fd, record.text, record.len) == (ssize_t)record.len ? 0 : -ENOSPC;
}

int start_record_fd(void)
{
	_close_ int fd = memfd_create("start-record", MFD_CLOEXEC);

	return fd < 0 ? -errno : write_record(fd) ?: take_fd(fd);
}

static int open_image(const char *dir, int flags)
{
	char path[PATH_MAX + sizeof(RECORD_FILE) + 1];

	snprintf(path, sizeof(path), "%s/" RECORD_FILE, dir);
	return open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

int start_record_export(const char *dir)
{
	_close_ int fd = -1;

	if (!record.text)
		return 0;
	fd = open_image(dir, O_WRONLY | O_CREAT | O_EXCL);
	return fd < 0 ? -errno : write_record(fd);
}

int start_record_import(const char *dir, struct run_opts *o)
{
	_close_ int fd = open_image(dir, O_RDONLY);

	return fd < 0 ? -errno : start_record_read(fd, o);
}

/* ---- Applying the record ---- */

static void set_or_unset(const char *name, const char *value)
{
	if (value)
		setenv(name, value, 1);
	else
		unsetenv(name);
}

void start_record_set_environment(void)
{
	/* clearenv() frees the list of variables, but not their strings. */
	const char *notice = getenv(NOTICE_ENV), *notify = getenv("NOTIFY_SOCKET");

	clearenv();
	for_each_value(variable, "env") putenv(variable);
	set_or_unset(NOTICE_ENV, notice);
	set_or_unset("NOTIFY_SOCKET", notify);
}

const char *start_record_getenv(const char *name)
{
	const size_t len = strlen(name);
	const char *value = nullptr;

	for_each_value(variable, "env")
	{
		if (!strncmp(variable, name, len) && variable[len] == '=')
			value = variable + len + 1;
	}
	return value;
}

void start_record_pass_sandbox(void)
{
	set_or_unset(INIT_MOUNTS, app_sandbox.text);
	set_or_unset(INIT_CONFINEMENT, find("confinement"));
}

/* `entry` is "CONTENT PATH". Only root has had access to the parent of the directory so far. */
static int write_credential(const struct run_opts *o, const char *entry)
{
	const char *path = strchrnul(entry, ' '), *name;
	_close_ int dir = *path ? safe_path_above(path + 1, &name, true) : -EPROTO;
	_close_ int fd = dir < 0 ? -1 : openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0400);
	const size_t size = (size_t)(path - entry) / 2;
	_free_ unsigned char *content = must(malloc(size + 1));

	if (fd < 0)
		return dir < 0 ? dir : -errno;
	for (size_t i = 0; i < size; i++)
		content[i] = (unsigned char)strtoul((char[]){entry[2 * i], entry[2 * i + 1], 0}, nullptr, 16);
	if (write(fd, content, size) != (ssize_t)size)
		return -ENOSPC;
	return fchown(fd, o->uid, -1) < 0 || fchownat(dir, ".", o->uid, -1, 0) < 0 ||
			       fchmodat(dir, ".", 0500, 0) < 0
		       ? -errno
		       : 0;
}

int start_record_write_credentials(const struct run_opts *o)
{
	int err = 0;

	for_each_value(entry, "credential") err = err ?: write_credential(o, entry);
	return err;
}

static void set_limit(const char *text, bool warn)
{
	unsigned long long soft, hard;
	struct rlimit have;
	int resource;

	if (sscanf(text, "%d %llu %llu", &resource, &soft, &hard) != 3 || getrlimit(resource, &have) < 0 ||
	    setrlimit(resource, &(struct rlimit){soft, hard}) == 0)
		return;
	have.rlim_cur = soft < have.rlim_max ? soft : have.rlim_max;
	setrlimit(resource, &have);
	if (warn)
		dprintf(2,
			"ssi-run: warning: this node allows only %llu instead of %llu for the limit %s; "
			"see prlimit(1)\n",
			(unsigned long long)have.rlim_max, hard, ulimit_names[resource]);
}

/* The call fails if this node has none of the CPUs, and the process then uses all of them. */
static void set_cpus(void)
{
	cpu_set_t cpus;

	CPU_ZERO(&cpus);
	for_each_value(cpu, "cpu") CPU_SET(strtoul(cpu, nullptr, 10), &cpus);
	if (!CPU_COUNT(&cpus))
		memset(&cpus, 0xff, sizeof(cpus));
	sched_setaffinity(0, sizeof(cpus), &cpus);
}

static void set_priorities(void)
{
	struct sched_param param;
	int policy;

	if (find("nice"))
		setpriority(PRIO_PROCESS, 0, atoi(find("nice")));
	if (sscanf(find("scheduler") ?: "", "%d %d", &policy, &param.sched_priority) == 2)
		sched_setscheduler(0, policy, &param);
	if (find("ioprio"))
		syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, atoi(find("ioprio")));
}

/* Without --user, the program inherits the groups of ssi-run. With it, the caller switches the user later. */
static void set_inherited_groups(void)
{
	gid_t gid = (gid_t)strtoul(find("gid"), nullptr, 10), groups[GROUPS_MAX];
	char *rest = find("inherited_groups");
	size_t n = 0;

	if (!rest || find("groups"))
		return;
	for (; n < GROUPS_MAX; n++) {
		const char *word = rest;

		groups[n] = (gid_t)strtoul(word, &rest, 10);
		if (rest == word)
			break;
	}
	if (setgroups(n, groups) < 0 || setregid(gid, gid) < 0)
		dprintf(2, "ssi-run: warning: cannot restore the groups: %s\n", strerror(errno));
}

static void restrict_privileges(void)
{
	unsigned long long kept = strtoull(find("bounding_set") ?: "-1", nullptr, 16);

	for (int capability = 0; capability < 64; capability++)
		if (!(kept >> capability & 1))
			prctl(PR_CAPBSET_DROP, capability, 0, 0, 0);
	if (atoi(find("no_new_privs") ?: "0"))
		prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
}

void start_record_set_attributes(bool warn)
{
	unsigned long long ignored = strtoull(find("ignored") ?: "0", nullptr, 16);

	for (int sig = 1; sig <= 64; sig++)
		signal(sig, ignored >> (sig - 1) & 1 ? SIG_IGN : SIG_DFL);
	/* As at the first start; otherwise ssi-init could not wait for the program. */
	signal(SIGCHLD, SIG_DFL);
	if (find("umask"))
		umask((mode_t)strtoul(find("umask"), nullptr, 8));
	if (find("personality"))
		personality(strtoul(find("personality"), nullptr, 16));
	if (find("oom"))
		value_write(atoi(find("oom")), "/proc/self/oom_score_adj");
	set_priorities();
	set_cpus();
	set_inherited_groups();
	restrict_privileges();
	for_each_value(limit, "limit") set_limit(limit, warn);
}

/*
 * The program inherited its directory from root, so its user may be unable to reach it by name. But root must
 * not follow a symlink that the user has put there since, and on NFS root may have fewer rights than the
 * user.
 */
int start_record_enter_directory(const struct run_opts *o)
{
	_close_ int dir = safe_path_open(o->cwd, false);
	int err;

	if (dir >= 0 && fchdir(dir) == 0)
		return 0;
	setfsgid(o->gid);
	setfsuid(o->uid);
	err = chdir(o->cwd) < 0 ? -errno : 0;
	setfsuid(geteuid());
	setfsgid(getegid());
	return err;
}
