// SPDX-License-Identifier: GPL-2.0
/*
 * netctl unit: generate a systemd drop-in that runs a service under ssi-run. It takes the command and the
 * user from the unit file, and resets the restrictions that would stop ssi-run from creating namespaces and
 * cgroups.
 */
#include <fnmatch.h>
#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/packaged.h"
#include "userland/lib/util/text/unit_file.h"
#include "userland/tools/netctl.h"

#define LINE_MAX_LEN 4096

struct unit {
	const char *name; /* without the .service suffix */
	char path[PATH_MAX];
	char exec[LINE_MAX_LEN], type[32], user[64], group[64], groups[256];
	char special[8]; /* prefix characters of ExecStart=; see systemd.service(5) */
	char state[128]; /* first entry of StateDirectory=, relative to /var/lib */
	char pgdata[256];
	bool dynamic_user;
	bool reloads;
	char reload[16]; /* reload signal; "" if the service reloads in another way */
	char capabilities[1024], pid_file[256];
	char *resets; /* drop-in lines that reset restrictions */
};

/* Settings that conflict with ssi-run, and the value that resets each. */
static const struct {
	const char *key, *none;
} restrictions[] = {
	{"CapabilityBoundingSet", "~"},
	{"AmbientCapabilities", ""},
	{"DynamicUser", "no"},
	{"ExecPaths", ""},
	{"InaccessiblePaths", ""},
	{"LockPersonality", "no"},
	{"MemoryDenyWriteExecute", "no"},
	{"NoExecPaths", ""},
	{"NoNewPrivileges", "no"},
	{"PrivateDevices", "no"},
	{"PrivateMounts", "no"},
	{"PrivateNetwork", "no"},
	{"PrivateTmp", "no"},
	{"PrivateUsers", "no"},
	{"ProcSubset", "all"},
	{"ProtectClock", "no"},
	{"ProtectControlGroups", "no"},
	{"ProtectHome", "no"},
	{"ProtectHostname", "no"},
	{"ProtectKernelLogs", "no"},
	{"ProtectKernelModules", "no"},
	{"ProtectKernelTunables", "no"},
	{"ProtectProc", "default"},
	{"ProtectSystem", "no"},
	{"ReadOnlyPaths", ""},
	{"ReadWritePaths", ""},
	{"ReadWriteDirectories", ""},
	{"RemoveIPC", "no"},
	{"RestrictAddressFamilies", ""},
	{"RestrictNamespaces", "no"},
	{"RestrictRealtime", "no"},
	{"RestrictSUIDSGID", "no"},
	{"SystemCallArchitectures", ""},
	{"SystemCallFilter", ""},
	{"PIDFile", ""},
	{"ExecStop", ""},
	{"ExecStopPost", ""},
};

static void add_reset(struct unit *u, const char *key, const char *none)
{
	size_t len = u->resets ? strlen(u->resets) : 0;
	char line[128], *more, *there;

	snprintf(line, sizeof(line), "%s=%s\n", key, none);
	there = u->resets ? strstr(u->resets, line) : NULL;
	if (there && (there == u->resets || there[-1] == '\n'))
		return;
	more = realloc(u->resets, len + strlen(line) + 1);
	if (!more)
		return;
	u->resets = more;
	strcpy(more + len, line);
}

static void copy_value(char *to, size_t size, const char *value)
{
	if (strlen(value) < size)
		strcpy(to, value);
}

/*
 * Extract the signal from an ExecReload= line such as "/bin/kill -HUP $MAINPID" or "kill -s USR2 $MAINPID".
 * Other lines, such as a configuration check, are ignored.
 */
static void reload_signal(struct unit *u, const char *value)
{
	const char *kill = strstr(value, "kill "), *dash = kill ? strchr(kill, '-') : NULL;

	u->reloads = true;
	if (!dash || !strstr(value, "$MAINPID"))
		return;
	if (sscanf(dash, "-s %15[A-Z0-9]", u->reload) != 1 && sscanf(dash, "-%15[A-Z0-9]", u->reload) != 1)
		*u->reload = '\0';
}

