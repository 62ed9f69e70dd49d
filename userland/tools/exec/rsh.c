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
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/version.h"
#include "userland/tools/exec/agent.h"
#include "userland/tools/exec/copy.h"
#include "userland/tools/exec/session.h"
#include "userland/tools/exec/ssh_args.h"
#include "userland/tools/netctl.h"

static constexpr int EXIT_RSH = 255; /* as for ssh */
#define SEE_HELP "see ssi-rsh --help"

static const char usage[] =
	"Usage: ssi-rsh [OPTION]... [root@]NODE [--] COMMAND...\n"
	"       ssi-rsh --list all|up|drained\n"
	"Run a shell command as root on a node of the netssi cluster. Programs such as\n"
	"Ansible, git, rsync, scp, clush and pdsh can use ssi-rsh in place of ssh.\n"
	"\n"
	"  -n            do not read standard input\n"
	"  -s            run the subsystem sftp instead of a command\n"
	"  --list GROUP  print the names of the nodes in a group\n"
	"  --help, --version\n"
	"\n"
	"The options of ssh for keys, transport and terminals are ignored, and those for\n"
	"other users and for forwarding are refused.\n"
	"The exit status is that of the command, or 255 after an error. See ssi-rsh(1).\n";

/* Distributions install the server in different directories. */
static const char sftp_command[] =
	"exec sh -c 'PATH=/usr/lib/openssh:/usr/libexec/openssh:/usr/lib/ssh:/usr/libexec/ssh:$PATH; "
	"command -v sftp-server >/dev/null && exec sftp-server; "
	"echo \"ssi-rsh: $NETSSI_NODE has no sftp-server; install openssh-sftp-server, or use scp -O\" >&2; "
	"exit 127'";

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
	_free_ char *lang = must(strdup(getenv("LANG") ?: "C.UTF-8"));
	_free_ char *user = must(strdup(getenv("NETSSI_USER") ?: ""));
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
	setenv("LANG", lang, 1);
	setenv("NETSSI_NODE", node, 1);
	if (*user) /* the history names this user as the actor */
		setenv("NETSSI_USER", user, 1);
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
	json_t *nodes = nullptr, *o;
	size_t i;

	if (strcmp(group, "all") && strcmp(group, "up") && strcmp(group, "drained"))
		return print_error(EXIT_RSH, "the groups are all, up and drained", "there is no such group");
	if (netctl_request(&(struct netctl){0}, "nodes", nullptr, nullptr, &nodes) != EXIT_OK)
		return EXIT_RSH;
	json_array_foreach(nodes, i, o)
	{
		if (!strcmp(group, "all") || field_true(o, group) || !strcmp(group, field_text(o, "state")))
			puts(field_text(o, "node"));
	}
	json_decref(nodes);
	return 0;
}

static int run_command(const struct ssh_args *a, const char *text)
{
	const char *command[] = {text, nullptr};
	struct target t = {.node = a->node, .argv = command};
	struct session s = {
		.targets = &t, .n = 1, .mode = OUTPUT_RAW, .input = !a->no_input, .flags = START_SHELL};

	/* Programs such as Ansible request a terminal that they do not need. */
	if (a->terminal && isatty(STDOUT_FILENO))
		print_error(0, "use ssh if the command needs one",
			    "-t is ignored, so the command runs without a terminal");
	session_run(&s);
	if (t.state != TARGET_EXITED)
		output_print_failures(&t, 1);
	return t.state != TARGET_EXITED || (t.truncated && !t.status) ? EXIT_RSH : t.status;
}

static int run_words(const struct ssh_args *a)
{
	struct buffer text = {0};
	int status;

	for (char **word = a->words; *word; word++) {
		buffer_add(&text, *word, strlen(*word));
		buffer_add(&text, word[1] ? " " : "", 1);
	}
	if (a->action == SSH_COMMAND)
		status = run_command(a, text.data);
	else if (!strcmp(text.data, "sftp"))
		status = run_command(a, sftp_command);
	else
		status = print_error(EXIT_RSH, "omit -s to run a command", "the only subsystem is sftp");
	buffer_free(&text);
	return status;
}

static int run(int argc, char **argv)
{
	struct ssh_args a;

	if (!ssh_args_parse(&a, argc, argv))
		return print_error(EXIT_RSH, a.remedy, "%s", a.error);
	if (a.action == SSH_VERSION)
		fputs("ssi-rsh " SSI_VERSION "\n", stderr);
	else if (a.action == SSH_CONFIG && a.node)
		printf("user root\nhostname %s\n", a.node);
	else if (!a.node || !*a.words)
		return print_error(EXIT_RSH, SEE_HELP, "a node and a command are required");
	else
		return run_words(&a);
	return 0;
}

int main(int argc, char **argv)
{
	int status = 0;

	netctl_reserve_stdio();
	print_init("ssi-rsh", false);
	if (argc == 4 && !strcmp(argv[1], "--serve"))
		return serve(argv[2], argv[3]);
	if (argc == 3 && !strcmp(argv[1], PUSH_PARENTS_OPTION))
		return push_provide_parents(argv[2]);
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
