// SPDX-License-Identifier: GPL-2.0
/*
 * Source side of program_transfer.h: lists the application's executables and libraries and sends the missing
 * ones before the freeze.
 */
#include "program_transfer.h"

#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/text/format.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/migration/check/files/file_contents.h"
#include "userland/netd/migration/check/files/private_paths.h"
#include "userland/netd/paths.h"

#define RESCAN_MS	 100  /* no further scan starts after this time */
#define SCAN_INTERVAL_US 2000 /* delay between scans */

/*
 * The list must fit into one request with the other program data. Files beyond this limit must exist
 * unchanged on the target.
 */
#define LIST_BYTES (96 << 10)

/*
 * Select the read-only files. Written files are excluded because a copy in the file store would not be
 * shared with other programs.
 */
static json_t *read_only_files(json_t *seen)
{
	json_t *list = json_array(), *file;
	const char *name;

	json_object_foreach(seen, name, file)
	{
		if (*name == '/' && !field_true(file, "grows") && !json_object_get(file, "log") &&
		    !json_object_get(file, "made") && !json_object_get(file, "mounted"))
			json_array_append_new(list, json_pack("[sI]", name, field_int(file, "inode")));
	}
	return list;
}

struct move_program_files *move_program_files_new(const char *app, json_t *seen, json_t *redundant,
						  json_t *data)
{
	struct move_program_files *p = must(calloc(1, sizeof(*p)));
	const char *key;
	json_t *file;

	p->seen = read_only_files(seen);
	p->executables = json_object();
	json_object_foreach(seen, key, file)
	{
		if (*key == '^')
			json_object_set_new(p->executables, key, json_true());
	}
	p->contents = move_contents_select_readonly_files(seen);
	for (size_t i = 0; i < json_array_size(redundant); i++)
		vector_push(p->redundant, (int)json_integer_value(json_array_get(redundant, i)));
	if (p->redundant.n)
		qsort(p->redundant.at, p->redundant.n, sizeof(int), compare_ints);
	p->stream = -1;
	p->data = json_deep_copy(data);
	snprintf(p->app, sizeof(p->app), "%s", app);
	return p;
}

void move_program_files_free(struct move_program_files *p)
{
	if (!p)
		return;
	program_files_free(&p->files);
	json_decref(p->seen);
	json_decref(p->executables);
	json_decref(p->contents);
	json_decref(p->filled);
	json_decref(p->data);
	json_decref(p->there);
	vector_free(p->redundant);
	free(p->which);
	close_fd(&p->stream);
	free(p);
}

/* ---- workers ------------------------------------------------------------------------------------- */

/*
 * A shell executes new programs all the time. A program that will be running at the freeze can be listed
 * only if it was seen earlier, by the supervisor's check or by the brief repeated scan here.
 */
static void read_files(struct move_program_files *p, const char *cgroup)
{
	const int64_t until = monotonic_ms() + RESCAN_MS;
	const char *name;
	json_int_t inode;
	json_t *file;
	size_t i;

	json_array_foreach(p->seen, i, file) if (json_unpack(file, "[sI]", &name, &inode) == 0)
		program_files_add(&p->files, NETD_FILES_DIR, name, (ino_t)inode);
	p->files.skipped = p->redundant.at;
	p->files.n_skipped = p->redundant.n;
	while (program_files_rescan(cgroup, NETD_FILES_DIR, &p->files) && monotonic_ms() < until)
		usleep(SCAN_INTERVAL_US);
	p->files.n_skipped = 0; /* they may have opened other files by the next scan */
	program_files_add_loader_cache(&p->files, NETD_FILES_DIR);
	json_array_foreach(p->data, i, file) program_files_exclude(&p->files, json_string_value(file));
}

/* Returns the files at the start of the list that fit into the request. */
static struct program_files listed_part(struct program_files files)
{
	size_t n = 0, bytes = 0;

	while (n < files.n && (bytes += strlen(files.list[n].path) + DIGEST_SIZE + 32) < LIST_BYTES)
		n++;
	files.n = n;
	return files;
}

static bool has_text(const struct program_file *f, const char *text)
{
	constexpr size_t CHUNK = 256 << 10;
	_close_ int fd = program_file_open(f);
	_free_ char *chunk = must(malloc(CHUNK));
	const size_t len = strlen(text);
	ssize_t n;

	for (off_t at = 0; (n = pread(fd, chunk, CHUNK, at)) > (ssize_t)len; at += n - (ssize_t)len)
		if (memmem(chunk, (size_t)n, text, len))
			return true;
	return false;
}

/*
 * A copy of an executable can be run again through /proc/self/exe, but has no files beside it. The programs in the
 * distribution's directories have fixed paths for theirs.
 */
static void mark_self_locating(struct move_program_files *p)
{
	for (const struct program_file *f = p->files.list; f < p->files.list + p->files.n; f++) {
		_free_ char *key = must_format("^%s", f->path);

		if (json_object_get(p->executables, key) &&
		    fnmatch("/usr/?(s)bin/*", f->path, FNM_EXTMATCH) && has_text(f, "/proc/self/exe"))
			json_object_set_new(p->contents, key, json_pack("{sb}", "locates_itself", true));
	}
}