/* Each line adds its words to the list, which has commas between them. An empty line resets it. */
static void add_to_list(char *list, size_t size, const char *value)
{
	size_t len = *value ? strlen(list) : 0;

	list[len] = '\0';
	for (size_t n; (n = strcspn(value += strspn(value, " \t"), " \t")); value += n, len = strlen(list))
		snprintf(list + len, size - len, "%s%.*s", len ? "," : "", (int)n, value);
}

static void take_setting(void *unit, const char *section, const char *key, const char *value)
{
	size_t special = strspn(value, "-@:+!");
	struct unit *u = unit;

	if (strcmp(section, "Service") != 0)
		return;
	if (strcmp(key, "ExecStart") == 0) {
		snprintf(u->special, sizeof(u->special), "%.*s", (int)special, value);
		copy_value(u->exec, sizeof(u->exec), value + special);
	}
	if (strcmp(key, "Type") == 0)
		copy_value(u->type, sizeof(u->type), value);
	else if (strcmp(key, "User") == 0)
		copy_value(u->user, sizeof(u->user), value);
	else if (strcmp(key, "Group") == 0)
		copy_value(u->group, sizeof(u->group), value);
	else if (strcmp(key, "SupplementaryGroups") == 0)
		add_to_list(u->groups, sizeof(u->groups), value);
	else if (strcmp(key, "DynamicUser") == 0)
		u->dynamic_user = *value && (strchr("yYtT1", *value) || strcasecmp(value, "on") == 0);
	else if (strcmp(key, "StateDirectory") == 0)
		snprintf(u->state, sizeof(u->state), "%.*s", (int)strcspn(value, " :"), value);
	else if (strcmp(key, "Environment") == 0 && strstr(value, "PGDATA="))
		sscanf(strstr(value, "PGDATA="), "PGDATA=%255[^ \"']", u->pgdata);
	else if (strcmp(key, "ExecReload") == 0)
		reload_signal(u, value);
	else if (strcmp(key, "AmbientCapabilities") == 0)
		add_to_list(u->capabilities, sizeof(u->capabilities), value);
	else if (strcmp(key, "PIDFile") == 0)
		copy_value(u->pid_file, sizeof(u->pid_file), value);
	for (size_t i = 0; i < N_COLUMNS(restrictions); i++)
		if (strcmp(key, restrictions[i].key) == 0)
			add_reset(u, key, restrictions[i].none);
}

static bool read_unit(struct unit *u, const char *path)
{
	_fclose_ FILE *file = fopen(path, "re");

	if (file)
		unit_file_read(file, take_setting, u);
	return file != NULL;
}

static const char *const unit_dirs[] = {"/etc/systemd/system", "/run/systemd/system",
					"/usr/local/lib/systemd/system", "/usr/lib/systemd/system",
					"/lib/systemd/system"};

/* Find and read the unit file. An instance falls back to its template. */
static bool find_unit(struct unit *u)
{
	const char *at = strchr(u->name, '@');

	for (size_t i = 0; i < N_COLUMNS(unit_dirs); i++) {
		snprintf(u->path, sizeof(u->path), "%s/%s.service", unit_dirs[i], u->name);
		if (read_unit(u, u->path))
			return true;
		if (!at)
			continue;
		snprintf(u->path, sizeof(u->path), "%s/%.*s@.service", unit_dirs[i], (int)(at - u->name),
			 u->name);
		if (read_unit(u, u->path))
			return true;
	}
	return false;
}

/*
 * Read existing drop-ins, such as those from `systemctl edit`. Skip netssi's own, which is being
 * regenerated.
 */
