// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/probe_mounts.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/stat.h>

#include "ckpt/proc/files.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/vector.h"
#include "userland/run/system/paths.h"

#define SYSTEMD_PID 1

/* These stay writable, because CRIU writes its images from inside the sandbox. See sandbox_select_hiding_cluster(). */
static char *const netssi_dirs[] = {RUN_DIR, "/var/lib/netssi", nullptr};

/* At the same path, a later origin takes precedence. */
enum origin {
	ORIGIN_MOUNTED,
	ORIGIN_ALLOWED,	   /* a setting names the path, which may be missing here */
	ORIGIN_RESTRICTED, /* likewise, or it may be restricted here for all processes */
	ORIGIN_OWN,	   /* netssi keeps the path writable */
};

struct seen_mount {
	char *path;
	unsigned int attributes;
	int kind; /* enum sandbox_kind, or 0 if the mount concerns only the probe */
	enum origin origin;
	unsigned int cleared; /* the attributes of its parent that an entry without a mount does not inherit */
};

typedef VECTOR(struct seen_mount) mount_list;

static void free_mounts(mount_list *list)
{
	while (list->n)
		free(list->at[--list->n].path);
	free(list->at);
}

static bool stat_inside(pid_t pid, const char *path, struct statx *st)
{
	char inside[PATH_MAX + 32];

	snprintf(inside, sizeof(inside), "/proc/%d/root%s", pid, path);
	return statx(AT_FDCWD, inside, AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, STATX_INO | STATX_MNT_ID, st) ==
	       0;
}

static int classify_mount(const struct procfs_mount *m, const struct statx *own)
{
	struct statx node;

	if (files_path_is_in_data_dirs(netssi_dirs, m->path) ||
	    (sandbox_path_is_within(m->path, PROBE_CREDENTIALS) && strcmp(m->path, PROBE_CREDENTIALS)))
		return 0;
	if (strstr(m->root, "/systemd/inaccessible/"))
		return SANDBOX_HIDE;
	if (sandbox_path_is_within(m->path, "/proc") || sandbox_path_is_within(m->path, "/sys") ||
	    (stat_inside(SYSTEMD_PID, m->path, &node) && node.stx_ino == own->stx_ino &&
	     node.stx_dev_major == own->stx_dev_major && node.stx_dev_minor == own->stx_dev_minor))
		return SANDBOX_BIND;
	if (!strcmp(m->path, "/tmp") || !strcmp(m->path, "/var/tmp"))
		return SANDBOX_PRIVATE;
	if (!strcmp(m->path, "/dev"))
		return SANDBOX_DEVICES;
	return sandbox_path_is_within(m->path, "/dev") || sandbox_path_is_within(m->path, "/run/systemd")
		       ? 0
		       : SANDBOX_HIDE;
}

/* Omits the mounts that others cover. */
static void read_mounts(pid_t pid, mount_list *list)
{
	_procfs_ struct procfs file = procfs_open(pid, "mountinfo");
	struct procfs_mount m;
	struct statx st;

	while (procfs_next_mount(&file, &m)) {
		const unsigned int attributes = (strncmp(m.options, "ro", 2) ? 0 : MOUNT_ATTR_RDONLY) |
						(strstr(m.options, ",nosuid") ? MOUNT_ATTR_NOSUID : 0) |
						(strstr(m.options, ",noexec") ? MOUNT_ATTR_NOEXEC : 0);

		if (stat_inside(pid, m.path, &st) && st.stx_mnt_id == (uint64_t)m.id)
			vector_push(*list, ((struct seen_mount){must(strdup(m.path)), attributes,
								classify_mount(&m, &st)}));
	}
}

static void keep_writable(mount_list *list, const char *path)
{
	vector_push(*list,
		    (struct seen_mount){must(strdup(path)), 0, SANDBOX_BIND, ORIGIN_OWN, MOUNT_ATTR_RDONLY});
}

static int compare_mounts(const void *a, const void *b)
{
	const struct seen_mount *x = a, *y = b;

	return strcmp(x->path, y->path) ?: (int)x->origin - (int)y->origin;
}

static void sort_parents_first(mount_list *list)
{
	qsort(list->at, list->n, sizeof(*list->at), compare_mounts);
}

