// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/proto/options/option_table.h"

#include <limits.h>
#include <string.h>

#include "userland/lib/proto/options/option_limits.h"
#include "userland/lib/proto/options/option_values.h"
#include "userland/lib/proto/options/per_node.h"
#include "userland/lib/util/json/error_kind.h"

#define COMMAND_MAX 4096
#define CPUS_MAX    65535

#define LIVE  true
#define FIXED false

#define MEMORY                                                                        \
	value_as_size, "a size of at least 1M with its unit, such as 512M or 1.5GiB", \
		OPTION_MAY_BE_UNLIMITED, 1 << 20, LLONG_MAX
#define DURATION                                                                       \
	value_as_duration, "a duration from 100ms to 20d, such as 90s, or " UNLIMITED, \
		OPTION_MAY_BE_UNLIMITED, 100, 20 * 86400000
#define SIGNAL	     value_as_signal, "a signal that `kill -l` lists", 0, 1, 64
#define COMMAND_TEXT "a shell command of 1 to 4096 bytes in UTF-8"
#define COMMAND	     value_as_text, COMMAND_TEXT, OPTION_REPEATS, 0, COMMAND_MAX
#define UTF8	     value_as_utf8, "valid UTF-8", OPTION_RESTARTS
#define HEALTH_TIME                                                                                      \
	value_as_duration, "a duration from 100ms to 24h, such as 1.5s", OPTION_RESTARTS, HEALTH_MS_MIN, \
		HEALTH_MS_MAX
#define SWITCH .flags = OPTION_RESTARTS, .target = TO_FIELD