static void read_drop_ins(struct unit *u, const char *name)
{
	const char *at = strchr(name, '@');
	char pattern[PATH_MAX];
	glob_t found;

	if (at && at[1])
		read_drop_ins(u, strndupa(name, at + 1 - name)); /* read the template's drop-ins first */
	for (size_t i = N_COLUMNS(unit_dirs); i-- > 0;) {
		snprintf(pattern, sizeof(pattern), "%s/%s.service.d/*.conf", unit_dirs[i], name);
		if (glob(pattern, 0, NULL, &found) != 0)
			continue;
		for (size_t k = 0; k < found.gl_pathc; k++)
			if (!strstr(found.gl_pathv[k], "netssi.conf"))
				read_unit(u, found.gl_pathv[k]);
		globfree(&found);
	}
}

/*
 * Resolve an alias to the name of the real unit file, because the special cases below are keyed by that
 * name.
 */
static void follow_alias(struct unit *u, char *name, size_t size)
{
	char real[PATH_MAX], *base, *end;

	base = strchr(name, '@') || !realpath(u->path, real) ? NULL : strrchr(real, '/') + 1;
	end = base ? strstr(base, ".service") : NULL;
	if (end && end != base && !end[8])
		snprintf(name, size, "%.*s", (int)(end - base), base);
}

/*
 * Debian's units start these services as background daemons. Substitute commands that run in the
 * foreground.
 */
static void use_foreground_command(struct unit *u)
{
	char version[32], cluster[64];

	if (strcmp(u->name, "nginx") == 0) {
		strcpy(u->exec, "/usr/sbin/nginx -g 'daemon off; master_process on;'");
		strcpy(u->type, "exec");
		strcpy(u->reload, "HUP");
		add_reset(u, "KillSignal", "SIGQUIT");
	} else if (sscanf(u->name, "postgresql@%31[0-9]-%63[A-Za-z0-9_.]", version, cluster) == 2) {
		snprintf(u->exec, sizeof(u->exec),
			 "/usr/lib/postgresql/%s/bin/postgres -D /var/lib/postgresql/%s/%s "
			 "-c config_file=/etc/postgresql/%s/%s/postgresql.conf",
			 version, version, cluster, version, cluster);
		strcpy(u->type, "exec");
		strcpy(u->user, "postgres");
		strcpy(u->reload, "HUP");
		add_reset(u, "KillSignal", "SIGINT");
	}
}

/* Returns the options that make a standby start empty and save nothing, or NULL. */
static const char *empty_options(const struct unit *u)
{
	return fnmatch("@(redis|valkey)?(-server)", u->name, FNM_EXTMATCH)
		       ? NULL
		       : " --save '' --dbfilename none.rdb --appendonly no";
}

/* Returns true if the service has a data directory, which is migrated with the application. */
static bool data_dir(const struct unit *u, bool standby, char *out, size_t size)
{
	char unit[NAME_MAX + 16];
	_free_ char *data = NULL;

	snprintf(unit, sizeof(unit), "%s.service", u->name);
	data = packaged_data(unit, u->pgdata);
	snprintf(out, size, "%s", data ?: "");
	return data && !(standby && empty_options(u));
}

/*
 * Reset StateDirectory= if the directory is migrated. systemd would fail on the symlink that a migration
 * leaves behind.
 */
static void reset_state_directory(struct unit *u, bool standby)
{
	char data[PATH_MAX], state[PATH_MAX];

	snprintf(state, sizeof(state), "/var/lib/%s", u->state);
	if (!data_dir(u, standby, data, sizeof(data)) || strcmp(data, state) != 0)
		return;
	add_reset(u, "StateDirectory", "");
	*u->state = '\0';
}

