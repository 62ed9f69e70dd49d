// SPDX-License-Identifier: GPL-2.0
/*
 * Target side of program_transfer.h: locates an application's executables and libraries, and receives missing
 * ones into the file store.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/migration/migration_int.h"
#include "userland/netd/migration/check/requirements.h"
#include "program_transfer.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/netd/system/store/file_store.h"
#include "userland/netd/netd.h"

/* ---- locating files ---- */

/*
 * True if the file exists at this path with this content, and only root can change the path or the content.
 */
static bool exists_unchanged(const char *path, const char *digest, uint64_t size)
{
	char at[PATH_MAX], here[DIGEST_SIZE];
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	struct stat st;

	return fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && (uint64_t)st.st_size == size &&
	       safe_path(path, at) == 0 && digest_of(fd, here) == 0 && strcmp(here, digest) == 0;
}

/*
 * Returns the file's local path, or JSON null if it neither exists nor can be stored. Sets *missing if the
 * source must send it.
 */
static json_t *locate_file(const char *path, const char *digest, uint64_t size, bool *missing)
{
	char stored[PATH_MAX], why[FILE_STORE_ERROR], remedy[FILE_STORE_ERROR];

	if (exists_unchanged(path, digest, size))
		return json_string(path);
	/* The loader's cache is sent as a precaution, which must not block the migration. */
	if (strcmp(path, PROGRAM_LOADER_CACHE) == 0 &&
	    file_store_refuse(NETD_FILES_DIR, size, why, remedy) < 0)
		return json_null();
	if (file_store_path(NETD_FILES_DIR, digest, path, stored) < 0)
		return json_null();
	*missing = !file_store_has(NETD_FILES_DIR, digest, path);
	return json_string(stored);
}

/*
 * Drop a located file from the remaining checks, unless the application also writes it. A written file must
 * be the same file.
 */
static void drop_from_checks(json_t *files, const char *name)
{
	if (!field_true(json_object_get(files, name), "grows"))
		json_object_del(files, name);
}

/* The kernel derives /proc/self/exe from the file that is mapped, and that file cannot have the old path. */
static void note_executable(json_t *notes, json_t *files, const char *path, const char *place)
{
	char key[1 + PATH_MAX];

	snprintf(key, sizeof(key), "^%s", path);
	if (json_object_get(files, key) && strcmp(place, path) != 0)
		move_check_add(notes,
			       field_true(json_object_get(files, key), "locates_itself")
				       ? KIND_EXECUTABLE_PATH
				       : KIND_ENVIRONMENT,
			       path,
			       "install the same version on the target node, or restart the program after "
			       "the migration",
			       "the target node has another version of this executable, or none, so "
			       "/proc/self/exe will name a copy in " NETD_FILES_DIR);
}

json_t *move_program_locate_files_on_target(json_t *program, json_t *files, json_t *refusals, json_t *notes)
{
	json_t *there = json_array(), *send = json_array(), *file, *place;
	char why[FILE_STORE_ERROR], remedy[FILE_STORE_ERROR], stored[PATH_MAX];
	char release[PROGRAM_RELEASE];
	const char *path, *digest;
	uint64_t bytes = 0;
	bool runs_there = false;
	json_int_t size;
	size_t i;

	json_array_foreach(program, i, file)
	{
		bool missing = false;

		place = json_unpack(file, "[ssI]", &path, &digest, &size) == 0 && digest_is_valid(digest) &&
					*path == '/'
				? locate_file(path, digest, (uint64_t)size, &missing)
				: json_null();
		json_array_append_new(there, place);
		if (json_is_string(place)) {
			note_executable(notes, files, path, json_string_value(place));
			drop_from_checks(files, path);
			runs_there |= strcmp(json_string_value(place), path) != 0;
			if (file_store_path(NETD_FILES_DIR, digest, path, stored) == 0)
				drop_from_checks(files, stored); /* it ran from the source's file store */
		}
		if (!missing)
			continue;
		json_array_append_new(send, json_integer((json_int_t)i));
		bytes += (uint64_t)size;
	}
	if (runs_there && file_store_refuse(NETD_FILES_DIR, bytes, why, remedy) < 0)
		move_check_add(refusals, KIND_TARGET_FILE, NETD_FILES_DIR, remedy, why);
	move_program_get_distro_name(release);
	return json_pack("{so so ss}", "there", there, "send", send, "release", release);
}

