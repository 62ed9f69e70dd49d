// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates the open files in /proc that CRIU cannot open again: those of threads, which it creates only after
 * the files, those that name a descriptor or mapping, which may not exist yet, and those whose process or thread has
 * exited.
 *
 * CRIU dumps such a file as an external one, under a key. The target replaces the key with the directory /proc,
 * and ckpt/preload/files/proc_files.c replaces that directory with the file once the threads exist.
 */
#include "ckpt/events/proc_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/events/parts.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

#define PROC "/proc/"

/* ---- dump ---- */

/* Returns the end of the directory of the process or thread if the link names a descriptor or mapping, or NULL. */
static const char *find_entry(const char *link)
{
	return strstr(link, "/fd/") ?: strstr(link, "/fdinfo/") ?: strstr(link, "/map_files/");
}

/*
 * A new process with the same PID has other inodes. So has a descriptor that was closed and opened again, but its
 * old file in /proc works again.
 */
static bool has_exited(const struct ckpt_process_fd *f)
{
	const char *entry = find_entry(f->link);
	char dir[PATH_MAX];
	struct stat st;

	if (entry) {
		snprintf(dir, sizeof(dir), "%.*s", (int)(entry - f->link), f->link);
		return stat(dir, &st) < 0;
	}
	return stat(f->link, &st) < 0 || st.st_ino != f->st.st_ino;
}

/* `dir` is /proc/ID. The directory of a thread is not listed in /proc, but can be opened. */
static bool is_thread(const char *dir, int id)
{
	char path[PATH_MAX + 16];
	_procfs_ struct procfs status = {0};
	int process = id;

	snprintf(path, sizeof(path), "%s/status", dir);
	status.file = fopen(path, "re");
	while (procfs_next_line(&status) && sscanf(status.line, "Tgid: %d", &process) != 1)
		;
	return process != id;
}

/* `path` is the part of the link after PROC. */
static bool criu_can_open(const struct ckpt_process_fd *f, const char *path)
{
	char dir[PATH_MAX];
	int id, tid, end;

	if (sscanf(path, "%d%n", &id, &end) != 1)
		return true;
	if (find_entry(path) || has_exited(f))
		return false;
	if (sscanf(path + end, "/task/%d", &tid) == 1)
		return tid == id;
	snprintf(dir, sizeof(dir), "%.*s", (int)(path + end - f->link), f->link);
	return !is_thread(dir, id);
}

void procfs_fds_save_as_external(const struct ckpt_process_fd *f, json_t *external, json_t *saved)
{
	const char *inner = image_inner(f->link) ?: f->link, *path = inner + strlen(PROC);
	_close_ int fd = -1;
	json_t *key;

	if (strncmp(inner, PROC, strlen(PROC)) != 0 || criu_can_open(f, path))
		return;
	fd = fds_dup_from_process(f);
	key = criu_external_list_add_fd(f, external);
	/* The link of a closed descriptor's file ends with " (deleted)". */
	saved_state_append_to_json_array(
		saved, "proc-files",
		json_pack("{sO ss% ss% si si si sI}", "key", key, "proc", f->link,
			  (size_t)(path - f->link - 1), "path", path, has_exited(f) ? 0 : strcspn(path, " "),
			  "pid", process_pid_in_own_namespace(f->pid), "fd", f->fd, "flags",
			  fds_read_fdinfo_number(f, "flags: %o") | (S_ISDIR(f->st.st_mode) ? O_DIRECTORY : 0),
			  "position", (json_int_t)lseek(fd, 0, SEEK_CUR)));
}

/* ---- restore ---- */

static enum entry_field put_directory(void *by_key, struct protobuf_reader entry, FILE *out)
{
	struct protobuf_reader file = protobuf_get_field(entry, ENTRY_FILE).bytes,
			       key = protobuf_get_field(file, FILE_NAME).bytes;
	json_t *proc = key.at ? json_object_getn(by_key, (const char *)key.at, (size_t)(key.end - key.at))
			      : nullptr;
	struct protobuf_writer more;

	if (!json_is_string(proc))
		return ENTRY_NONE;
	more = (struct protobuf_writer){0};
	protobuf_put_string_field(&more, FILE_NAME, json_string_value(proc));
	protobuf_put_varint_field(&more, FILE_EXTERNAL, 0);
	protobuf_put_varint_field(&more, FILE_FLAGS, O_RDONLY | O_DIRECTORY);
	protobuf_put_varint_field(&more, FILE_POSITION, 0);
	protobuf_put_varint_field(&more, FILE_MODE, S_IFDIR | 0555);
	fwrite(file.at, 1, (size_t)(file.end - file.at), out);
	fwrite(more.data, 1, more.len, out);
	return ENTRY_FILE;
}

static int put_list(FILE *out, const void *all)
{
	for (size_t i = 0; i < json_array_size(all); i++) {
		json_t *saved = json_array_get(all, i);
		const char *path = field_string(saved, "path");
		struct saved_procfs_fd file = {.pid = (int32_t)field_int(saved, "pid"),
					       .fd = (int32_t)field_int(saved, "fd"),
					       .flags = (int32_t)field_int(saved, "flags"),
					       .position = field_int(saved, "position")};

		if (!path || strlen(path) >= sizeof(file.path))
			return -EPROTO;
		strcpy(file.path, path);
		if (fwrite(&file, sizeof(file), 1, out) != 1)
			return -EIO;
	}
	return 0;
}

int procfs_fds_patch_images(int dir, json_t *saved)
{
	json_t *all = json_object_get(saved, "proc-files"), *by_key, *file;
	size_t i;
	int err;

	if (!all)
		return 0;
	by_key = json_object();
	json_array_foreach(all, i, file)
	{
		json_object_set(by_key, field_string(file, "key"), json_object_get(file, "proc"));
	}
	err = criu_files_img_rewrite_entries(dir, put_directory, by_key)
		      ?: criu_image_replace_file(dir, PROC_FILES_FILE, put_list, all);
	json_decref(by_key);
	return err;
}
