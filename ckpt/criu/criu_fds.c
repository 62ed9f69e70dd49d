// SPDX-License-Identifier: GPL-2.0
/* Finds the processes in pstree.img and the descriptors for entries of files.img; see criu_fds.h. */
#include "ckpt/criu/criu_fds.h"

#include <errno.h>
#include <stdlib.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/proc/fds.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

enum { TREE_PID = 1, TREE_GROUP = 3, TREE_SESSION = 4 };

static int open_image(int dir, const char *name, uint32_t kind, unsigned char **data,
		      struct protobuf_reader *out)
{
	size_t size = 0;
	int err = criu_image_read_whole_file(dir, name, data, &size);

	if (err)
		return err;
	*out = (struct protobuf_reader){*data, *data + size};
	return criu_image_check_and_skip_magic(out, kind);
}

int criu_images_for_each_process(int dir, int (*fn)(void *arg, pid_t pid), void *arg)
{
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader tree, process;
	int err = open_image(dir, "pstree.img", CRIU_IMAGE_TREE, &data, &tree);

	while (!err && (err = criu_image_next_entry(&tree, &process)) > 0)
		err = fn(arg, (pid_t)protobuf_get_field(process, TREE_PID).value);
	return err;
}

bool criu_images_use_pid(int dir, pid_t pid)
{
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader tree, process;
	const int err = open_image(dir, "pstree.img", CRIU_IMAGE_TREE, &data, &tree);

	while (!err && criu_image_next_entry(&tree, &process) > 0)
		if ((pid_t)protobuf_get_field(process, TREE_PID).value == pid ||
		    (pid_t)protobuf_get_field(process, TREE_GROUP).value == pid ||
		    (pid_t)protobuf_get_field(process, TREE_SESSION).value == pid)
			return true;
	return err;
}

int criu_images_for_each_fd(int dir, pid_t pid,
			    int (*fn)(void *arg, pid_t pid, struct protobuf_reader descriptor), void *arg)
{
	_free_ unsigned char *ids_data = nullptr, *data = nullptr;
	struct protobuf_reader ids, all, descriptor;
	char name[64];
	int err;

	snprintf(name, sizeof(name), "ids-%d.img", pid);
	err = criu_image_load_single_entry(dir, name, CRIU_IMAGE_IDS, &ids_data, &ids);
	if (!err) {
		snprintf(name, sizeof(name), "fdinfo-%llu.img",
			 (unsigned long long)protobuf_get_field(ids, IDS_FILES).value);
		err = open_image(dir, name, CRIU_IMAGE_FDINFO, &data, &all);
	}
	if (err == -ENOENT) /* a zombie, or a process without open files */
		return 0;
	while (!err && (err = criu_image_next_entry(&all, &descriptor)) > 0)
		err = fn(arg, pid, descriptor);
	return err;
}

struct search {
	int dir;
	struct wanted {
		uint64_t id;
		struct protobuf_reader entry;
		bool found;
	} *list; /* sorted by ID */
	size_t n, size;
	int (*fn)(void *arg, struct protobuf_reader entry, const struct ckpt_process_fd *f, int fd);
	void *arg;
};

static int by_id(const void *a, const void *b)
{
	const struct wanted *x = a, *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

static int visit_descriptor(void *arg, pid_t pid, struct protobuf_reader descriptor)
{
	struct search *s = arg;
	const struct ckpt_process_fd f = {.pid = nested_pid_outer(pid),
					  .fd = (int)protobuf_get_field(descriptor, FD_NUMBER).value};
	const struct wanted key = {.id = protobuf_get_field(descriptor, FD_ID).value};
	struct wanted *w = bsearch(&key, s->list, s->n, sizeof(key), by_id);
	_close_ int fd = -1;

	if (!w || w->found)
		return 0;
	w->found = true;
	fd = fds_dup_from_process(&f);
	return fd < 0 ? fd : s->fn(s->arg, w->entry, &f, fd);
}

static int visit_process(void *arg, pid_t pid)
{
	struct search *s = arg;

	return criu_images_for_each_fd(s->dir, pid, visit_descriptor, s);
}

int criu_images_for_each_open_file(int dir, bool (*wanted)(void *arg, struct protobuf_reader entry),
				   int (*fn)(void *arg, struct protobuf_reader entry,
					     const struct ckpt_process_fd *f, int fd),
				   void *arg)
{
	struct search s = {.dir = dir, .fn = fn, .arg = arg};
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader files, entry;
	int err = open_image(dir, CRIU_FILES_NAME, CRIU_IMAGE_FILES, &data, &files);

	while (!err && (err = criu_image_next_entry(&files, &entry)) > 0) {
		err = 0;
		if (!wanted(arg, entry))
			continue;
		s.list = grow(s.list, &s.size, s.n * sizeof(*s.list), sizeof(*s.list));
		s.list[s.n++] =
			(struct wanted){.id = protobuf_get_field(entry, ENTRY_ID).value, .entry = entry};
	}
	if (!err && s.n) {
		qsort(s.list, s.n, sizeof(*s.list), by_id);
		err = criu_images_for_each_process(dir, visit_process, &s);
	}
	free(s.list);
	return err;
}
