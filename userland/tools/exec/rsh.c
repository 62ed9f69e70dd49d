// SPDX-License-Identifier: GPL-2.0
/*
 * ssi-rsh runs a shell command on a node and takes the arguments of ssh. netd starts the same program with
 * --serve as the agent on that node.
 */
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/print.h"
#include "userland/lib/util/version.h"
#include "userland/tools/exec/agent.h"
#include "userland/tools/exec/session.h"
#include "userland/tools/netctl.h"

#define EXIT_RSH 255 /* as for ssh */
#define SEE_HELP "see ssi-rsh --help"

static const char usage[] =
	"Usage: ssi-rsh [-n] [-l root] [-o OPTION]... [root@]NODE [--] COMMAND...\n"
	"       ssi-rsh --list all|up|drained\n"
	"Run a shell command as root on a node of the netssi cluster. Programs such as\n"
	"rsync, clush, pdsh and parallel can use ssi-rsh in place of ssh.\n"
	"\n"
	"  -n            do not read standard input\n"
	"  -o OPTION     ignored, like -2, -4, -6, -a, -C, -k, -q, -T and -x\n"
	"  --list GROUP  print the names of the nodes in a group\n"
	"  --help, --version\n"
	"\n"
	"The exit status is that of the command, or 255 after an error. See ssi-rsh(1).\n";

/* ---- the agent ---- */

static void write_zero(const char *dir, const char *name)
{
	_close_ int at = open(dir, O_PATH | O_CLOEXEC);
	_close_ int fd = openat(at, name, O_WRONLY | O_CLOEXEC);

	write(fd, "0", 1);
}

/* Gives the command the environment of a login as root, without the settings that protect netd. */
static void leave_netd(const char *node)
{
	const struct passwd *root = getpwuid(0);
	_free_ char *lang = strdup(getenv("LANG") ?: "C.UTF-8");
	struct rlimit files;

	if (access("/run/systemd/system", F_OK) < 0 && cgroup_root()) /* otherwise netd has created a scope */
		write_zero(cgroup_root(), "cgroup.procs");
	write_zero("/proc/self", "oom_score_adj");
	if (getrlimit(RLIMIT_NOFILE, &files) == 0)
		setrlimit(RLIMIT_NOFILE, &(struct rlimit){FD_SETSIZE, files.rlim_max});
	umask(022);
	clearenv();
	setenv("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", 1);
	setenv("HOME", root ? root->pw_dir : "/root", 1);
	setenv("SHELL", root && *root->pw_shell ? root->pw_shell : "/bin/sh", 1);
	setenv("USER", "root", 1);
	setenv("LOGNAME", "root", 1);
	setenv("LANG", lang ?: "C", 1);
	setenv("NETSSI_NODE", node, 1);
	if (chdir(getenv("HOME")) < 0)
		chdir("/");
}

static int serve(const char *origin, const char *node)
{
	pid_t pid = fork();

	if (pid)
		return pid < 0;
	close_range(3, ~0U, 0);
	log_init("ssi-rsh", LOG_INFO);
	leave_netd(node);
	return agent_serve(STDIN_FILENO, origin);
}

/* ---- the client ---- */

static int list(const char *group)
{
	json_t *nodes = NULL, *o;
	size_t i;

	if (strcmp(group, "all") && strcmp(group, "up") && strcmp(group, "drained"))
		return print_error(EXIT_RSH, "the groups are all, up and drained", "there is no such group");
	if (netctl_request(&(struct netctl){0}, "nodes", NULL, NULL, &nodes) != EXIT_OK)
		return EXIT_RSH;
	json_array_foreach(nodes, i, o)
	{
		if (!strcmp(group, "all") || json_is_true(json_object_get(o, group)) ||
		    !strcmp(group, json_string_value(json_object_get(o, "state")) ?: ""))
			puts(json_string_value(json_object_get(o, "node")) ?: "");
	}
	json_decref(nodes);
	return 0;
}

/* Returns false after printing an error. */
static bool parse_options(int argc, char **argv, struct session *s, const char **user)
{
	int option;

	optind = opterr = 0;
	while ((option = getopt(argc, argv, "+246aCkl:no:qTx")) != -1) {
		if (option == '?')
			return !print_error(EXIT_RSH, SEE_HELP,
					    "the option -%c is unsupported or lacks its value", optopt);
		if (option == 'l')
			*user = optarg;
		s->input &= option != 'n';
	}
	return true;
}

static int run(int argc, char **argv)
{
	const char *user = "root", *command[2] = {NULL};
	struct target t = {.argv = command};
	struct session s = {.targets = &t, .n = 1, .mode = OUTPUT_RAW, .input = true, .flags = START_SHELL};
	struct buffer words = {0};
	char *node;

	if (!parse_options(argc, argv, &s, &user))
		return EXIT_RSH;
	argc -= optind;
	argv += optind;
	node = argv[0];
	if (node && !parse_options(argc, argv, &s, &user)) /* ssh also takes options after the host */
		return EXIT_RSH;
	if (!node || optind >= argc)
		return print_error(EXIT_RSH, SEE_HELP, "a node and a command are required");
	if (strchr(node, '@'))
		user = strsep(&node, "@");
	if (strcmp(user, "root"))
		return print_error(EXIT_RSH, "use runuser in the command", "commands run only as root");
	for (int i = optind; i < argc; i++) {
		buffer_add(&words, argv[i], strlen(argv[i]));
		buffer_add(&words, i + 1 < argc ? " " : "", 1);
	}
	command[0] = words.data;
	t.node = print_plain(node, "");
	session_run(&s);
	buffer_free(&words);
	if (t.state != TARGET_EXITED)
		output_print_failures(&t, 1);
	return t.state != TARGET_EXITED || (t.truncated && !t.status) ? EXIT_RSH : t.status;
}

int main(int argc, char **argv)
{
	int status = 0;

	netctl_reserve_stdio();
	print_init("ssi-rsh", false);
	if (argc == 4 && !strcmp(argv[1], "--serve"))
		return serve(argv[2], argv[3]);
	if (argc == 3 && !strcmp(argv[1], "--list"))
		status = list(argv[2]);
	else if (argc == 2 && (!strcmp(argv[1], "--help") || !strcmp(argv[1], "-h")))
		fputs(usage, stdout);
	else if (argc == 2 && !strcmp(argv[1], "--version"))
		puts("ssi-rsh " SSI_VERSION);
	else
		status = run(argc, argv);
	return print_finish(status, EXIT_RSH);
}
