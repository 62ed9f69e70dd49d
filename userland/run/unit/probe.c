// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/probe.h"

#include <errno.h>
#include <fnmatch.h>
#include <linux/filter.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/installed.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/app/init_protocol.h"
#include "userland/run/system/systemd.h"
#include "userland/run/unit/probe_mounts.h"
#include "userland/run/unit/treatment.h"

#define LIFETIME_US	     120000000ULL /* ends a probe whose reader was killed */
#define CREDENTIALS_VARIABLE "CREDENTIALS_DIRECTORY="
/*
 * A daemon-reload makes systemd read the waiting probe from a file in which every $ is escaped. This first argument
 * normally expands to one $, and thus shows whether that has happened.
 */
#define EXPANSION_TEST	"$$"
#define RELOAD_ATTEMPTS 10
#define SETUP_ATTEMPTS	3
/* These describe the probe's process, cgroup or log. */
#define OWN_VARIABLES "@(JOURNAL_STREAM|SYSTEMD_EXEC_PID|MEMORY_PRESSURE_W@(ATCH|RITE))=*"

static bool is_replayed(const struct unit_source *u, const char *key)
{
	return unit_treatment(u, key) == TREAT_SANDBOX;
}

/* ---- starting ---- */

/*
 * systemd fails on the symlink that a migration can leave in place of a directory. It also gives an existing directory
 * to the probe's user, which a trial must not do while the service runs, possibly as another user.
 */
static void omit_directories(json_t *names, const struct unit_source *u, const struct probe_terms *terms)
{
	static const char *const kinds[][2] = {{"StateDirectory", "/var/lib"},
					       {"RuntimeDirectory", "/run"},
					       {"CacheDirectory", "/var/cache"},
					       {"LogsDirectory", "/var/log"}};
	char path[PATH_MAX];
	struct stat st;
	json_t *name;
	size_t i;

	for (size_t k = 0; k < ARRAY_SIZE(kinds); k++)
		json_array_foreach(json_object_get(u->settings, kinds[k][0]), i, name)
		{
			snprintf(path, sizeof(path), "%s/%s", kinds[k][1], json_string_value(name));
			if (lstat(path, &st) == 0 &&
			    (stat(path, &st) < 0 || (terms->is_trial && u->is_blocked)))
				json_object_del(names, kinds[k][0]);
		}
	json_array_foreach(json_object_get(u->settings, "ReadWritePaths"), i, name)
	{
		if (terms->is_trial && data_dirs_link(json_string_value(name), path))
			json_object_del(names, "ReadWritePaths");
	}
}

static json_t *choose_properties(const struct unit_source *u, const struct probe_terms *terms)
{
	json_t *names = json_object(), *unused;
	const char *key;
	char soft[64];

	json_object_foreach(u->keys, key, unused)
	{
		const enum treatment treatment = unit_treatment(u, key);

		if (treatment != TREAT_REPLAYED && treatment != TREAT_SANDBOX)
			continue;
		snprintf(soft, sizeof(soft), "%sSoft", key); /* exists for resource limits */
		json_object_update_new(names,
				       json_pack("{sb sb}", unit_setting_property(key), true, soft, true));
	}
	json_object_del(names, "SystemCallFilter");
	omit_directories(names, u, terms);
	return names;
}

static int close_containers(sd_bus_message *call, int levels)
{
	int r = 0;

	while (r >= 0 && levels--)
		r = sd_bus_message_close_container(call);
	return r;
}

static int append_command(sd_bus_message *call, const char *program, json_t *words)
{
	_free_ const char **argv = must(calloc(json_array_size(words) + 4, sizeof(*argv)));
	int r;

	argv[0] = program;
	argv[1] = INIT_PROBE;
	argv[2] = EXPANSION_TEST;
	for (size_t i = 0; i < json_array_size(words); i++)
		argv[3 + i] = json_string_value(json_array_get(words, i));
	if ((r = sd_bus_message_open_container(call, 'r', "sv")) < 0 ||
	    (r = sd_bus_message_append(call, "s", "ExecStart")) < 0 ||
	    (r = sd_bus_message_open_container(call, 'v', "a(sasb)")) < 0 ||
	    (r = sd_bus_message_open_container(call, 'a', "(sasb)")) < 0 ||
	    (r = sd_bus_message_open_container(call, 'r', "sasb")) < 0 ||
	    (r = sd_bus_message_append(call, "s", program)) < 0 ||
	    (r = sd_bus_message_append_strv(call, (char **)argv)) < 0 ||
	    (r = sd_bus_message_append(call, "b", false)) < 0)
		return r;
	return close_containers(call, 4);
}

