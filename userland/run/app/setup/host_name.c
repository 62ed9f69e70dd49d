// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/setup/host_name.h"

#include <netdb.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/xattr.h>

#include "ckpt/root/provided.h"
#include "userland/lib/image/root.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/proto/volume.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/text_file.h"
#include "userland/run/app/options/volume_option.h"
#include "userland/run/app/run.h"

#define OF_DATA "trusted.netssi.hostname" /* xattr of the first data directory or of the volume */
#define BLANKS	" \t\r"

static constexpr size_t HOSTS_MAX = 64 << 20; /* the file can be a long block list */
static constexpr int REFRESH_MS = 2000;
static constexpr int FIRST_WAITS_MS = 6000; /* the resolver repeats a lost query after 5 s */
static constexpr int MIN_TIMEOUT_MS = 1000; /* of the resolver */
static constexpr int LOOKUP_POLL_MS = 100;
static constexpr unsigned int LOOKUP_S = 30;

static void refresh(struct timer *t);

static struct timer refresher = {.fn = refresh};
static struct stat copied; /* the node's /etc/hosts at the last copy */
static bool awaits_volume; /* which may have another name */
static int lookup = -1;	   /* a pipe from the child that asks the resolver */
static bool is_resolvable; /* its answer */

/* ---- The name ---- */

static const char *node_name(void)
{
	static struct utsname node;

	uname(&node);
	return node.nodename;
}

static const char *own_name(void)
{
	return *run.opts.hostname ? run.opts.hostname
				  : field_string(run.opts.settings, DEFAULT_HOSTNAME) ?: node_name();
}

static void set_default(const char *name)
{
	run.opts.settings = run.opts.settings ?: json_object();
	json_object_set_new(run.opts.settings, DEFAULT_HOSTNAME, json_string(name));
}

/* A volume is mounted only in the application's namespace. The caller frees the path. */
static char *data_path(void)
{
	if (volume_option_name(&run.opts))
		return must_format("/proc/%d/root" VOLUME_MOUNT "/" VOLUME_CONTENT, run.ns.init);
	return must(strdup(opts_n_volumes(&run.opts) > 0 ? run.opts.data[0] : ""));
}

/* Returns false if the data has no name. */
static bool read_from_data(char name[HOST_NAME_MAX + 1])
{
	_free_ char *path = data_path();

	memset(name, 0, HOST_NAME_MAX + 1);
	return getxattr(path, OF_DATA, name, HOST_NAME_MAX) > 0;
}

void host_name_choose(void)
{
	const bool is_new = !field_string(run.opts.settings, DEFAULT_HOSTNAME);
	const bool starts_here = run.opts.supervisor ? *run.opts.data_node : is_new;
	char of_data[HOST_NAME_MAX + 1];

	if (*run.opts.hostname)
		return;
	awaits_volume = !run.opts.supervisor && volume_option_name(&run.opts);
	if (starts_here && read_from_data(of_data))
		set_default(of_data);
	else if (is_new)
		set_default(node_name());
}

const char *host_name_for_namespaces(void)
{
	loop_timer(&refresher, -1);
	copied = (struct stat){};
	host_name_entry(); /* waits for the resolver now, and not in a takeover */
	return own_name();
}

/* ---- Its resolution ---- */

/* A timeout is no answer. Without any name server, the resolver fails at once with the same error. */
static bool ask_resolver(const char *name)
{
	struct addrinfo *found;
	int64_t begun_ms;
	int err;

	do {
		begun_ms = monotonic_ms();
		err = getaddrinfo(name, nullptr, nullptr, &found);
	} while (err == EAI_AGAIN && monotonic_ms() - begun_ms >= MIN_TIMEOUT_MS);
	return !err;
}

static void begin_lookup(const char *name)
{
	sigset_t none;
	int ends[2];

	if (lookup >= 0)
		close(take_fd(lookup));
	if (pipe2(ends, O_CLOEXEC) < 0)
		return;
	if (child_fork_detached()) {
		dup2(ends[1], STDOUT_FILENO);
		close(STDIN_FILENO);
		close_range(STDERR_FILENO, ~0U, 0);
		sigemptyset(&none);
		sigprocmask(SIG_SETMASK, &none, nullptr);
		signal(SIGALRM, SIG_DFL);
		alarm(LOOKUP_S);
		_exit(!ask_resolver(name) || write(STDOUT_FILENO, "", 1) < 0);
	}
	close(ends[1]);
	lookup = ends[0];
}