static void print_process_options(FILE *out, const struct unit *u)
{
	if (*u->user || *u->group)
		fprintf(out, " --user %s%s%s", *u->user ? u->user : "root",
			*u->group && strcmp(u->group, u->user) ? ":" : "",
			strcmp(u->group, u->user) ? u->group : "");
	if (*u->groups)
		fprintf(out, " --groups %s", u->groups);
	if (*u->user && *u->capabilities && !strchr(u->capabilities, '~'))
		fprintf(out, " --capabilities %s", u->capabilities);
	if (strcmp(u->type, "forking") != 0)
		return;
	fprintf(out, " --type forking");
	if (*u->pid_file)
		fprintf(out, " --pid-file \"%s%s\"",
			*u->pid_file == '/' || *u->pid_file == '%' ? "" : "/run/", u->pid_file);
}

static void print_exec(FILE *out, const struct unit *u, bool standby)
{
	char self[PATH_MAX] = "", data[PATH_MAX], app[80];
	ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);
	const char *bin = n > 0 ? dirname(self) : "/usr/local/bin";
	const char *empty = standby ? empty_options(u) : NULL;
	size_t len;

	snprintf(app, sizeof(app), "%.63s", u->name);
	for (len = 0; app[len]; len++)
		if (app[len] == '@')
			app[len] = '-';
	/*
	 * The "!" prefix runs ssi-run as root, while the unit's directories and other commands keep the
	 * unit's user.
	 */
	fprintf(out, "ExecStart=\nExecStart=!%s%s/ssi-run --name %s%s", strchr(u->special, ':') ? ":" : "",
		bin, app, standby ? " --standby" : "");
	print_process_options(out, u);
	if (data_dir(u, standby, data, sizeof(data)))
		fprintf(out, strchr(data, ' ') ? " --data \"%s\"" : " --data %s", data);
	fprintf(out, " -- %s%s\n", u->exec, empty ?: "");
	if (u->reloads)
		fprintf(out, "ExecReload=\n");
	if (*u->reload)
		fprintf(out, "ExecReload=!%s/netctl signal %s %s\n", bin, app, u->reload);
	/*
	 * After a stop timeout, systemd has killed only the supervisor. Kill the program too, which may be
	 * on another node.
	 */
	fprintf(out,
		"%sExecStopPost=-!/bin/sh -c '[ \"$SERVICE_RESULT\" != timeout ] || %s/netctl signal %s "
		"KILL'\n",
		u->resets ? u->resets : "", bin, app);
}

static char *drop_in(const struct unit *u, bool standby)
{
	char *text = NULL;
	size_t size = 0;
	FILE *out = open_memstream(&text, &size);

	if (!out)
		return NULL;
	/* The file name must sort last, or the ExecStart= of another drop-in would take precedence. */
	fprintf(out, "# netctl unit %s%s >/etc/systemd/system/%s.service.d/zz-netssi.conf\n", u->name,
		standby ? " --standby" : "", u->name);
	if (*u->state && !standby)
		fprintf(out,
			"# The directory /var/lib/%s stays on this node. To migrate it, add --data "
			"/var/lib/%s\n"
			"# to the options of ssi-run, and add an empty StateDirectory= line.\n",
			u->state, u->state);
	/*
	 * Disable the start rate limit, because starts keep failing until the cluster has a quorum, for
	 * example after a power failure.
	 */
	fprintf(out, "[Unit]\nWants=netd.service\nAfter=netd.service\nBefore=netssi-drain.service\n"
		     "StartLimitIntervalSec=0\n\n[Service]\n");
	/* A standby may wait indefinitely for its turn, so Type=notify would make its start time out. */
	fprintf(out, "Type=%s\n",
		fnmatch("@(notify*|forking)", u->type, FNM_EXTMATCH) == 0 && !standby ? "notify" : "exec");
	fprintf(out, "NotifyAccess=main\nRestart=%s\nRestartSec=1\nRestartSteps=5\nRestartMaxDelaySec=60\n",
		standby ? "always" : "on-failure");
	print_exec(out, u, standby);
	fclose(out);
	return text;
}

/* ---- unsupported services ---- */

static int refuse(struct netctl *c, const char *what, const char *remedy)
{
	return print_error(EXIT_FAILED, remedy, "%s: %s", c->arg[0], what);
}

