// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/probe_mounts.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "ckpt/proc/files.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/vector.h"
#include "userland/run/system/paths.h"

#define SYSTEMD_PID 1

/* These stay writable, because CRIU writes its images from inside the sandbox. */
static char *const netssi_dirs[] = {RUN_DIR, "/var/lib/netssi", nullptr};

struct seen_mount {
	char *path;
	unsigned int attributes;
	int kind;    /* enum sandbox_kind, or 0 if the mount concerns only the probe */
	bool is_own; /* netssi has added it to keep the path writable */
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
	vector_push(*list, (struct seen_mount){must(strdup(path)), 0, SANDBOX_BIND, true});
}

static int compare_mounts(const void *a, const void *b)
{
	const struct seen_mount *x = a, *y = b;

	return strcmp(x->path, y->path) ?: x->is_own - y->is_own;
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

/* Returns true if the program would not see the node's files at this path. */
static bool is_covered(const mount_list *list, const char *path)
{
	for (size_t i = list->n; i-- > 0;)
		if (list->at[i].kind && !list->at[i].is_own && sandbox_path_is_within(path, list->at[i].path))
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

		if (m->is_own && above.kind != SANDBOX_BIND)
			m->kind = 0;
		if (m->kind != SANDBOX_BIND)
			continue;
		m->attributes = m->is_own ? above.attributes & ~MOUNT_ATTR_RDONLY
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

int probe_read_mounts(pid_t probe, json_t *writable, bool has_credentials, char **text)
{
	_cleanup_(free_mounts) mount_list own = {0}, node = {0};
	json_t *path;
	size_t i;

	read_mounts(SYSTEMD_PID, &node);
	read_mounts(probe, &own);
	if (!own.n || !node.n)
		return -ENODATA;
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
