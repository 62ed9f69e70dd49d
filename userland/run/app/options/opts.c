// SPDX-License-Identifier: GPL-2.0
/* Parses the options of ssi-run. The only side effects are messages on stderr. */
#include "userland/run/app/options/opts.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <grp.h>
#include <pwd.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/util/fd_path.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/jsonline.h"
#include "userland/lib/proto/app_rules.h"
#include "userland/lib/proto/supervisor.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/safe_path.h"
#include "userland/lib/util/units.h"
#include "userland/lib/util/version.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/image/podman_options.h"
#include "userland/run/app/options/volume_option.h"

#define LINKS	       16 /* maximum length of a symlink chain */
#define WEIGHT_DEFAULT 100
#define GROUPS_MAX     1024
#define CPUS_MAX       65535

static const char usage[] = "Usage: ssi-run [OPTION]... [--] CMD [ARG]...\n"
			    "  or:  ssi-run [OPTION]... --image IMAGE [--] [ARG]...\n"
			    "Run CMD as a cluster application: a single instance that can be live-migrated.\n"
			    "\n"
			    "  --name NAME     name in the cluster (default: the base name of CMD)\n"
			    "  --user USER[:GROUP]  run CMD as USER\n"
			    "  --env NAME[=VALUE]  set an environment variable; can be repeated\n"
			    "  --env-file FILE read environment variables from FILE\n"
			    "  --workdir DIR   run CMD in DIR\n"
			    "  --detach        print the name and log file, then run in the background\n"
			    "  --standby       wait until no application with this name runs, then start\n"
			    "  --data DIR      migrate DIR with the application; can be repeated\n"
			    "  --exclusive DIR no other program uses DIR on shared storage, so a migration\n"
			    "                  may hand over the locks there; can be repeated\n"
			    "  --volume NAME:DIR  mount a replicated volume at DIR; see netctl-volume(8)\n"
			    "  --home NAME     use the localhost of node NAME, or share one with all\n"
			    "                  applications that have the same --home (default: this node)\n"
			    "  --hostname NAME use this host name on every node (default: the node's)\n"
			    "  --source vip|node\n"
			    "                  source address of outgoing connections (default: vip)\n"
			    "  --ipc own|host  use private (default) or the node's shared memory,\n"
			    "                  semaphores and message queues\n"
			    "  --local-tcp plain|auto|spin\n"
			    "                  TCP within the node: use the network stack (plain), bypass\n"
			    "                  it (auto), or bypass it and busy-poll (spin)\n"
			    "  --calls movable|all\n"
			    "                  movable (default): disable features that block migration,\n"
			    "                  such as io_uring, MPTCP and namespaces; all: allow them\n"
			    "\n"
			    "Limits, which hold on every node:\n"
			    "  --memory-max SIZE, --memory-high SIZE, --swap-max SIZE\n"
			    "                  hard and throttling limits of memory, and limit of swap\n"
			    "  --cpu-max CPUS  CPU time, such as 1.5 or 150%\n"
			    "  --cpu-weight N  share of a busy CPU, 1 to 10000 (default: 100)\n"
			    "  --tasks-max N   processes and threads\n"
			    "  --ulimit NAME=SOFT[:HARD]  resource limit of each process; can be repeated\n"
			    "\n"
			    "Process attributes:\n"
			    "  --groups LIST   further supplementary groups\n"
			    "  --capabilities LIST  ambient capabilities, such as net_bind_service\n"
			    "  --no-new-privileges  ignore set-user-ID bits and file capabilities\n"
			    "  --umask MODE, --nice N, --oom-score-adj N\n"
			    "\n"
			    "Start, reload and stop:\n"
			    "  --type simple|notify|forking\n"
			    "                  CMD is ready at once (default), at READY=1, or when it exits\n"
			    "                  and leaves a daemon\n"
			    "  --pid-file FILE the PID file of that daemon\n"
			    "  --directory DIR[:MODE]  create DIR for the user on each node\n"
			    "  --replaces UNIT stop and block this systemd unit on each node\n"
			    "  --pre CMD, --post CMD, --reload CMD, --stop CMD\n"
			    "                  shell commands; each can be repeated; +CMD runs as root\n"
			    "  --reload-signal SIG, --stop-signal SIG  (defaults: HUP and TERM)\n"
			    "  --start-timeout TIME, --stop-timeout TIME  (defaults: 90s and 5s)\n"
			    "\n"
			    "Container images:\n"
			    "  --image IMAGE   run an OCI image, such as redis:8 or oci-archive:FILE\n"
			    "  --data DIR:PLACE  mount DIR at PLACE, and migrate it with the application\n"
			    "  --mount PATH:PLACE[:ro]\n"
			    "                  mount each node's own PATH at PLACE\n"
			    "  --entrypoint CMD  replace the image's entrypoint and command\n"
			    "  --init          run the program below an init process instead of as PID 1\n"
			    "  --health-from-image  use the image's HEALTHCHECK unless --health is given\n"
			    "  --pull missing|always|never\n"
			    "                  when to ask the registry for the image (default: missing)\n"
			    "\n"
			    "Placement:\n"
			    "  --node NODE|auto  start CMD on NODE, or on the least loaded node\n"
			    "  --nodes LIST    run only on these nodes, such as n1,n2\n"
			    "  --apart GROUP   do not share a node with another application of GROUP\n"
			    "  --move auto|manual|never\n"
			    "                  who may migrate it: also the balancer (default; manual with\n"
			    "                  --data), only migrate and drain, or nobody\n"
			    "  --checkpoint yes|no  allow checkpoints (default: yes)\n"
			    "\n"
			    "Jobs:\n"
			    "  --job           wait until a node has room, then run CMD there once\n"
			    "  --cpus N        CPUs to reserve (default: 1)\n"
			    "  --memory SIZE   memory to reserve, such as 512M or 4G (default: none)\n"
			    "\n"
			    "Load balancing:\n"
			    "  --share         load-balance the ports across all instances with this name;\n"
			    "                  this instance is named NAME@NODE\n"
			    "  --weight N      relative share of the clients, 0 to 1000 (default: 100)\n"
			    "  --affinity client|connection\n"
			    "                  choose an instance per client or per connection (default)\n"
			    "\n"
			    "Health checks:\n"
			    "  --health CMD|tcp:PORT|http:PORT/PATH|https:PORT/PATH\n"
			    "                  check the application and terminate it if it is unhealthy\n"
			    "  --health-interval TIME  time between checks (default: 10s)\n"
			    "  --health-timeout TIME   time limit of one check (default: 5s)\n"
			    "  --health-failures N     terminate after N failures in a row (default: 3)\n"
			    "\n"
			    "  --help          show this help\n"
			    "  --version       show the version\n"
			    "\n"
			    "Migrate the application with `netctl migrate NAME NODE`. ssi-run relays stdio\n"
			    "and signals to whichever node runs CMD.\n"
			    "\n"
			    "Exit status: that of CMD, or 124 if the name is taken, 125 if ssi-run failed,\n"
			    "126 if CMD cannot be executed, 127 if CMD was not found.\n";

