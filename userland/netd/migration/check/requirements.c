// SPDX-License-Identifier: GPL-2.0
/*
 * Checks that this node can run an incoming application: CPU features, addresses, users and files.
 * CPU features matter because programs detect them only once, at startup.
 */
#include "requirements.h"

#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "criu_version.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/migration/migration_int.h"
#include "userland/netd/migration/check/multicast_groups.h"
#include "capacity.h"
#include "userland/netd/migration/check/files/data_directories.h"
#include "kernel_settings.h"
#include "userland/netd/migration/check/files/file_locks.h"
#include "bound_ports.h"
#include "kernel_probes.h"
#include "userland/netd/migration/check/files/private_paths.h"
#include "userland/netd/migration/check/files/temporary_files.h"
#include "userland/lib/kernel/net/node_address.h"
#include "userland/netd/migration/program/configuration.h"
#include "userland/netd/migration/program/program_transfer.h"
#include "userland/netd/migration/check/loopback_services.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/cpu.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "container_image.h"

/* concurrent checks; a file system may hang, and the same thread pool writes the Raft log */
#define CHECKS_MAX 8

static int checks; /* checks in progress; event loop thread only */

void move_check_add(json_t *list, enum error_kind kind, const char *path, const char *remedy,
		    const char *reason)
{
	blockers_add(list, blocker_new(kind, 0, -1, path, reason, remedy));
}

/* ---- CPU ---- */

static bool check_platform(json_t *refusals, json_t *wanted)
{
	json_t *own = cpu_platform();
	const bool same = strcmp(cpu_platform_in(wanted), json_string_value(own)) == 0;
	char reason[320];

	snprintf(reason, sizeof(reason),
		 "the application needs the platform \"%.120s\", but the target has \"%s\"",
		 cpu_platform_in(wanted), json_string_value(own));
	json_decref(own);
	if (!same)
		move_check_add(refusals, KIND_TARGET_PLATFORM, "",
			       "choose a node with the same platform, or start the application again on the "
			       "target node",
			       reason);
	return same;
}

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
	move_check_add(refusals, KIND_TARGET_CPU, "",
		       "migrate it to a node with the same CPU model, or start it on the target node",
		       reason);
}

/* ---- addresses, users --------------------------------------------------------------------------- */

static void check_interface(json_t *refusals, const char *name, json_t *on)
{
	const char *reason = move_multicast_iface_refusal_reason(on);

	if (reason)
		move_check_add(
			refusals, KIND_TARGET_NETWORK, name,
			"have it join the group on the VIP's interface, or create an interface with this "
			"name on the target node",
			reason);
}