/* Returns the last of the first `n` entries that contains the path, or an entry without effect. */
static struct seen_mount nearest_mount(const mount_list *list, size_t n, const char *path)
{
	while (n-- > 0)
		if (list->at[n].kind && sandbox_path_is_within(path, list->at[n].path))
			return list->at[n];
	return (struct seen_mount){"", 0, SANDBOX_BIND};
}

/* ---- settings that have left no trace in this node's mounts, but restrict on another node ---- */

static const struct path_setting {
	const char *key;
	const char *values; /* a pattern for those that restrict `paths`; NULL if the value lists the paths */
	const char *paths;
	enum sandbox_kind kind;
	unsigned int set, cleared;
} path_settings[] = {
	{"ReadOnlyPaths", nullptr, nullptr, SANDBOX_BIND, MOUNT_ATTR_RDONLY},
	{"ReadWritePaths", nullptr, nullptr, SANDBOX_BIND, 0, MOUNT_ATTR_RDONLY},
	{"NoExecPaths", nullptr, nullptr, SANDBOX_BIND, MOUNT_ATTR_NOEXEC},
	{"ExecPaths", nullptr, nullptr, SANDBOX_BIND, 0, MOUNT_ATTR_NOEXEC},
	{"InaccessiblePaths", nullptr, nullptr, SANDBOX_HIDE, MOUNT_ATTR_RDONLY},
	{"ProtectSystem", "@(yes|full)", "/usr /boot /efi", SANDBOX_BIND, MOUNT_ATTR_RDONLY},
	{"ProtectSystem", "full", "/etc", SANDBOX_BIND, MOUNT_ATTR_RDONLY},
	{"ProtectSystem", "strict", "/", SANDBOX_BIND, MOUNT_ATTR_RDONLY},
	{"ProtectHome", "read-only", "/home /root /run/user", SANDBOX_BIND, MOUNT_ATTR_RDONLY},
	{"ProtectHome", "@(yes|tmpfs)", "/home /root /run/user", SANDBOX_HIDE, MOUNT_ATTR_RDONLY},
	{"ProtectKernelModules", "yes", "/usr/lib/modules", SANDBOX_HIDE, MOUNT_ATTR_RDONLY},
	{"ProtectKernelLogs", "yes", "/dev/kmsg /proc/kmsg", SANDBOX_HIDE, MOUNT_ATTR_RDONLY},
	{"ProtectKernelTunables", "yes", "/proc/kallsyms /proc/kcore", SANDBOX_HIDE, MOUNT_ATTR_RDONLY},
	{"ProtectKernelTunables", "yes",
	 "/sys /proc/acpi /proc/asound /proc/bus /proc/fs /proc/latency_stats /proc/mtrr /proc/scsi "
	 "/proc/sysrq-trigger",
	 SANDBOX_BIND, MOUNT_ATTR_RDONLY},
};

/* Resolves the symlinks in the part of the path that exists, such as /var/run. */
static char *resolve_existing_part(const char *path)
{
	const char *name = strrchr(path, '/');
	char *real = realpath(path, nullptr);
	_free_ char *above = nullptr, *real_above = nullptr;

	if (real || name == path)
		return real ?: must(strdup(path));
	above = must(strndup(path, (size_t)(name - path)));
	real_above = resolve_existing_part(above);
	return must_format("%s%s", real_above[1] ? real_above : "", name);
}

/* The first `mounted` entries are the probe's sorted mounts, which show what systemd has decided for an existing path. */
static void add_named_path(mount_list *list, size_t mounted, const struct path_setting *s, const char *named)
{
	_free_ char *path = *named == '/' ? resolve_existing_part(named) : nullptr;
	const bool exists = path && access(path, F_OK) == 0;
	const unsigned int set = exists ? s->set & nearest_mount(list, mounted, path).attributes : s->set;

	if (path && (!exists || (set && s->kind == SANDBOX_BIND)))
		vector_push(*list,
			    ((struct seen_mount){take_ptr(path), set, s->kind,
						 set ? ORIGIN_RESTRICTED : ORIGIN_ALLOWED, s->cleared}));
}