/* Like the unit file, the first line decides between an allow list and a deny list, and an empty one resets. */
static int append_filter(sd_bus_message *call, const char *line)
{
	_free_ char *copy = must(strdup(line + (*line == '~')));
	int r;

	if ((r = sd_bus_message_open_container(call, 'r', "sv")) < 0 ||
	    (r = sd_bus_message_append(call, "s", "SystemCallFilter")) < 0 ||
	    (r = sd_bus_message_open_container(call, 'v', "(bas)")) < 0 ||
	    (r = sd_bus_message_open_container(call, 'r', "bas")) < 0 ||
	    (r = sd_bus_message_append(call, "b", *line != '~')) < 0 ||
	    (r = sd_bus_message_open_container(call, 'a', "s")) < 0)
		return r;
	for (char *rest = copy, *word; r >= 0 && (word = strsep(&rest, " \t"));)
		r = *word ? sd_bus_message_append(call, "s", word) : 0;
	return r < 0 ? r : close_containers(call, 4);
}

static int append_own_settings(sd_bus_message *call, const struct unit_source *u,
			       const struct probe_terms *terms)
{
	const char *program = installed_helper("ssi-init");
	char text[PATH_MAX + 16];
	int r;

	snprintf(text, sizeof(text), "netssi's probe of %s", field_text(u->state, "Id"));
	r = sd_bus_message_append(call, "(sv)(sv)(sv)(sv)(sv)(sv)(sv)(sv)", "Description", "s", text, "Type",
				  "s", "exec", "DefaultDependencies", "b", false, "CollectMode", "s",
				  "inactive-or-failed", "RuntimeMaxUSec", "t", LIFETIME_US,
				  "RuntimeDirectoryPreserve", "s", "yes", "User", "s", terms->user, "Group",
				  "s", terms->group);
	snprintf(text, sizeof(text), "PIDFILE=%s", field_text(u->settings, "PIDFile"));
	if (r >= 0 && *field_text(u->settings, "PIDFile"))
		r = sd_bus_message_append(call, "(sv)", "Environment", "as", 1, text);
	if (r >= 0 && is_replayed(u, "NoExecPaths") &&
	    json_array_size(json_object_get(u->settings, "NoExecPaths")))
		r = sd_bus_message_append(call, "(sv)", "ExecPaths", "as", 1, program);
	for (size_t i = 0; r >= 0 && is_replayed(u, "SystemCallFilter") && i < json_array_size(u->filters);
	     i++)
		r = append_filter(call, json_string_value(json_array_get(u->filters, i)));
	return r < 0 ? r : append_command(call, program, terms->command);
}

static int start_unit(struct unit_probe *p, struct unit_source *u, const struct probe_terms *terms)
{
	_cleanup_(sd_bus_message_unrefp) sd_bus_message *call = nullptr;
	_cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
	json_auto_t *names = choose_properties(u, terms);
	int r;

	if ((r = sd_bus_message_new_method_call(u->bus, &call, MANAGER, MANAGER_PATH, MANAGER_IFACE,
						"StartTransientUnit")) >= 0 &&
	    (r = sd_bus_message_append(call, "ss", p->name, "fail")) >= 0 &&
	    (r = sd_bus_message_open_container(call, 'a', "(sv)")) >= 0 &&
	    (r = unit_source_append(u, names, call)) >= 0 && (r = append_own_settings(call, u, terms)) >= 0 &&
	    (r = sd_bus_message_close_container(call)) >= 0 &&
	    (r = sd_bus_message_append(call, "a(sa(sv))", 0)) >= 0)
		r = manager_run_job(u->bus, call, &error);
	if (r < 0)
		snprintf(p->error, sizeof(p->error),
			 "systemd does not start a process with the unit's settings: %s; see: systemctl "
			 "list-jobs",
			 error.message ?: strerror(-r));
	return r < 0 ? r : 0;
}

