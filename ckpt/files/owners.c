// SPDX-License-Identifier: GPL-2.0
/*
 * Records the owners of open files. The target may have another user's file with the same path, size and
 * mode: a user who had a private /tmp/krb5cc_0 on the source must not get root's. The list is written
 * during the freeze and keyed by the path shown in /proc, which CRIU also uses.
 */
#include "ckpt/files/owners.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/system/owner.h"

/*
 * Wildcard owner for logs opened by root. Log rotation changes their owner, and root may open any file
 * anyway.
 */
#define ANYBODY ((uid_t) - 1)

void file_owners_write_record(FILE *f, const struct ckpt_used_file *file)
{
	uid_t uid = file->user == 0 && files_path_is_under_var_log(file->name) ? ANYBODY : file->st.st_uid;

	if (files_path_is_provided_on_every_node(file->name))
		return;
	fprintf(f, "%u %u %s%c", uid, file->st.st_gid, file->name, 0);
	if (file->user == file->st.st_uid) /* either record may match */
		fprintf(f, "%u %u %s%c", uid, OWNER_ITSELF, file->name, 0);
}

struct owner {
	char *name;
	uid_t uid;
	gid_t gid;
};

static int by_name(const void *a, const void *b)
{
	return strcmp(((const struct owner *)a)->name, ((const struct owner *)b)->name);
}

int file_owners_load_from_images(struct saved_file_owners *o, int images)
{
	int fd = openat(images, OWNERS_FILE, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	FILE *f = fd < 0 ? nullptr : fdopen(fd, "r");
	_free_ char *line = nullptr;
	size_t room = 0;
	int at;

	*o = (struct saved_file_owners){0};
	if (!f)
		return -errno;
	while (getdelim(&line, &room, 0, f) > 0) {
		struct owner one;

		if (sscanf(line, "%u %u%n", &one.uid, &one.gid, &at) != 2 || line[at] != ' ')
			continue;
		one.name = must(strdup(line + at + 1));
		o->list = grow(o->list, &o->size, o->n * sizeof(one), sizeof(one));
		o->list[o->n++] = one;
	}
	fclose(f);
	if (o->n)
		qsort(o->list, o->n, sizeof(*o->list), by_name);
	return 0;
}

void file_owners_free(struct saved_file_owners *o)
{
	for (size_t i = 0; i < o->n; i++)
		free(o->list[i].name);
	free(o->list);
}

/* Several deleted files may have the same name. */
int file_owners_check_against_saved_owner(const struct saved_file_owners *o, const char *name,
					  const struct stat *st, bool writes)
{
	const struct owner key = {.name = (char *)name}, *end = o->list + o->n;
	const struct owner *at = o->n ? bsearch(&key, o->list, o->n, sizeof(key), by_name) : nullptr;

	if (!at)
		return -ENOENT;
	while (at > o->list && strcmp(at[-1].name, name) == 0)
		at--;
	for (; at < end && strcmp(at->name, name) == 0; at++)
		if (at->uid == ANYBODY || owner_fits(st, at->uid, at->gid, writes))
			return 1;
	return 0;
}