static bool has_socket(const struct unit *u)
{
	char path[PATH_MAX];

	for (size_t i = 0; i < N_COLUMNS(unit_dirs); i++) {
		snprintf(path, sizeof(path), "%s/sockets.target.wants/%s.socket", unit_dirs[i], u->name);
		if (access(path, F_OK) == 0)
			return true;
	}
	return false;
}

/* Return true for system services that must stay on their node. */
static bool is_node_service(const struct unit *u)
{
	static const char *const names[] = {"netd", "netssi-*", "systemd-*", "dbus*"};

	for (size_t i = 0; i < N_COLUMNS(names); i++)
		if (fnmatch(names[i], u->name, 0) == 0)
			return true;
	return strcmp(u->type, "dbus") == 0;
}

/* Returns 0 if a drop-in can be generated. Otherwise prints the reason and returns an exit status. */
static int check(struct netctl *c, struct unit *u, bool standby)
{
	char data[PATH_MAX];

	if (is_node_service(u))
		return refuse(c, "this system service must stay on its node",
			      "choose a service that can run on any node");
	if (has_socket(u))
		return refuse(c, "the service uses socket activation",
			      "disable its .socket unit if the service can open its own sockets");
	if (strcmp(u->type, "oneshot") == 0 || !*u->exec)
		return refuse(c, "the unit does not keep a program running",
			      "name the unit that does, such as postgresql@17-main");
	if (strchr(u->special, '@'))
		return refuse(c, "the service overrides argv[0] with ExecStart=@",
			      "add a drop-in with an ExecStart= that has no @ prefix");
	if (u->dynamic_user && (!*u->user || !getpwnam(u->user)))
		return refuse(c, "the service uses a dynamic user, which exists only on this node",
			      "create a user on all nodes, and add a drop-in with User= and DynamicUser=no");
	if (standby && data_dir(u, true, data, sizeof(data)))
		return refuse(
			c, "a standby would start from its own node's copy of the database directory",
			"use the database's own replication, and generate the drop-in without --standby");
	return EXIT_OK;
}

static int run_unit(struct netctl *c)
{
	struct unit u = {.name = c->arg[0]};
	bool standby = netctl_option(c, "standby") != NULL;
	_free_ char *text = NULL, *resets = NULL;
	char name[NAME_MAX], *end;
	json_t *list;
	int r;

	snprintf(name, sizeof(name), "%s", c->arg[0]);
	end = strstr(name, ".service");
	if (end && !end[8])
		*end = '\0';
	u.name = name;
	if (!*name || strpbrk(name, "/\"\\") || !find_unit(&u))
		return refuse(c, "there is no such service",
			      "list the services with `systemctl list-unit-files`");
	if (name[strlen(name) - 1] == '@')
		return refuse(c, "the unit is a template", "specify an instance, such as postgresql@17-main");
	follow_alias(&u, name, sizeof(name));
	read_drop_ins(&u, name);
	if (strpbrk(u.special, "+!"))
		*u.user = *u.group = *u.groups = '\0'; /* these prefixes run the command as root */
	use_foreground_command(&u);
	reset_state_directory(&u, standby);
	resets = u.resets;
	r = check(c, &u, standby);
	if (r != EXIT_OK)
		return r;
	text = drop_in(&u, standby);
	if (!text)
		return EXIT_FAILED;
	list = json_pack("[{s:s, s:s, s:s}]", "unit", name, "file", u.path, "text", text);
	if (!netctl_json(c, list))
		fputs(text, stdout);
	json_decref(list);
	return EXIT_OK;
}

const struct netctl_command cmd_unit = {
	.name = "unit",
	.summary = "print a systemd drop-in for ssi-run; prefer `service add --unit`",
	.args = {{.value = "NAME", .kind = VALUE_TEXT}},
	.options = {{"standby", NULL, VALUE_NONE, NULL,
		     "for a unit enabled on every node: run one instance, the others on standby"}},
	.run = run_unit,
};