static void add_named_paths(mount_list *list, json_t *settings)
{
	const size_t mounted = list->n;

	for (const struct path_setting *s = path_settings; s < path_settings + ARRAY_SIZE(path_settings);
	     s++) {
		json_t *value = json_object_get(settings, s->key), *item;
		const char *text = json_is_true(value) ? "yes" : json_string_value(value) ?: "";
		_free_ char *paths = s->values && !fnmatch(s->values, text, FNM_EXTMATCH)
					     ? must(strdup(s->paths))
					     : nullptr;
		size_t i;

		for (char *rest = paths; rest;)
			add_named_path(list, mounted, s, strsep(&rest, " "));
		json_array_foreach(value, i, item) add_named_path(
			list, mounted, s, json_string_value(item) + strspn(json_string_value(item), "-+"));
	}
}

/* ---- the rules ---- */

/* Returns true if the program would not see the node's files at this path. */
static bool is_covered(const mount_list *list, const char *path)
{
	for (size_t i = list->n; i-- > 0;)
		if (list->at[i].kind &&
		    (list->at[i].origin == ORIGIN_MOUNTED || list->at[i].kind != SANDBOX_BIND) &&
		    sandbox_path_is_within(path, list->at[i].path))
			return list->at[i].kind != SANDBOX_BIND;
	return false;
}

/* Leaves only the attributes that the sandbox adds, and clears the kind of each mount that needs no rule. */
static void reduce_to_rules(mount_list *own, const mount_list *node)
{
	for (size_t i = 0; i < own->n; i++) {
		struct seen_mount *m = &own->at[i];
		const struct seen_mount above = nearest_mount(own, i, m->path);
		const unsigned int given = nearest_mount(node, node->n, m->path).attributes &
					   (sandbox_path_is_within(m->path, "/proc")
						    ? ~(unsigned int)MOUNT_ATTR_RDONLY
						    : ~0U); /* /proc is remounted */

		if (m->origin != ORIGIN_MOUNTED && above.kind != SANDBOX_BIND)
			m->kind = 0;
		if (m->kind != SANDBOX_BIND)
			continue;
		m->attributes = m->origin != ORIGIN_MOUNTED ? (above.attributes & ~m->cleared) | m->attributes
							    : m->attributes & (~given | above.attributes);
		if (m->attributes == above.attributes)
			m->kind = 0;
	}
}

static int write_rules(const mount_list *rules, char **text)
{
	size_t size;
	FILE *out = must(open_memstream(text, &size));
	int err = 0;

	for (const struct seen_mount *m = rules->at; m < rules->at + rules->n; m++) {
		json_auto_t *as_json = json_string(m->path); /* the workers get the rules that way */

		if (m->kind && (!as_json || strchr(m->path, '\n')))
			err = -EILSEQ;
		else if (m->kind)
			fprintf(out, "%c %u %s\n", m->kind, m->attributes, m->path);
	}
	fclose(out);
	if (!size)
		free(take_ptr(*text));
	return err;
}

int probe_read_mounts(pid_t probe, json_t *settings, json_t *writable, bool has_credentials, char **text)
{
	_cleanup_(free_mounts) mount_list own = {0}, node = {0};
	json_t *path;
	size_t i;

	read_mounts(SYSTEMD_PID, &node);
	read_mounts(probe, &own);
	if (!own.n || !node.n)
		return -ENODATA;
	sort_parents_first(&own);
	add_named_paths(&own, settings);
	json_array_foreach(writable, i, path) keep_writable(&own, json_string_value(path));
	for (i = 0; netssi_dirs[i]; i++)
		keep_writable(&own, netssi_dirs[i]);
	for (i = 0; has_credentials && i < own.n; i++)
		own.at[i].kind = strcmp(own.at[i].path, PROBE_CREDENTIALS) ? own.at[i].kind : 0;
	if (has_credentials)
		vector_push(own,
			    ((struct seen_mount){must(strdup(PROBE_CREDENTIALS)),
						 MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOEXEC, SANDBOX_PRIVATE}));
	sort_parents_first(&node);
	sort_parents_first(&own);
	json_array_foreach(writable, i, path)
	{
		if (is_covered(&own, json_string_value(path)))
			return -EXDEV;
	}
	reduce_to_rules(&own, &node);
	return write_rules(&own, text);
}