static bool take_answer(int wait_ms)
{
	if (lookup >= 0 && poll(&(struct pollfd){lookup, POLLIN}, 1, wait_ms) > 0) {
		is_resolvable = read(lookup, &(char){0}, 1) == 1;
		close(take_fd(lookup));
	}
	return is_resolvable;
}

/* A program would keep a wrong address, so the first call waits for the resolver. refresh() takes a late answer. */
static bool node_resolves(const char *name)
{
	static char asked[HOST_NAME_MAX + 1];
	const bool is_first = strcmp(asked, name) != 0;

	if (!is_first && (is_resolvable || lookup >= 0))
		return take_answer(0);
	strlcpy(asked, name, sizeof(asked));
	is_resolvable = false;
	begin_lookup(name);
	return take_answer(is_first ? FIRST_WAITS_MS : LOOKUP_POLL_MS);
}

struct hosts_facts {
	bool lists_name;
	bool node_is_loopback; /* the node's own name has a loopback address */
	const char *domain; /* of the node's own name, with the leading dot; NULL if that name is not listed */
};

static void examine_line(char *line, struct hosts_facts *facts)
{
	const char *node = node_name(), *address, *canonical;
	const size_t len = strlen(node);
	char *rest;

	line[strcspn(line, "#")] = '\0';
	address = strtok_r(line, BLANKS, &rest);
	canonical = address ? strtok_r(nullptr, BLANKS, &rest) : nullptr;
	for (const char *word = canonical; word; word = strtok_r(nullptr, BLANKS, &rest)) {
		facts->lists_name |= !strcasecmp(word, own_name());
		if (facts->domain || strcasecmp(word, node))
			continue;
		facts->node_is_loopback = !strncmp(address, "127.", 4);
		facts->domain = !strncasecmp(canonical, node, len) && canonical[len] == '.' ? canonical + len
											    : "";
	}
}

/*
 * The nodes are probably installed alike, so a default name resolves as this node's own name does. An entry for another
 * node stays in effect otherwise, because the program may mean that node.
 */
const char *host_name_entry(void)
{
	static char entry[512];
	const char *name = own_name();
	const bool is_default = !*run.opts.hostname;
	_free_ char *hosts = nullptr;
	struct hosts_facts facts = {};

	if (is_default && !strcmp(name, node_name()))
		return "";
	hosts = text_read_path("/etc/hosts", HOSTS_MAX);
	for (char *rest = hosts, *line; (line = strsep(&rest, "\n"));)
		examine_line(line, &facts);
	if ((is_default ? !facts.node_is_loopback : !run.opts.image) &&
	    (facts.lists_name || node_resolves(name)))
		return "";
	if (is_default && facts.domain && *facts.domain && !strchr(name, '.'))
		snprintf(entry, sizeof(entry), "127.0.1.1\t%s%.253s %s\n", name, facts.domain, name);
	else
		snprintf(entry, sizeof(entry), "127.0.1.1\t%s\n", name);
	return entry;
}

/* Runs `step` in the application's namespaces. Both return 0 or -errno. */
static int run_inside(int (*step)(int fd, const char *path), int fd, const char *path)
{
	_close_ int init = pidfd_open(run.ns.init, 0);
	const pid_t pid = fork();
	int status;

	if (pid == 0)
		_exit(setns(init, CLONE_NEWNS | CLONE_NEWUTS) < 0 ? errno : -step(fd, path));
	status = child_wait(pid);
	return status < 0 ? status : WIFEXITED(status) ? -WEXITSTATUS(status) : -ECHILD;
}

static int attach(int tree, const char *path)
{
	return move_mount(tree, "", AT_FDCWD, path, MOVE_MOUNT_F_EMPTY_PATH) < 0 ? -errno : 0;
}

/* A unit may have mounted a file of its own there. */
static bool sees_file_of_node(const char *path)
{
	_free_ char *inside = must_format("/proc/%d/root%s", run.ns.init, path);
	struct stat own, seen;

	return stat(path, &own) == 0 && stat(inside, &seen) == 0 && own.st_dev == seen.st_dev &&
	       own.st_ino == seen.st_ino;
}