/* A socket bound to another node's address cannot be recreated on this node. */
static void check_address(json_t *refusals, const char *text)
{
	struct in6_addr address;

	if (!node_address_parse(text, &address) || !node_lacks_address(&address))
		return;
	if (IN6_IS_ADDR_LOOPBACK(&address))
		move_check_add(refusals, KIND_TARGET_NETWORK, "::1",
			       "run `sysctl net.ipv6.conf.lo.disable_ipv6=0` on the target node",
			       "the application has a connection on this address, which the target node does "
			       "not have");
	else
		move_check_add(
			refusals, KIND_TARGET_NETWORK, text,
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
	const char *taker = field_string(service, "taker");
	char reason[256];

	if (loopback_udp_port_is_taken(where))
		return;
	snprintf(reason, sizeof(reason),
		 "the application sends datagrams to %.80s at this address, but nothing receives them "
		 "on the target node",
		 taker ?: "a program");
	move_check_add(refusals, KIND_TARGET_NETWORK, where, "start the same service on the target node",
		       reason);
}

/* Processes and files store the UID, not the user name, so the UID must match. */
static void check_user(json_t *refusals, const char *name, json_t *user)
{
	json_int_t uid = field_int(user, "uid");
	struct passwd pw, *there = nullptr;
	char buf[4096], reason[256];

	if (getpwnam_r(name, &pw, buf, sizeof(buf), &there) || !there || pw.pw_uid == (uid_t)uid)
		return;
	snprintf(reason, sizeof(reason),
		 "user %.64s has UID %u on the target node, not %lld, so it would not own its files", name,
		 pw.pw_uid, (long long)uid);
	move_check_add(refusals, KIND_TARGET_USER, "",
		       "give the user the same UID on all nodes: usermod -u, then chown its files", reason);
}

struct check_job {
	uv_work_t work;
	json_t *cpu, *files, *data, *image, *program, *there, *refusals,
		*notes; /* private copies for the worker thread */
	char app[APP_NAME_MAX], source[64];
	bool data_there, makes_spares;
	json_t *data_recorded;
	uint64_t tmpfs_data;
	struct memory_need *memory; /* this and the next are only for the event loop thread */
	json_t *desc;
	move_check_fn *done;
	void *arg;
};

static void check_work(uv_work_t *work)
{
	struct check_job *job = work->data;
	const char *path;
	json_t *file;

	if (job->cpu && check_platform(job->refusals, job->cpu))
		check_cpu(job->refusals, job->cpu);
	if (job->program)
		job->there = move_program_locate_files_on_target(job->program, job->files, job->refusals,
								 job->notes);
	if (job->there && job->makes_spares)
		move_program_add_spares(job->program, job->there, job->notes);
	move_check_container_image(job->refusals, job->image);
	move_locks_omit_leased_from_requirements(job->files, job->notes);
	json_object_foreach(job->files, path, file)
	{
		if (*path == '/')
			move_check_file_content_matches(job->refusals, job->notes, path, file);
		if (strlen(path) < PATH_MAX && strchr("/|=", *path))
			move_check_needed_file(job->refusals, job->files, job->app, path, file);
		else if (*path == '+' || *path == '>')
			move_temporary_files_check_name(job->refusals, job->notes, job->app, path + 1, file);
		else if (*path == '<')
			move_configuration_check(job->notes, path + 1, file);
		else if (*path == ':')
			check_service(job->refusals, path + 1, file);
		else if (*path == '%')
			check_interface(job->refusals, path + 1, file);
		else if (*path == '!')
			move_check_sysctl(job->refusals, path + 1, file);
		else if (*path == '?' &&
			 !field_true(file, "described")) /* COMPAT(0.6): see private_paths.c */
			move_check_path_exists(job->refusals, path + 1, file);
		else if (*path == '*')
			move_check_requirement_by_probing(job->refusals, path + 1, file, *job->source);
		else if (*path == '~')
			check_user(job->refusals, path + 1, file);
		else if (!strchr("#@^&?",
				 *path)) /* see data_directories.h, program_transfer.h and bound_ports.h */
			check_address(job->refusals, path);
	}
	move_check_named_pipes(job->refusals, job->files);
	if (*job->source) /* a restore reports the owner of a port itself */
		move_check_port_conflicts(job->refusals, job->files, job->app);
	job->tmpfs_data = move_check_data_dirs(&(struct move_data_dir_requirements){job->data, job->files,
										    job->app, job->data_there,
										    job->data_recorded},
					       job->refusals, job->notes);
	if (*job->source) /* a restore may find the files in place */
		job->tmpfs_data += move_temporary_files_check_space(job->refusals, job->files);
	move_private_paths_provide(job->refusals, job->files, job->app);
}

static void on_check_done(uv_work_t *work, int status)
{
	struct check_job *job = work->data;

	checks--;
	if (job->memory) {
		job->memory->staged += job->tmpfs_data;
		capacity_check(*job->memory, job->desc, job->refusals, job->notes);
	}
	blockers_sort(job->refusals, job->notes, ALL_LOSSES); /* the caller knows what is accepted */
	job->done(job->arg, job->refusals, job->notes, job->there);
	json_decref(job->desc);
	json_decref(job->cpu);
	json_decref(job->files);
	json_decref(job->data);
	json_decref(job->data_recorded);
	json_decref(job->image);
	json_decref(job->program);
	json_decref(job->there);
	json_decref(job->refusals);
	json_decref(job->notes);
	free(job);
}

void move_omit_ssi_init_from_needed_files(json_t *files)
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

bool move_target_already_has_data_dirs(json_t *desc)
{
	const char *node = field_string(desc, "data_node");

	return node && *node;
}

void move_check_requirements_on_target(struct netd *n, const struct move_requirements *needs,
				       move_check_fn *done, void *arg)
{
	struct check_job *job = checks < CHECKS_MAX ? must(calloc(1, sizeof(*job))) : nullptr;
	json_t *busy;

	if (job) {
		checks++;
		job->work.data = job;
		job->done = done;
		job->arg = arg;
		job->memory = needs->memory;
		job->makes_spares = needs->makes_spares;
		job->desc = json_incref(needs->desc);
		job->cpu = json_deep_copy(needs->cpu);
		job->files = json_deep_copy(needs->files);
		job->program = json_deep_copy(needs->program);
		job->data = json_deep_copy(json_object_get(needs->desc, "data"));
		job->image = json_deep_copy(json_object_get(needs->desc, "image"));
		job->data_there = move_target_already_has_data_dirs(needs->desc);
		snprintf(job->app, sizeof(job->app), "%s", field_text(needs->desc, "name"));
		snprintf(job->source, sizeof(job->source), "%s", needs->source ?: "");
		job->data_recorded = data_dirs_local_identities_to_json(n, job->app, needs->desc);
		job->refusals = json_array();
		job->notes = json_array();
		move_criu_check(n, job->refusals);
		if (uv_queue_work(n->loop, &job->work, check_work, on_check_done) == 0)
			return;
		on_check_done(&job->work, 0);
		return;
	}
	busy = json_array();
	move_check_add(busy, KIND_BUSY, "",
		       "try again; if that does not help, check the target node for a hung file system",
		       "too many checks are in progress on the target node");
	done(arg, busy, nullptr, nullptr);
	json_decref(busy);
}

/* ---- combining refusals into one error ---- */

/* Returns the kind of the first refusal that a retry would not overcome, or else that of the first one. */
static enum error_kind lasting_kind(json_t *refusals)
{
	json_t *r;
	size_t i;

	json_array_foreach(refusals, i, r) if (!error_is_transient(r)) return error_cause(r);
	return error_cause(json_array_get(refusals, 0));
}

json_t *move_check_refusals_to_error(json_t *refusals, enum move_checked_for purpose)
{
	static const char *const verbs[] = {[FOR_MIGRATION] = "migrated",
					    [FOR_CHECKPOINT] = "checkpointed",
					    [FOR_RESTORE] = "restored",
					    [FOR_SHADOW] = "shadowed"};
	json_t *r = json_array_get(refusals, 0);
	const char *reason = field_string(r, "reason") ?: "?";
	const char *path = field_text(r, "path");
	int pid = (int)field_int(r, "pid");
	int fd = (int)field_int(r, "fd");
	size_t more = json_array_size(refusals) - 1;
	char what[PATH_MAX + 64] = "", rest[64] = "";

	if (pid && fd >= 0)
		snprintf(what, sizeof(what), "pid %d fd %d%s%s: ", pid, fd, *path ? " " : "", path);
	else if (*path)
		snprintf(what, sizeof(what), "%s: ", path);
	if (more)
		snprintf(rest, sizeof(rest), " (and %zu more%s)", more,
			 purpose == FOR_MIGRATION ? ": --dry-run lists them" : "");
	r = answer_error_of(lasting_kind(refusals), field_string(r, "remedy"), "cannot be %s: %.300s%s%s",
			    verbs[purpose], what, reason, rest);
	json_object_set(r, "refusals", refusals);
	return r;
}