/* ---- reading ---- */

static void put_hex(FILE *out, const void *data, size_t size)
{
	for (size_t i = 0; i < size; i++)
		fprintf(out, "%02x", ((const unsigned char *)data)[i]);
}

static json_t *read_words(pid_t pid, const char *name, const char *omitted)
{
	_procfs_ struct procfs file = procfs_open(pid, name);
	json_t *words = json_array();

	while (file.file && getdelim(&file.line, &file.size, '\0', file.file) > 0)
		if (!omitted || fnmatch(omitted, file.line, FNM_EXTMATCH))
			json_array_append_new(words, json_string_nocheck(file.line));
	return words;
}

/*
 * CRIU cannot restore the user namespace of PrivateUsers=. That namespace leaves a process no capability on the node and no
 * way to become another user, which an empty bounding set and no_new_privs ensure too.
 */
static int read_confinement(struct unit_start *s, const struct unit_source *u)
{
	const bool is_powerless = unit_treatment(u, "PrivateUsers") == TREAT_SANDBOX_EQUIVALENT;
	static struct sock_filter code[BPF_MAXINSNS];
	_procfs_ struct procfs status = procfs_open(s->probe, "status");
	size_t size;
	_fclose_ FILE *out = must(open_memstream(&s->confinement, &size));
	unsigned long long bounding = 0;
	long n = 0;

	while (!is_powerless && procfs_next_line(&status))
		sscanf(status.line, "CapBnd: %llx", &bounding);
	fprintf(out, "%llx %llx %d %d", bounding,
		is_replayed(u, "SecureBits") ? field_int(u->settings, "SecureBits") : 0,
		is_powerless || procfs_status(s->probe, "NoNewPrivs", 0, 0),
		is_replayed(u, "MemoryDenyWriteExecute") &&
			field_true(u->settings, "MemoryDenyWriteExecute"));
	for (long i = 0; i < procfs_status(s->probe, "Seccomp_filters", 0, 0); i++) {
		if ((n = ptrace(PTRACE_SECCOMP_GET_FILTER, s->probe, i, code)) < 0)
			return -errno;
		fputc(' ', out);
		put_hex(out, code, (size_t)n * sizeof(*code));
	}
	return 0;
}

static json_t *read_credential(int dir, const char *name)
{
	_close_ int fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	_free_ char *text = nullptr;
	char block[4096];
	size_t size;
	FILE *out = must(open_memstream(&text, &size));
	ssize_t n;

	while ((n = read(fd, block, sizeof(block))) > 0)
		put_hex(out, block, (size_t)n);
	fclose(out);
	return n < 0 ? nullptr : json_string(text);
}

/* The program gets them under the name of its own unit. */
static int read_credentials(struct unit_probe *p, const char *unit)
{
	struct unit_start *s = &p->start;
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "/proc/%d/root" PROBE_CREDENTIALS "/%s", s->probe, p->name);
	s->credentials = json_object();
	dir_each(e, opendir(path)) {
		snprintf(path, sizeof(path), PROBE_CREDENTIALS "/%s/%s", unit, e.name);
		if (json_object_set_new(s->credentials, path, read_credential(e.dir, e.name)) < 0)
			return -EIO;
	}
	if (*unit_probe_variable(p,
				 "CREDENTIALS_DIRECTORY")) /* the later variable replaces the earlier one */
		json_array_append_new(s->env,
				      json_sprintf(CREDENTIALS_VARIABLE PROBE_CREDENTIALS "/%s", unit));
	return 0;
}

/* The process may still be inside execve() when its job is done, so it is stopped before anything is read. */
static int stop_process(pid_t pid)
{
	int status;

	if (!pid || ptrace(PTRACE_SEIZE, pid, 0, 0) < 0 || ptrace(PTRACE_INTERRUPT, pid, 0, 0) < 0 ||
	    TEMP_FAILURE_RETRY(waitpid(pid, &status, __WALL)) < 0)
		return pid ? -errno : -ESRCH;
	return WIFSTOPPED(status) ? 0 : -ESRCH;
}