#define OPTIONS_MAX 128

/* add_setting_options() appends those of settings.h. */
static struct option options[OPTIONS_MAX] = {
	{"name", required_argument, NULL, 'n'},
	{"user", required_argument, NULL, 'u'},
	{"standby", no_argument, NULL, 's'},
	{"data", required_argument, NULL, 'd'},
	{"ipc", required_argument, NULL, 'i'},
	{"calls", required_argument, NULL, 'c'},
	{"detach", no_argument, NULL, 'D'},
	{"source", required_argument, NULL, 'S'},
	{"keeper", no_argument, NULL, 'k'},
	{"help", no_argument, NULL, 'h'},
	{"version", no_argument, NULL, 'v'},
	{"home", required_argument, NULL, 'H'},
	{"hostname", required_argument, NULL, 'U'},
	{"local-tcp", required_argument, NULL, 'l'}, /* long options only */
	{"health", required_argument, NULL, 'q'},
	{"health-interval", required_argument, NULL, 'I'},
	{"health-timeout", required_argument, NULL, 'T'},
	{"health-failures", required_argument, NULL, 'F'},
	{"again", optional_argument, NULL, 'A'},
	{"again-with", required_argument, NULL, 'W'},
	{"share", no_argument, NULL, 'g'},
	{"weight", required_argument, NULL, 'w'},
	{"affinity", required_argument, NULL, 'a'},
	{"node", required_argument, NULL, 'N'},
	{"nodes", required_argument, NULL, 'r'},
	{"apart", required_argument, NULL, 'r'},
	{"move", required_argument, NULL, 'r'},
	{"checkpoint", required_argument, NULL, 'r'},
	{"job", no_argument, NULL, 'j'},
	{"queued", no_argument, NULL, 'Q'},
	{"cpus", required_argument, NULL, 'C'},
	{"memory", required_argument, NULL, 'M'},
	{"image", required_argument, NULL, 'O'},
	{"mount", required_argument, NULL, 'O'},
	{"env", required_argument, NULL, 'O'},
	{"env-file", required_argument, NULL, 'O'},
	{"entrypoint", required_argument, NULL, 'O'},
	{"workdir", required_argument, NULL, 'O'},
	{"pull", required_argument, NULL, 'O'},
	{"init", no_argument, NULL, 'O'},
	{"health-from-image", no_argument, NULL, 'O'},
};

static void add_setting_options(void)
{
	struct option *next = options;
	const char *name;
	bool has_value;

	while (next->name && next->val != 'V')
		next++;
	for (size_t i = 0; (name = setting_name(i, &has_value)); i++)
		next[i] = (struct option){name, has_value ? required_argument : no_argument, NULL, 'V'};
}