/* Rescan if a file is replaced during the scan. */
int move_program_scan_and_hash_files(void *program)
{
	struct move_program_files *p = program;
	char cgroup[PATH_MAX];
	int err = -ESTALE;

	app_cgroup_path(p->app, cgroup);
	for (int i = 0; err && i < 3; i++) {
		program_files_free(&p->files);
		read_files(p, cgroup);
		err = program_files_digest(&p->files);
	}
	move_contents_add_digests(p->contents, (struct program_files[]){listed_part(p->files)});
	mark_self_locating(p);
	if (err)
		snprintf(p->error, sizeof(p->error),
			 "cannot read the application's executables and libraries: %s", strerror(-err));
	else if ((err = move_private_paths_describe(p->filled, p->contents)))
		snprintf(p->error, sizeof(p->error),
			 "the application has too many private directories with files that other users may "
			 "read; start it with the umask 077");
	return err;
}

bool move_program_restore_hit_changed_file(struct move_program_files *p, const char *error)
{
	size_t known = p->files.n;
	char cgroup[PATH_MAX];

	app_cgroup_path(p->app, cgroup);
	program_files_rescan(cgroup, NETD_FILES_DIR, &p->files);
	for (size_t i = known; i < p->files.n; i++)
		/* CRIU prints the path without the leading slash */
		if (strstr(error, p->files.list[i].image + 1))
			return true;
	return false;
}

int move_program_send_files(void *program)
{
	struct move_program_files *p = program;

	return program_stream_send(p->stream, &p->files, p->which, p->n_which, p->error);
}

/* ---- messages to and from the target ---- */

#define READ_PER_MS   50000   /* bytes; even a slow disk and a slow CPU are faster */
#define LOCATE_MS_MAX 3600000 /* a node failure is detected much sooner */

unsigned int move_program_locate_timeout_ms(const struct move_program_files *p)
{
	uint64_t ms = move_contents_bytes_to_read(p->contents) / READ_PER_MS;

	for (const struct program_file *f = p->files.list; f < p->files.list + p->files.n; f++)
		ms += f->size / READ_PER_MS;
	return ms < LOCATE_MS_MAX ? (unsigned int)ms : LOCATE_MS_MAX;
}

json_t *move_program_file_list_to_json(const struct move_program_files *p)
{
	const struct program_file *end = p->files.list + listed_part(p->files).n;
	json_t *list = json_array();

	for (const struct program_file *f = p->files.list; f < p->files.list + p->files.n; f++) {
		json_t *path = jsonline_string(f->path, PATH_MAX);

		if (f < end && strcmp(json_string_value(path), f->path) == 0)
			json_array_append_new(list, json_pack("[OsI]", path, f->digest, (json_int_t)f->size));
		else
			json_array_append_new(list, json_null());
		json_decref(path);
	}
	return list;
}

void move_program_store_target_file_locations(struct move_program_files *p, json_t *answer)
{
	json_t *there = json_object_get(answer, "there"), *send = json_object_get(answer, "send"), *which;
	size_t i;

	snprintf(p->release, sizeof(p->release), "%s", field_text(answer, "release"));
	if (json_array_size(there) != p->files.n || json_array_size(send) > p->files.n)
		return;
	p->there = json_incref(there);
	p->which = must(calloc(p->files.n + 1, sizeof(*p->which)));
	json_array_foreach(send, i, which)
	{
		json_int_t at = json_integer_value(which);

		if (at < 0 || (size_t)at >= p->files.n)
			continue;
		p->which[p->n_which++] = (uint32_t)at;
	}
}

static const char *target_path(const struct move_program_files *p, size_t i)
{
	return json_string_value(json_array_get(p->there, i));
}

json_t *move_program_target_path_map(const struct move_program_files *p)
{
	json_t *names = p->there ? json_object() : nullptr;

	for (size_t i = 0; names && i < p->files.n; i++) {
		const char *there = target_path(p, i);

		if (there && strcmp(there, p->files.list[i].image) != 0)
			json_object_set_new(names, p->files.list[i].image, json_string(there));
	}
	return names;
}

json_t *move_program_list_unlinked_files(const struct move_program_files *p)
{
	json_t *keys = json_array();

	for (size_t i = 0; i < p->files.n; i++)
		if (p->files.list[i].unlinked && target_path(p, i))
			json_array_append_new(keys, json_string(p->files.list[i].image));
	return keys;
}

/* Libraries that the application loads after the migration come from the target's distribution. */
json_t *move_program_distro_mismatch_note(const struct move_program_files *p, const char *target)
{
	char here[PROGRAM_RELEASE];
	json_t *names;
	bool differs;

	move_program_get_distro_name(here);
	names = move_program_target_path_map(p);
	differs = json_object_size(names) && *here && *p->release && strcmp(here, p->release) != 0;
	json_decref(names);
	if (!differs)
		return nullptr;
	return answer_blocker(KIND_ENVIRONMENT, "", "restart it on the target node when convenient",
			      "the application keeps its loaded libraries from %s; libraries that it "
			      "loads later come from %s, which runs %s, and may be incompatible",
			      here, target, p->release);
}

void move_program_get_distro_name(char out[PROGRAM_RELEASE])
{
	FILE *f = fopen("/etc/os-release", "re");
	char line[256];

	*out = '\0';
	while (f && !*out && fgets(line, sizeof(line), f))
		sscanf(line, "PRETTY_NAME=\"%95[^\"]\"", out);
	if (f)
		fclose(f);
}

/* The loader's cache is left out, because the application normally does not use it at the freeze. */
json_t *move_program_totals_to_send_json(const struct move_program_files *p)
{
	json_int_t files = 0, bytes = 0;

	for (size_t i = 0; i < p->n_which; i++) {
		const struct program_file *f = &p->files.list[p->which[i]];

		if (strcmp(f->path, PROGRAM_LOADER_CACHE) == 0)
			continue;
		files++;
		bytes += (json_int_t)f->size;
	}
	return files ? json_pack("{sI sI}", "files", files, "bytes", bytes) : nullptr;
}