/* ---- spare copies for a shadow ---- */

static int store_own_file(const struct program_file *f, int fd, const char *digest)
{
	const struct file_store_new copy = {digest, f->path, f->mode, f->size, f->closed};
	char why[FILE_STORE_ERROR], remedy[FILE_STORE_ERROR];

	return file_store_refuse(NETD_FILES_DIR, f->size, why, remedy)
		       ?: file_store_put(NETD_FILES_DIR, &copy, fd);
}

/* Returns the entry for ckpt/files/round_files.h, or NULL. */
static json_t *make_spare(const char *path, const char *digest)
{
	_cleanup_(program_files_free) struct program_files own = {0};
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	char stored[PATH_MAX], here[DIGEST_SIZE];
	struct stat st;

	if (fstat(fd, &st) < 0 || digest_of(fd, here) < 0 || strcmp(here, digest) != 0 ||
	    file_store_path(NETD_FILES_DIR, digest, path, stored) < 0)
		return nullptr;
	if (!file_store_has(NETD_FILES_DIR, digest, path)) {
		program_files_add(&own, NETD_FILES_DIR, path, st.st_ino);
		if (!own.n || store_own_file(own.list, fd, digest) < 0)
			return nullptr;
	}
	return json_pack("[ssII]", path, stored, (json_int_t)st.st_ino,
			 (json_int_t)st.st_ctim.tv_sec * 1000000000 + st.st_ctim.tv_nsec);
}

void move_program_add_spares(json_t *program, json_t *located, json_t *notes)
{
	json_t *spares = json_array(), *file;
	const char *path, *digest;
	bool is_complete = true;
	size_t i;

	json_array_foreach(program, i, file)
	{
		const bool is_own = json_unpack(file, "[ss]", &path, &digest) == 0 &&
				    json_equal(json_array_get(file, 0),
					       json_array_get(json_object_get(located, "there"), i));
		json_t *spare = is_own ? make_spare(path, digest) : nullptr;

		is_complete &= spare || !is_own;
		json_array_append_new(spares, spare ?: json_null());
	}
	json_object_set_new(located, "spares", spares);
	if (!is_complete)
		move_check_add(notes, KIND_ENVIRONMENT, NETD_FILES_DIR,
			       "free some space there, and mount it without noexec",
			       "the shadow's node cannot copy all executables and libraries, so a package "
			       "update there can make the shadow unusable");
}

json_t *move_program_list_stored_files(json_t *located)
{
	json_t *paths = json_array(), *place;
	size_t i;

	json_array_foreach(json_object_get(located, "there"), i, place)
	{
		json_t *path = json_array_get(json_array_get(json_object_get(located, "spares"), i), 1)
				       ?: place;

		if (!strncmp(json_string_value(path) ?: "", NETD_FILES_DIR "/", strlen(NETD_FILES_DIR "/")))
			json_array_append(paths, path);
	}
	return paths;
}

/* ---- receiving files ---- */

struct taking {
	uv_work_t work;
	struct netd *netd;
	int fd;
};

static void receive_worker(uv_work_t *work)
{
	struct taking *t = work->data;

	program_stream_receive(t->fd, NETD_FILES_DIR);
}

static void on_receive_done(uv_work_t *work, int status)
{
	struct taking *t = work->data;

	if (t->netd->moves) /* NULL during shutdown */
		t->netd->moves->takes--;
	close_fd(&t->fd);
	free(t);
}

void move_program_receive_files(void *netd, uint32_t from, json_t *hello, int fd)
{
	struct taking *t = must(malloc(sizeof(*t)));
	struct netd *n = netd;

	t->work.data = t;
	t->netd = n;
	t->fd = fd;
	n->moves->takes++;
	if (uv_queue_work(n->loop, &t->work, receive_worker, on_receive_done) < 0)
		on_receive_done(&t->work, 0);
}