bool opts_name_ok(const char *name, const char **why)
{
	static const char set[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
	size_t len = strlen(name);

	*why = "use 1 to 63 letters, digits, '.', '_' and '-', and do not start with '.' or '-'";
	return len > 0 && len <= OPTS_NAME_MAX && strspn(name, set) == len && *name != '.' && *name != '-';
}

/* Validates the name of a running application: NAME, or NAME@NODE with --share. */
static bool full_name_ok(const char *name)
{
	char own[OPTS_NAME_MAX + 1];
	const char *at = strchr(name, '@'), *why;

	snprintf(own, sizeof(own), "%.*s", (int)strcspn(name, "@"), name);
	return strlen(name) <= OPTS_NAME_MAX && opts_name_ok(own, &why) &&
	       (!at || opts_name_ok(at + 1, &why));
}

static int executable(const char *path)
{
	struct stat st;

	if (stat(path, &st) < 0)
		return errno == EACCES ? 126 : 127;
	return S_ISREG(st.st_mode) && access(path, X_OK) == 0 ? 0 : 126;
}

int opts_find_command(const char *cmd)
{
	const char *path = getenv("PATH") ?: "/usr/local/bin:/usr/bin:/bin";
	int best = 127;

	if (strchr(cmd, '/'))
		return executable(cmd);
	while (*cmd) {
		size_t len = strcspn(path, ":");
		char file[PATH_MAX];
		int r;

		snprintf(file, sizeof(file), "%.*s%s%s", (int)len, path, len ? "/" : "", cmd);
		r = executable(file);
		if (r == 0)
			return 0;
		if (r < best)
			best = r;
		path += len;
		if (*path++ == '\0')
			break;
	}
	return best;
}

/* Returns the decimal number in `text`, or -1 if `text` is anything else or the number exceeds `max`. */
static int number(const char *text, int max)
{
	long n = *text && !text[strspn(text, "0123456789")] ? strtol(text, NULL, 10) : -1;

	return n > max ? -1 : (int)n;
}

static bool find_group(const char *name, gid_t *gid)
{
	const struct group *group = getgrnam(name);

	*gid = group ? group->gr_gid : (gid_t)number(name, INT_MAX);
	if (*gid == (gid_t)-1)
		log_err("unknown group '%s'; `getent group` lists the groups", name);
	return *gid != (gid_t)-1;
}

/* Returns the user's groups and those of --groups, or NULL. */
static char *groups_text(const struct run_opts *o)
{
	_free_ char *further = strdup(field_text(o->settings, "groups")), *text = NULL;
	gid_t list[GROUPS_MAX];
	int n = GROUPS_MAX;
	size_t size;
	FILE *f;

	if (getgrouplist(o->user, o->gid, list, &n) < 0)
		n = GROUPS_MAX;
	for (char *rest = further, *name; n < GROUPS_MAX && (name = strsep(&rest, ","));)
		if (*name && !find_group(name, &list[n++]))
			return NULL;
	f = open_memstream(&text, &size);
	if (!f)
		return NULL;
	for (int i = 0; i < n; i++)
		fprintf(f, "%s%u", i ? "," : "", list[i]);
	fclose(f);
	return take_ptr(text);
}

static int set_user(struct run_opts *o)
{
	static char login[LOGIN_NAME_MAX];
	const char *user = o->user ?: json_object_get(o->settings, "groups") ? "0" : NULL, *group;
	const struct passwd *pw;
	_free_ char *name = NULL;

	o->uid = getuid();
	o->gid = getgid();
	if (!user)
		return 0;
	name = must(strndup(user, strcspn(user, ":")));
	group = strchr(user, ':');
	pw = getpwnam(name) ?: getpwuid((uid_t)number(name, INT_MAX));
	if (!pw) {
		log_err("unknown user '%s'; `getent passwd` lists the users", name);
		return -1;
	}
	o->uid = pw->pw_uid;
	o->gid = pw->pw_gid;
	snprintf(login, sizeof(login), "%s", pw->pw_name);
	o->user = login;
	o->home = must(strdup(pw->pw_dir));
	o->shell = must(strdup(pw->pw_shell));
	if (group && !find_group(group + 1, &o->gid))
		return -1;
	o->groups = groups_text(o);
	return o->groups ? 0 : -1;
}

/* netd, which has the mounts of PID 1, must treat the directory in the same way as the supervisor. */
static bool is_plain_on_node(const char *dir)
{
	char path[PATH_MAX + 16];

	snprintf(path, sizeof(path), "/proc/1/root%s", dir);
	return access("/proc/1/root/", F_OK) == 0 && !data_mount_is(path);
}

/* Returns the reason why `dir` cannot be a data directory, or NULL if it can. */
static const char *check_data_dir(const char *dir)
{
	struct stat st;

	if (data_dirs_shared(dir))
		return "this is a system directory; choose a directory that only this program uses";
	if (stat(dir, &st) < 0 || !S_ISDIR(st.st_mode))
		return "not a directory; create it";
	if (data_mount_is(dir) && is_plain_on_node(dir))
		return "it is a mount point only in this mount namespace; run ssi-run outside that namespace";
	if (!data_mount_is_usable(dir))
		return DATA_MOUNT_REASON "; " DATA_MOUNT_REMEDY;
	return NULL;
}

/* Paths are sent as JSON strings, so they must be printable UTF-8. */
static bool is_text(const char *name)
{
	json_t *text = jsonline_string(name, PATH_MAX);
	bool is = text && strcmp(json_string_value(text), name) == 0;

	json_decref(text);
	return is;
}

static int data_refused(const char *dir, const char *why)
{
	log_err("--data %s: %s", dir, why);
	return -1;
}

int opts_append_data(struct run_opts *o, char *dir)
{
	char **more = realloc(o->data, (o->n_data + 2) * sizeof(*more));

	if (!more)
		return -1;
	o->data = more;
	o->data[o->n_data++] = dir;
	o->data[o->n_data] = NULL;
	return 0;
}

/*
 * Returns true if `dir` was migrated to another node. `dir` may be a chain of symlinks; `path` receives the
 * final one, which names the node, or else the end of the chain.
 */
static bool data_was_migrated(const char *dir, char path[PATH_MAX], char node[DATA_LINK_MAX])
{
	char to[PATH_MAX], *slash;
	size_t len = strlen(dir);
	struct stat st;
	ssize_t n;

	while (len > 1 && dir[len - 1] == '/')
		len--;
	snprintf(path, PATH_MAX, "%.*s", (int)len, dir);
	for (int i = 0; i < LINKS; i++) {
		if (data_dirs_link(path, node))
			return true;
		n = lstat(path, &st) < 0 || st.st_uid != geteuid() ? -1 : readlink(path, to, sizeof(to) - 1);
		if (n <= 0)
			break;
		to[n] = '\0';
		slash = *to == '/' ? NULL : strrchr(path, '/');
		len = slash ? (size_t)(slash - path) + 1 : 0;
		snprintf(path + len, PATH_MAX - len, "%s", to);
	}
	return false;
}

/*
 * Resolves `dir` without following users' symlinks, because root migrates the directory with all its
 * contents. Returns NULL and sets errno on failure.
 */
static char *data_real(const char *dir)
{
	_close_ int fd = safe_path_open(dir, false);

	if (fd < 0) {
		errno = -fd;
		return NULL;
	}
	return realpath(fd_path(fd).text, NULL);
}

/*
 * Returns the absolute path of a directory that is not on this node. The last component is not resolved,
 * because it may be a dangling symlink. The directories above it may be missing too.
 */
static char *absent_data_path(const char *dir)
{
	const char *slash = strrchr(dir, '/'), *name = slash ? slash + 1 : dir;
	_free_ char *above = slash ? strndup(dir, (size_t)(slash - dir) ?: 1) : strdup(".");
	_free_ char *real = above ? data_real(above) : NULL;
	char *path = NULL;

	if (!real && errno == ENOENT && slash)
		real = absent_data_path(above);
	if (!real || !*name || !strcmp(name, ".") || !strcmp(name, ".."))
		return NULL;
	return asprintf(&path, "%s/%s", real[1] ? real : "", name) >= 0 ? path : NULL;
}

static const char *path_error_text(int err)
{
	switch (err) {
	case ELOOP:
		return "the path contains a symlink that is not owned by root; specify the directory itself";
	case ENOTDIR:
		return "not a directory; specify the directory that contains the file";
	case ENOENT:
		return "No such file or directory; create it";
	default:
		return strerror(err);
	}
}

/* A missing directory may be on another node. netd knows that, but a queued job should fail before it waits. */
static int add_data(struct run_opts *o, const char *dir)
{
	_free_ char *real = data_real(dir);
	const bool absent = !real && errno == ENOENT && !o->job && !strstr(dir, ":/");
	const char *why = real ? check_data_dir(real) : path_error_text(errno);
	char node[DATA_LINK_MAX] = "", link[PATH_MAX];
	const bool local = real;
	struct stat st;

	if (!real && (data_was_migrated(dir, link, node) || absent) && (real = absent_data_path(link)))
		why = data_dirs_shared(real) ? check_data_dir(real) : NULL;
	if (why)
		return data_refused(dir, !real && strstr(dir, ":/") ? "DIR:PLACE requires --image" : why);
	if (!o->n_data)
		strcpy(o->data_node, node);
	for (int i = 0; i < o->n_data; i++)
		if (data_dirs_overlap(o->data[i], real))
			return data_refused(dir,
					    "overlaps another --data directory; specify each directory once");
	if (!is_text(real))
		return data_refused(dir, "the name is not valid UTF-8; rename the directory");
	if (local && lstat(dir, &st) == 0 && S_ISLNK(st.st_mode))
		log_warn("--data %s is a symlink to %s; only the directory is migrated, so the symlink must "
			 "also exist on the other nodes",
			 dir, real);
	return opts_append_data(o, take_ptr(real));
}

int opts_resolve_data(struct run_opts *o)
{
	_free_ char **given = take_ptr(o->data);
	int n = o->n_data;

	o->n_data = 0;
	for (int i = 0; i < n; i++)
		if (add_data(o, given[i]) < 0)
			return -1;
	return 0;
}

/* Many jobs run the same command, so the default name gets a random suffix. */
static int name_job(struct run_opts *o, const char *base)
{
	uint64_t random;
	const char *why;

	if (getrandom(&random, sizeof(random), 0) < 0) {
		log_err("cannot choose a name for the job: %s; use --name", strerror(errno));
		return -1;
	}
	snprintf(o->name, sizeof(o->name), "%.40s-%010llx", opts_name_ok(base, &why) ? base : "job",
		 (unsigned long long)random >> 24);
	return 0;
}

static int set_name(struct run_opts *o, const char *name, const char *cmd)
{
	const char *slash = strrchr(cmd, '/'), *base = slash ? slash + 1 : cmd, *why;

	if (!name && o->job)
		return name_job(o, base);
	if (!name)
		name = base;
	if (!opts_name_ok(name, &why) && !(o->again && o->share && full_name_ok(name))) {
		log_err("'%s' is not a valid application name; %s (--name)", name, why);
		return -1;
	}
	if (o->standby && strlen(name) == OPTS_NAME_MAX) {
		log_err("the name '%s' is too long for --standby; use at most 62 characters (--name)", name);
		return -1;
	}
	memcpy(o->name, name, strlen(name) + 1);
	return 0;
}

static int bad_option(const char *fmt, const char *what)
{
	log_err(fmt, what);
	return -1;
}

static int unknown_option(const char *arg)
{
	log_err("unknown option %s; %s", arg, podman_option_remedy(arg) ?: "see ssi-run --help");
	return -1;
}

static int set_hostname(struct run_opts *o, const char *name)
{
	const char *why;

	if (!opts_name_ok(name, &why)) {
		log_err("--hostname %s: %s", name, why);
		return -1;
	}
	strcpy(o->hostname, name);
	return 1;
}

const char *local_tcp_word(enum local_tcp way)
{
	static const char *const words[] = {
		[LOCAL_TCP_PLAIN] = "plain", [LOCAL_TCP_AUTO] = "auto", [LOCAL_TCP_SPIN] = "spin"};

	return words[way];
}

static int set_local_tcp(struct run_opts *o, const char *word)
{
	for (o->local_tcp = LOCAL_TCP_PLAIN; o->local_tcp <= LOCAL_TCP_SPIN; o->local_tcp++)
		if (strcmp(word, local_tcp_word(o->local_tcp)) == 0)
			return 1;
	o->local_tcp = LOCAL_TCP_DEFAULT;
	return bad_option("--local-tcp %s: use plain, auto or spin", word);
}

static int set_localhost(struct run_opts *o, const char *name)
{
	const char *why;

	if (!opts_name_ok(name, &why)) {
		log_err("--home %s: %s", name, why);
		return -1;
	}
	memcpy(o->localhost, name, strlen(name) + 1);
	return 1;
}

/* Like is_text(), but allows control characters, for multi-line commands. */
static bool is_utf8(const char *value)
{
	json_t *text = json_string(value);
	bool is = text != NULL;

	json_decref(text);
	return is;
}

#define HEALTH_TIMES "use a duration from 100ms to 24h, such as 1.5s"

static int set_health(struct health_spec *h, int c, const char *value)
{
	const char *path, *why;
	int port;

	switch (c) {
	case 'q':
		if (!is_utf8(value))
			return bad_option("--health %s: not valid UTF-8", value);
		if (health_kind(value, &port, &path, &why) == HEALTH_NONE) {
			log_err("--health %s: %s", value, why);
			return -1;
		}
		h->what = optarg;
		return 1;
	case 'I':
		h->interval_ms = health_ms(value);
		return h->interval_ms > 0 ? 1 : bad_option("--health-interval %s: " HEALTH_TIMES, value);
	case 'T':
		h->timeout_ms = health_ms(value);
		return h->timeout_ms > 0 ? 1 : bad_option("--health-timeout %s: " HEALTH_TIMES, value);
	default:
		h->failures = number(value, HEALTH_FAILURES_MAX);
		return h->failures > 0 ? 1 : bad_option("--health-failures %s: use 1 to 1000", value);
	}
}

static int share_option(struct run_opts *o, int c)
{
	if (c == 'w') {
		o->weight = number(optarg, OPTS_WEIGHT_MAX);
		return o->weight < 0 ? bad_option("--weight %s: use 0 to 1000", optarg) : 1;
	}
	if (c == 'a') {
		if (strcmp(optarg, "client") && strcmp(optarg, "connection"))
			return bad_option("--affinity %s: use client or connection", optarg);
		o->by_client = strcmp(optarg, "client") == 0;
		return 1;
	}
	o->share = true;
	return 1;
}

/* Steals `value`. */
static int set_rule(struct run_opts *o, const char *key, json_t *value)
{
	struct app_rules rules = {0};
	const char *why;

	if (json_object_set_new(o->rules, key, value) < 0)
		return bad_option("--%s: the value is not valid UTF-8", key);
	why = app_rules_parse(o->rules, &rules);
	return why ? bad_option("%s", why) : 1;
}

static int placement_option(struct run_opts *o, const struct option *option)
{
	json_int_t n;
	const char *why;

	switch (option->val) {
	case 'N':
		if (!opts_name_ok(optarg, &why))
			return bad_option("--node %s: use auto, or a name from `netctl nodes`", optarg);
		strcpy(o->node, optarg);
		return 1;
	case 'j':
		o->job = true;
		return set_rule(o, "job", json_true());
	case 'C':
		n = number(optarg, CPUS_MAX);
		return n > 0 ? set_rule(o, "cpus", json_integer(n))
			     : bad_option("--cpus %s: use a whole number from 1 to 65535", optarg);
	case 'M':
		n = units_bytes(optarg);
		return n >= 0 ? set_rule(o, "memory", json_integer(n))
			      : bad_option(
					"--memory %s: use a size with its unit, such as 512M, 1.5GiB or 2GB",
					optarg);
	default:
		return set_rule(o, option->name, json_string(optarg));
	}
}

/* Returns 1 to continue, 0 if help or version was printed, or -1 on error. */
static int one_option(struct run_opts *o, int c, const char **name, char *arg)
{
	if (c == 'g' || c == 'w' || c == 'a')
		return share_option(o, c);
	switch (c) {
	case 'n':
		*name = optarg;
		return 1;
	case 'u':
		o->user = optarg;
		return 1;
	case 's':
		o->standby = true;
		return 1;
	case 'd':
		return opts_append_data(o, optarg) < 0 ? -1 : 1;
	case 'i':
		if (strcmp(optarg, "own") && strcmp(optarg, "host"))
			return bad_option("--ipc %s: use own or host", optarg);
		o->ipc_host = strcmp(optarg, "host") == 0;
		return 1;
	case 'S':
		if (strcmp(optarg, "vip") && strcmp(optarg, "node"))
			return bad_option("--source %s: use vip or node", optarg);
		o->source_node = strcmp(optarg, "node") == 0;
		return 1;
	case 'c':
		if (strcmp(optarg, "movable") && strcmp(optarg, "all"))
			return bad_option("--calls %s: use movable or all", optarg);
		o->calls_all = strcmp(optarg, "all") == 0;
		return 1;
	case 'H':
		return set_localhost(o, optarg);
	case 'U':
		return set_hostname(o, optarg);
	case 'l':
		return set_local_tcp(o, optarg);
	case 'q':
	case 'I':
	case 'T':
	case 'F':
		return set_health(&o->health, c, optarg);
	case 'Q':
		o->queued = true;
		return 1;
	case 'A':
		o->again = true;
		snprintf(o->former_home, sizeof(o->former_home), "%s", optarg ?: "");
		return 1;
	case 'D':
		o->detach = true;
		return 1;
	case 'k':
		o->supervisor = true;
		return 1;
	case 'h':
		fputs(usage, stdout);
		return 0;
	case 'v':
		puts("ssi-run " SSI_VERSION);
		return 0;
	case ':':
		return bad_option("%s needs a value; see ssi-run --help", arg);
	default:
		return unknown_option(arg);
	}
}

static bool share_options_invalid(struct run_opts *o)
{
	const char *why = !o->share && (o->weight >= 0 || o->by_client)
				  ? "--weight and --affinity require --share"
			  : o->share && o->standby ? "--share cannot be combined with --standby, because "
						     "each instance has its own name; "
						     "omit one of them"
						   : NULL;

	if (why)
		log_err("%s", why);
	if (o->weight < 0)
		o->weight = WEIGHT_DEFAULT;
	return why;
}

static bool is_empty_rule(const struct run_opts *o, const char *key)
{
	return !*(field_or_dash(o->rules, key));
}

/* Returns the reason why the placement options do not fit together, or NULL. */
static const char *placement_conflict(const struct run_opts *o)
{
	if (!o->job && (json_object_get(o->rules, "cpus") || json_object_get(o->rules, "memory")))
		return "--cpus and --memory require --job; to limit an application, use --cpu-max and "
		       "--memory-max";
	if (o->job && (o->standby || o->share || o->health.what || o->image_options.health || o->n_data))
		return "--job cannot be combined with --standby, --share, --health or --data, which are for "
		       "services";
	if (!o->again && (is_empty_rule(o, "nodes") || is_empty_rule(o, "apart")))
		return "--nodes and --apart need a value that is not empty; omit the option to set no rule";
	if (o->queued && o->detach)
		return "DRMAA jobs cannot use --detach";
	if (o->n_data && !strcmp(o->node, OPTS_NODE_AUTO))
		return "--node auto cannot be combined with --data; name the node that has the directory";
	if (*o->node && !o->detach && (o->standby || o->share))
		return "--node with --standby or --share requires --detach";
	for (int i = 0; (*o->node || o->job) && i < o->n_options; i++)
		if (!is_utf8(o->options[i]))
			return "with --node or --job, the options must be valid UTF-8";
	return NULL;
}

/* A start for another node gets the environment with the start record, and may lack the file. */
static int read_image_option(struct run_opts *o, const char *name)
{
	const char *dependent = o->image_options.dependent;

	if (o->remote && !strcmp(name, "env-file"))
		return 1;
	if (image_option(&o->image_options, name, optarg) < 0)
		return -1;
	if (!strcmp(name, "env") || !strcmp(name, "env-file") || !strcmp(name, "workdir"))
		o->image_options.dependent = dependent;
	return 1;
}

static int read_setting(struct run_opts *o, const char *name)
{
	const char *valid = setting_parse(o->settings, name, optarg);

	if (valid)
		log_err("--%s %.80s: use %s", name, optarg, valid);
	return valid ? -1 : 1;
}

static void take_settings(struct run_opts *o, json_t *from)
{
	json_decref(o->settings);
	json_decref(o->unit_limits);
	o->settings = json_incref(json_object_get(from, "settings"));
	o->unit_limits = json_incref(json_object_get(from, "unit_limits"));
}

/* A restart passes the settings as JSON. */
static int read_restart_settings(struct run_opts *o)
{
	json_auto_t *both = json_loads(optarg, 0, NULL);

	take_settings(o, both);
	return o->again && both ? 1 : bad_option("%s is for use by ssi-run only", "--again-with");
}

/* Separates the places in the image from the --data directories. */
static int split_volumes(struct run_opts *o)
{
	for (int i = 0; i < o->n_data; i++)
		if (!(o->data[i] = image_option_data(&o->image_options, i, o->data[i])))
			return -1;
	return 0;
}

/* A container engine starts the program outside the application, or in namespaces that cannot migrate. */
static void suggest_image(char *const *cmd)
{
	const char *program = strrchr(*cmd, '/') ? strrchr(*cmd, '/') + 1 : *cmd;

	if (strcmp(program, "podman") && strcmp(program, "docker"))
		return;
	while (*++cmd && strcmp(*cmd, "run"))
		;
	if (*cmd)
		log_warn("a container that %s runs cannot be migrated; use `ssi-run --image IMAGE` instead",
			 program);
}

/* Checks the words after the options, and gets the default name of an image. Returns 0 or -1. */
static int check_command(struct run_opts *o, char image_name[OPTS_NAME_MAX + 1])
{
	if (*o->image_options.reference) {
		image_reference_name(o->image_options.reference, image_name, OPTS_NAME_MAX + 1);
		return split_volumes(o);
	}
	if (o->image_options.dependent)
		return bad_option("--%s requires --image", o->image_options.dependent);
	if (!*o->cmd || !**o->cmd) {
		log_err("no command given. Usage: ssi-run [OPTION]... [--] CMD [ARG]...; see ssi-run --help");
		return -1;
	}
	if (!o->remote)
		suggest_image(o->cmd);
	return 0;
}

/* Returns like one_option(). */
static int read_options(struct run_opts *o, int argc, char **argv, const char **name)
{
	int c, at, r = 1, word = 1; /* optind does not advance within a word such as -it */

	o->weight = -1;
	o->rules = json_object();
	o->settings = json_object();
	add_setting_options();
	o->options = argv + 1;
	optind = 1;
	opterr = 0;
	while (r == 1 && (c = getopt_long(argc, argv, "+:", options, &at)) != -1) {
		if (c == 'O')
			r = read_image_option(o, options[at].name);
		else if (c == 'V')
			r = read_setting(o, options[at].name);
		else if (c == 'W')
			r = read_restart_settings(o);
		else if (strchr("NrjCM", c))
			r = placement_option(o, &options[at]);
		else
			r = one_option(o, c, name, argv[word]);
		word = optind;
		o->n_options = optind - 1;
	}
	if (o->job && !json_object_get(o->rules, "cpus"))
		json_object_set_new(o->rules, "cpus", json_integer(1));
	return r;
}

/* Returns true if the search for CMD at the start can have another result than one in this process. */
static bool may_be_elsewhere(const struct run_opts *o)
{
	const struct image_options *given = &o->image_options;

	return *o->node || o->job || volume_option_name(o) || json_object_get(o->settings, "pre") ||
	       (**o->cmd != '/' && (given->workdir || given->env || given->env_files));
}

enum opts_result opts_parse(struct run_opts *o, int argc, char **argv)
{
	char image_name[OPTS_NAME_MAX + 1];
	const char *name = NULL, *conflict;
	int c, r = read_options(o, argc, argv, &name);

	if (r < 1)
		return r == 0 ? OPTS_DONE : OPTS_ERROR;
	if (o->supervisor)
		return OPTS_RUN;
	if (!o->image_options.health) /* otherwise the image has the defaults */
		health_defaults(&o->health);
	o->cmd = argv + optind;
	if (check_command(o, image_name) < 0 || share_options_invalid(o))
		return OPTS_ERROR;
	conflict = volume_option_apply(o) ?: placement_conflict(o) ?: settings_conflict(o->settings, *o->image_options.reference);
	if (conflict) {
		log_err("%s", conflict);
		return OPTS_ERROR;
	}
	if (o->remote)
		o->node[0] = '\0';
	if (!*o->node && opts_resolve_data(o) < 0)
		return OPTS_ERROR;
	if (o->standby && o->n_data) {
		log_err("--standby cannot be combined with --data: after a node failure the standby would "
			"start with a stale %s; use shared storage or the program's own replication",
			o->data[0]);
		return OPTS_ERROR;
	}
	if (*o->image_options.reference) /* the image has the user, the directory and the command */
		return set_name(o, name, image_name) < 0 ? OPTS_ERROR : OPTS_RUN;
	if (set_name(o, name, *o->cmd) < 0 || (!o->remote && !o->again && set_user(o) < 0))
		return OPTS_ERROR;
	if (o->again || o->remote) /* the start record has the directory and the PATH */
		return OPTS_RUN;
	if (o->image_options.workdir)
		snprintf(o->cwd, sizeof(o->cwd), "%s", o->image_options.workdir);
	else if (!getcwd(o->cwd, sizeof(o->cwd))) {
		log_err("the current directory no longer exists; change to another one");
		return OPTS_ERROR;
	}
	c = may_be_elsewhere(o) ? 0 : opts_find_command(*o->cmd);
	if (c)
		log_err("cannot run '%s': %s", *o->cmd,
			c == 127 ? "no such command; check its name and PATH"
				 : "not an executable file; check its permissions");
	return c == 127 ? OPTS_NOT_FOUND : c == 126 ? OPTS_NOT_RUNNABLE : OPTS_RUN;
}

/* ---- Application descriptions from other nodes ---- */

static char **strings(json_t *list, int *n)
{
	size_t i, count = json_array_size(list);
	char **out = calloc(count + 1, sizeof(*out));

	for (i = 0; out && i < count; i++)
		out[i] = strdup(json_string_value(json_array_get(list, i)) ?: "");
	if (n)
		*n = (int)count;
	return out;
}

static bool has_flag(json_t *flags, const char *flag)
{
	size_t i;
	json_t *f;

	json_array_foreach(flags, i,
			   f) if (json_is_string(f) && strcmp(json_string_value(f), flag) == 0) return true;
	return false;
}

int opts_from_json(struct run_opts *o, json_t *desc)
{
	const char *name = NULL, *cwd = "/", *data_node = "";
	json_t *cmd = NULL, *data = NULL, *flags = NULL;
	int uid = 0, gid = 0;

	if (json_unpack(desc, "{s:s s?s s:o s?o s?s s?o s?i s?i}", "name", &name, "cwd", &cwd, "cmd", &cmd,
			"data", &data, "data_node", &data_node, "flags", &flags, "uid", &uid, "gid",
			&gid) < 0 ||
	    !full_name_ok(name) || !json_is_array(cmd))
		return -EPROTO;
	memcpy(o->name, name, strlen(name) + 1);
	snprintf(o->cwd, sizeof(o->cwd), "%s", cwd);
	o->uid = (uid_t)uid;
	o->gid = (gid_t)gid;
	o->detach = has_flag(flags, "detached");
	o->standby = has_flag(flags, "standby");
	o->ipc_host = has_flag(flags, "ipc-host");
	o->source_node = has_flag(flags, "source-node");
	o->local_tcp = has_flag(flags, "local-tcp") ? LOCAL_TCP_AUTO : LOCAL_TCP_PLAIN;
	if (has_flag(flags, "local-tcp-spin"))
		o->local_tcp = LOCAL_TCP_SPIN;
	o->calls_all = has_flag(flags, "calls-all");
	o->follows = has_flag(flags, "follows");
	o->service = has_flag(flags, "service");
	o->recorded = field_true(desc, "record");
	o->share = strchr(name, '@');
	json_decref(o->rules);
	o->rules = json_incref(json_object_get(desc, "rules"));
	take_settings(o, desc);
	o->image = json_incref(json_object_get(desc, "image"));
	snprintf(o->hostname, sizeof(o->hostname), "%s", field_text(desc, "hostname"));
	o->by_client = has_flag(flags, "by-client");
	o->weight = (int)field_int(desc, "weight");
	snprintf(o->data_node, sizeof(o->data_node), "%s", data_node);
	o->cmd = strings(cmd, NULL);
	o->data = strings(data, &o->n_data);
	health_from_json(&o->health, json_object_get(desc, "health"));
	return o->cmd && o->data ? 0 : -ENOMEM;
}