/* The applications with one name share the copy, which is therefore rewritten in place and never empty. */
static int cover(const char *path, const char *text)
{
	_free_ char *copy = must_format(HOST_NAME_FILES "/%s.%s-%s", own_name(),
					*run.opts.hostname ? "given" : "default", strrchr(path, '/') + 1);
	_free_ char *real = realpath(path, nullptr);
	struct mount_attr read_only = {.attr_set = MOUNT_ATTR_RDONLY, .propagation = MS_PRIVATE};
	const ssize_t len = (ssize_t)strlen(text);
	_close_ int fd = -1, tree = -1;

	mkdir(HOST_NAME_FILES, 0700);
	fd = open(copy, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
	errno = fd < 0 ? errno : ENOSPC;
	if (fd < 0 || write(fd, text, (size_t)len) != len || ftruncate(fd, len) < 0 || fchmod(fd, 0644) < 0)
		return -errno;
	if (!real || !sees_file_of_node(real))
		return 0;
	tree = open_tree(AT_FDCWD, copy, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	if (tree < 0 || mount_setattr(tree, "", AT_EMPTY_PATH, &read_only, sizeof(read_only)) < 0)
		return -errno;
	return run_inside(attach, tree, real);
}

static int cover_hosts(void)
{
	_free_ char *hosts = nullptr, *text = nullptr;
	const char *entry;
	struct stat now;
	int err = 0;

	if (stat("/etc/hosts", &now) < 0 || !memcmp(&now.st_ctim, &copied.st_ctim, sizeof(now.st_ctim)))
		return 0;
	entry = host_name_entry();
	hosts = text_read_path("/etc/hosts", HOSTS_MAX);
	if (!hosts)
		return -errno;
	text = must_format("%s%s", entry, hosts);
	if (*entry || !sees_file_of_node("/etc/hosts"))
		err = cover("/etc/hosts", text);
	if (!err)
		copied = now;
	return err;
}

/* An edit of the node's file must reach the copy, and replacing the file also removes the mount. */
static void refresh(struct timer *t)
{
	if (run.ns.init <= 0)
		return;
	if (lookup >= 0 && take_answer(0))
		copied = (struct stat){};
	cover_hosts();
	loop_timer(t, lookup >= 0 ? LOOKUP_POLL_MS : REFRESH_MS);
}

int host_name_provide(void)
{
	_free_ char *line = must_format("%s\n", own_name());
	int err;

	/* A program that waits for its data has no final name yet. */
	if (run.opts.image || !run.ns.is_set_up || refresher.at_ms || !strcmp(own_name(), node_name()) ||
	    awaits_volume || (*run.opts.data_node && volume_option_name(&run.opts)))
		return 0;
	err = cover("/etc/hostname", line) ?: cover_hosts();
	if (err < 0)
		run_say("error: cannot provide /etc/hosts with the host name of %s: %s; check the free space "
			"in "
			"/run",
			run.opts.name, strerror(-err));
	else
		loop_timer(&refresher, LOOKUP_POLL_MS);
	return err;
}

/* ---- The name of the data ---- */

static int rename_host(int fd, const char *name)
{
	_close_ int root = run.opts.image ? open(IMAGE_ROOT, O_PATH | O_CLOEXEC) : -1;

	if (sethostname(name, strlen(name)) < 0)
		return -errno;
	return root < 0 ? 0 : rootfs_write_runtime_etc_files(root, false);
}

/* A service keeps its name when it adopts a directory. The name of its volume is unknown until that is mounted. */
void host_name_match_data(void)
{
	_free_ char *path = data_path();
	char name[HOST_NAME_MAX + 1];
	const bool is_final = *run.opts.hostname || (run.opts.service && !awaits_volume);
	int err;

	awaits_volume = false;
	if (!read_from_data(name)) {
		setxattr(path, OF_DATA, own_name(), strlen(own_name()), XATTR_CREATE);
	} else if (strcmp(name, own_name()) && !is_final && run.ns.is_set_up) {
		set_default(name);
		image_root.hosts_entry = host_name_entry();
		err = run_inside(rename_host, -1, name);
		if (err < 0)
			run_say("error: cannot set the host name of %s: %s; restart it with --hostname %s",
				run.opts.name, strerror(-err), name);
	}
	host_name_provide();
}