const struct run_option run_options[] = {
	{"name", "NAME", FIXED, "set the unique name in the cluster (default: the base name of CMD)",
	 value_as_anything, .target = TO_FIELD, .scope = FOR_SSI_RUN, .heading = "General options"},
	{"user", "USER[:GROUP]", FIXED, "run CMD as USER, with that user's supplementary groups",
	 value_as_anything, .target = TO_FIELD},
	{"env", "NAME[=VALUE]", FIXED,
	 "set a variable, or pass on the caller's; can be repeated, and overrides --env-file",
	 value_as_anything, .target = TO_IMAGE},
	{"env-file", "FILE", FIXED, "read such variables from FILE, one per line", value_as_anything,
	 .target = TO_IMAGE},
	{"workdir", "DIR", FIXED, "run CMD in DIR instead of the current directory", value_as_anything,
	 .target = TO_IMAGE},
	{"detach", nullptr, FIXED, "print the name and log file, then run in the background", SWITCH,
	 .scope = FOR_SSI_RUN},
	{"ipc", "own|host", FIXED,
	 "use private (default) or the node's shared memory, semaphores and message queues; the node's are"
	 " not migrated and can block migration",
	 value_as_choice, "own or host", SWITCH},
	{"calls", "movable|all", FIXED,
	 "hide (default) or allow the features that cannot migrate: io_uring, MPTCP, file leases, "
	 "F_NOTIFY, Landlock and namespaces other than mount namespaces",
	 value_as_choice, "movable or all", SWITCH},
	{"help", nullptr, FIXED, "show the help", .target = TO_FUNCTION, .scope = FOR_SSI_RUN},
	{"version", nullptr, FIXED, "show the version", .target = TO_FUNCTION, .scope = FOR_SSI_RUN},

	{"data", "DIR[:PLACE]", FIXED,
	 "migrate DIR with the application; in an image, mount it at PLACE (default: an absolute DIR); can"
	 " be repeated",
	 value_as_anything, .flags = OPTION_RESTARTS, .target = TO_FUNCTION, .heading = "State"},
	{"no-data", nullptr, LIVE,
	 "declare that the files which CMD writes outside --data and --volume are disposable"},
	{"volume", "NAME:DIR", FIXED,
	 "mount one replicated volume at DIR, for this application only; see netctl-volume(8)",
	 value_as_volume,
	 "NAME:DIR once, with a name from `netctl volumes` and an absolute path; for a directory of the "
	 "node, use --data or --mount",
	 OPTION_ONCE, 0, PATH_MAX - 1},
	{"exclusive", "DIR", FIXED,
	 "declare that no other program uses this absolute path on shared storage, so that a migration may"
	 " hand over the locks there; can be repeated",
	 value_as_path, "the absolute path of a directory, without a final slash", OPTION_REPEATS, 0,
	 PATH_MAX - 1},
	{"shadow", "TIME", LIVE,
	 "copy the processes and --data to a second node at this interval (100ms to 24h), and resume there"
	 " after a node failure; later work is lost; excludes --volume and --exclusive",
	 value_as_duration,
	 "a duration from 100ms to 24h, such as 10s; `--unset shadow` removes a service's shadow", 0, 100,
	 86400000},
	{"shadow-max-age", "TIME|infinity", LIVE,
	 "do not resume from an older copy (default: no limit, but for a service with --data three "
	 "intervals, "
	 "two leases and 30s)",
	 DURATION},
	{"accept", "KIND", LIVE,
	 "allow this kind of loss in every migration, checkpoint, shadow and failover; can be repeated",
	 value_as_loss, LOSS_TEXT, OPTION_REPEATS, .since = 7},

	{"listen", "VIP[,VIP...]|localhost", FIXED,
	 "expose TCP and UDP wildcard sockets only there (default: on the present VIPs and the node's "
	 "addresses)",
	 value_as_listen,
	 "the option once, with localhost or up to 16 VIPs without a port or prefix, separated by commas",
	 OPTION_ONCE, 0, COMMAND_MAX, .heading = "Network"},
	{"home", "NAME", FIXED,
	 "use the localhost of node NAME (default: the first node); any other name selects a private "
	 "localhost for the applications with that home",
	 value_as_name, NAME_TEXT, OPTION_RESTARTS, .target = TO_FIELD},
	{PER_NODE_OPTION, "LIST", FIXED,
	 "use the current node's server for these localhost ports, socket paths and socket directories, such "
	 "as 25,8126/udp,/run/relay",
	 value_as_per_node,
	 "the option once, with up to 16 names such as 25, 8126/udp or /run/relay, separated by commas",
	 OPTION_ONCE, 0, PER_NODE_TEXT_MAX, .since = 7},
	{"hostname", "NAME", FIXED, "use this host name on every node (default: that of the first node)",
	 value_as_name, NAME_TEXT, OPTION_RESTARTS, .target = TO_FIELD},
	{"source", "vip|node|VIP", FIXED,
	 "connect from the first VIP of the outgoing interface (default), from the node's address, or from "
	 "this VIP",
	 value_as_source, "vip or node, or one address from `netctl vips` without a port or prefix", SWITCH},
	{"local-tcp", "plain|auto|spin", FIXED,
	 "for TCP between a node's applications, use the network stack, bypass it with the dynstream "
	 "module, or also busy-poll (default: local_tcp in the starting node's netd.conf)",
	 value_as_choice, "plain, auto or spin", OPTION_RESTARTS, LOCAL_TCP_PLAIN, LOCAL_TCP_SPIN,
	 .target = TO_FIELD},

	{"memory-max", "SIZE", LIVE, "invoke the OOM killer above this size", MEMORY,
	 .heading = "Limits, which hold on every node"},
	{"memory-high", "SIZE", LIVE, "throttle the application above this size", MEMORY},
	{"swap-max", "SIZE", LIVE, "limit the use of swap", value_as_size,
	 "0, or a size with its unit, such as 512M", OPTION_MAY_BE_UNLIMITED, 0, LLONG_MAX},
	{"cpu-max", "CPUS", LIVE, "limit the CPU time, for example to 1.5 or 150%", value_as_cpus,
	 "a number of CPUs from 0.01, such as 1.5 or 150%", OPTION_MAY_BE_UNLIMITED, 10000,
	 CPUS_MAX * 1000000LL},
	{"cpu-weight", "N", LIVE, "set the share of a busy CPU, 1 to 10000 (default: 100)", value_as_number,
	 "1 to 10000", 0, 1, 10000},
	{"tasks-max", "N", LIVE, "limit the processes and threads, including up to two of ssi-run",
	 value_as_number, "8 to 4194304", OPTION_MAY_BE_UNLIMITED, 8, LIMIT_TASKS_HIGHEST},
	{"ulimit", "NAME=SOFT[:HARD]", FIXED,
	 "set a limit of prlimit(1), such as nofile, for each process; can be repeated", value_as_ulimit,
	 "NAME=SOFT[:HARD] with a name from prlimit(1), such as nofile=1024:65536", OPTION_REPEATS},

	{"groups", "LIST", FIXED, "add these supplementary groups", value_as_text,
	 "group names or numbers, separated by commas", OPTION_NOT_IN_IMAGE, 0, COMMAND_MAX,
	 .heading = "Process attributes"},
	{"capabilities", "LIST", FIXED, "grant ambient capabilities, such as net_bind_service",
	 value_as_capabilities, "names from capabilities(7), separated by commas", OPTION_NOT_IN_IMAGE},
	{"no-new-privileges", nullptr, FIXED, "ignore set-user-ID bits and file capabilities"},
	{"umask", "MODE", FIXED, "set the umask", value_as_mode, "an octal mode, such as 027",
	 OPTION_NOT_IN_IMAGE, 0, 0777},
	{"nice", "N", FIXED, "set the nice value", value_as_number, "-20 to 19", 0, -20, 19},
	{"oom-score-adj", "N", FIXED, "set the OOM score adjustment", value_as_number, "-1000 to 1000", 0,
	 -1000, 1000},

	{"type", "simple|notify|notify-reload|forking", FIXED,
	 "CMD is ready at once (default), at READY=1, or when it exits with 0 and leaves a daemon; with "
	 "notify-reload, a reload waits for RELOADING=1 and READY=1",
	 value_as_word, "simple, notify, notify-reload or forking", .heading = "Start, reload and stop"},
	{"pid-file", "FILE", FIXED,
	 "find the daemon in FILE, which is removed before the start (default: the oldest remaining "
	 "process)",
	 value_as_path, "the absolute path of a file", 0, 0, PATH_MAX - 1},
	{"directory", "DIR[:MODE]", FIXED,
	 "create DIR for the user on each node that lacks it (default mode: 755); only its runtime files "
	 "migrate; can be repeated",
	 value_as_directory, "an absolute path, optionally with an octal mode, such as /run/app:750",
	 OPTION_REPEATS | OPTION_NOT_IN_IMAGE, 0, PATH_MAX - 1},
	{"runtime-directory", "DIR[:MODE]", FIXED, "do the same below /run, and remove DIR once it is unused",
	 value_as_runtime_directory, "a path below /run, optionally with an octal mode, such as /run/app:750",
	 OPTION_REPEATS | OPTION_NOT_IN_IMAGE, 0, PATH_MAX - 1},
	{"replaces", "UNIT", FIXED,
	 "stop and block this systemd unit on a node before the application runs there", value_as_unit,
	 "the full name of a service unit, such as nginx.service", 0, 0, NAME_MAX - 2},
	{"pre", "COMMAND", FIXED,
	 "run a shell command before the start; each such option can be repeated, and +COMMAND runs as "
	 "root",
	 COMMAND},
	{"post", "COMMAND", FIXED, "run COMMAND once the program is ready", COMMAND},
	{"reload", "COMMAND", FIXED, "run COMMAND for `netctl service reload`", COMMAND},
	{"reload-signal", "SIG", FIXED,
	 "then send SIG (default without --reload: HUP, if the program handles it)", SIGNAL},
	{"stop", "COMMAND", FIXED, "run COMMAND to stop the program", COMMAND},
	{"stop-signal", "SIG", FIXED, "then send SIG (default: TERM)", SIGNAL},
	{"kill-mode", "mixed|control-group", FIXED,
	 "signal and await the main process (default), or all processes", value_as_word,
	 "mixed or control-group", OPTION_NOT_IN_IMAGE},
	{"post-stop", "COMMAND", FIXED,
	 "run COMMAND when all processes have exited, except after a migration", value_as_text, COMMAND_TEXT,
	 OPTION_REPEATS | OPTION_NOT_IN_IMAGE, 0, COMMAND_MAX},
	{"start-timeout", "TIME|infinity", LIVE,
	 "fail a start or reload that takes longer (default: 90s, or an image's longer start period)",
	 DURATION},
	{"stop-timeout", "TIME|infinity", LIVE,
	 "allow this time for --stop and again for the exit, then kill the application (default: 90s)",
	 DURATION},

	{"image", "IMAGE", FIXED, "run an OCI image, such as redis:8 or oci-archive:FILE", value_as_anything,
	 .target = TO_IMAGE, .heading = "Container images"},
	{"mount", "PATH:PLACE[:ro]", FIXED,
	 "mount each node's own PATH, with the mounts below it, at PLACE; both are absolute",
	 value_as_anything, .target = TO_IMAGE},
	{"entrypoint", "CMD", FIXED,
	 "replace the image's entrypoint and command with a program or a JSON array", value_as_anything,
	 .target = TO_IMAGE},
	{"init", nullptr, FIXED, "run the program below an init process instead of as PID 1",
	 .target = TO_IMAGE},
	{"health-from-image", nullptr, LIVE,
	 "use the image's HEALTHCHECK with its interval, timeout and retries; other health options take "
	 "precedence",
	 .target = TO_IMAGE},
	{"pull", "missing|always|never", FIXED,
	 "import the image if it is not stored (default for a registry), also if it has changed, or never",
	 value_as_anything, .target = TO_IMAGE},

	{"node", "NODE|auto", FIXED, "start CMD on NODE, or on the least loaded node", value_as_name,
	 "auto, or a name from `netctl nodes`", .target = TO_FIELD, .heading = "Placement"},
	{"nodes", "LIST", LIVE, "run only on these members of the cluster, such as n1,n2", UTF8,
	 .target = TO_RULES},
	{"apart", "GROUP", LIVE, "do not share a node with another application of GROUP", UTF8,
	 .target = TO_RULES},
	{"move", "auto|manual|never", LIVE,
	 "allow all migrations (default), only those of migrate and drain (default with --data or "
	 "--volume), or none",
	 UTF8, .target = TO_RULES},
	{"checkpoint", "yes|no", LIVE, "allow checkpoints (default: yes)", UTF8, .target = TO_RULES},

	{"job", nullptr, FIXED,
	 "wait in the queue until a node has capacity, then run CMD there once; excludes --share and "
	 "--health",
	 .target = TO_RULES, .scope = FOR_SSI_RUN, .heading = "Jobs"},
	{"cpus", "N", FIXED, "reserve N CPUs (default: 1)", value_as_digits, "a whole number from 1 to 65535",
	 0, 1, CPUS_MAX, .target = TO_RULES, .scope = FOR_SSI_RUN},
	{"memory", "SIZE", FIXED, "reserve memory, such as 512M or 4G (default: none)", value_as_size,
	 "a size with its unit, such as 512M, 1.5GiB or 2GB", 0, 0, LLONG_MAX, .target = TO_RULES,
	 .scope = FOR_SSI_RUN},

	{"share", nullptr, FIXED,
	 "load-balance the ports across all instances with this name; this backend is named NAME@NODE",
	 SWITCH, .heading = "Load balancing"},
	{"weight", "N", LIVE, "set its share of the clients, 0 to 1000 (default: 100)", value_as_digits,
	 "0 to 1000", OPTION_RESTARTS, 0, OPTS_WEIGHT_MAX, .target = TO_FIELD, .preset = WEIGHT_DEFAULT},
	{"affinity", "client|connection", FIXED,
	 "choose a backend per client address or per connection (default); the port's first backend "
	 "decides",
	 value_as_choice, "connection or client", SWITCH},

	{"health", "CMD|tcp:PORT|http:PORT/PATH|https:PORT/PATH", LIVE,
	 "stop the program unless CMD exits with 0, the program accepts a connection, or the HTTP status "
	 "is 200 to 399; certificates are not verified",
	 UTF8, .target = TO_FUNCTION, .heading = "Health checks"},
	{"health-interval", "TIME", LIVE, "set the time between checks (default: 10s)", HEALTH_TIME,
	 .target = TO_FIELD, .preset = HEALTH_INTERVAL_DEFAULT},
	{"health-timeout", "TIME", LIVE, "set the time limit of one check (default: 5s)", HEALTH_TIME,
	 .target = TO_FIELD, .preset = HEALTH_TIMEOUT_DEFAULT},
	{"health-failures", "N", LIVE, "stop after N failures in a row (default: 3)", value_as_digits,
	 "1 to 1000", OPTION_RESTARTS, 1, HEALTH_FAILURES_MAX, .target = TO_FIELD,
	 .preset = HEALTH_FAILURES_DEFAULT},
	{"health-action", "restart|withhold", LIVE,
	 "stop a failing program (default), or only withhold a backend's new clients", value_as_word,
	 "restart or withhold", .since = 6},

	/* Only netssi's own programs use these. */
	{"keeper", nullptr, FIXED, nullptr, .target = TO_FIELD, .scope = FOR_SSI_RUN},
	{"queued", nullptr, FIXED, nullptr, .target = TO_FIELD, .scope = FOR_SSI_RUN},
	{"again", "HOME", FIXED, nullptr, value_as_anything, .target = TO_FUNCTION, .scope = FOR_SSI_RUN},
	{"again-with", "JSON", FIXED, nullptr, value_as_anything, .target = TO_FUNCTION,
	 .scope = FOR_SSI_RUN},

	/* netctl-service(8) describes these. */
	{"no-healthcheck", nullptr, LIVE, .scope = FOR_SERVICE},
	{"no-sandbox", nullptr, FIXED, .scope = FOR_SERVICE},
	{"omit", "SETTINGS", FIXED, nullptr, value_as_text, "names of a unit's settings, separated by commas",
	 OPTION_REPEATS, 0, COMMAND_MAX, .scope = FOR_SERVICE, .since = 7},
	{0},
};

const struct run_option *option_find(const char *name)
{
	each_run_option(option)
		if (!strcmp(option->name, name))
			return option;
	return nullptr;
}

int option_table_release(void)
{
	int release = 0;

	each_run_option(option)
		release = option->since > release ? option->since : release;
	return release;
}