static int read_process(struct unit_probe *p, const struct unit_source *u, const struct probe_terms *terms,
			json_t *applied)
{
	struct unit_start *s = &p->start;
	int err;

	s->cmd = read_words(s->probe, "cmdline", nullptr);
	if (strcmp(json_string_value(json_array_get(s->cmd, 1)) ?: "", INIT_PROBE))
		return -ESRCH;
	json_array_remove(s->cmd, 0);
	json_array_remove(s->cmd, 0);
	if (strcmp(json_string_value(json_array_get(s->cmd, 0)) ?: "", "$"))
		return -ERESTART;
	json_array_remove(s->cmd, 0);
	s->env = read_words(s->probe, "environ", OWN_VARIABLES);
	err = read_credentials(p, field_text(u->state, "Id")) ?: u->has_sandbox ? read_confinement(s, u) : 0;
	return err
		       ?: probe_read_mounts(s->probe, applied, terms->writable,
					    json_object_size(s->credentials), &s->mounts);
}

static int run_once(struct unit_probe *p, struct unit_source *u, const struct probe_terms *terms)
{
	json_auto_t *state = nullptr;
	int err;

	*p = (struct unit_probe){.bus = u->bus};
	snprintf(p->name, sizeof(p->name), "netssi-probe-%08x.service", arc4random());
	err = start_unit(p, u, terms);
	if (err)
		return err;
	state = unit_properties(u->bus, p->name);
	p->start.probe = (pid_t)field_int(state, "MainPID");
	err = stop_process(p->start.probe) ?: read_process(p, u, terms, state);
	ptrace(PTRACE_DETACH, p->start.probe, 0, 0);
	if (err == -ESRCH)
		snprintf(p->error, sizeof(p->error),
			 "systemd cannot start a process with the unit's settings; see: journalctl -u %s",
			 p->name);
	else if (err == -ERESTART)
		strcpy(p->error, "systemd was reloaded during each attempt to read the unit; try again");
	else if (err == -EXDEV)
		strcpy(p->error,
		       "the unit's sandbox hides or replaces a directory in the service's options, as "
		       "PrivateTmp= and ProtectHome= do; choose another directory, or see --no-sandbox");
	else if (err)
		snprintf(p->error, sizeof(p->error),
			 "cannot read the unit's sandbox or credentials: %s; see --no-sandbox",
			 strerror(-err));
	else if (u->shares_ipc && json_object_size(p->start.credentials))
		strcpy(p->error, "the unit has credentials, which cannot be provided with --ipc host; omit "
				 "that option");
	return err ?: *p->error ? -EINVAL : 0;
}

/* systemd also fails to set a process up if another program removes one of its directories at that moment. */
static int attempts_after(int err)
{
	return err == -ERESTART ? RELOAD_ATTEMPTS : err == -ESRCH ? SETUP_ATTEMPTS : 0;
}

int unit_probe_run(struct unit_probe *p, struct unit_source *u, const struct probe_terms *terms)
{
	int err;

	for (int i = 1; i < attempts_after(err = run_once(p, u, terms)); i++)
		unit_probe_close(p);
	return err;
}

void unit_probe_close(struct unit_probe *p)
{
	if (p->bus)
		sd_bus_call_method(p->bus, MANAGER, MANAGER_PATH, MANAGER_IFACE, "StopUnit", nullptr, nullptr,
				   "ss", p->name, "replace");
	json_decref(p->start.cmd);
	json_decref(p->start.env);
	json_decref(p->start.credentials);
	free(p->start.mounts);
	free(p->start.confinement);
}

const char *unit_probe_variable(const struct unit_probe *p, const char *name)
{
	for (size_t i = json_array_size(p->start.env); i-- > 0;) {
		const char *text = json_string_value(json_array_get(p->start.env, i));

		if (!strncmp(text, name, strlen(name)) && text[strlen(name)] == '=')
			return text + strlen(name) + 1;
	}
	return "";
}
