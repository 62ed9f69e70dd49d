// SPDX-License-Identifier: GPL-2.0
/*
 * On-disk state of the membership subsystem:
 *   STATE_DIR/identity    cluster ID and this node's parameters (JSON)
 *   STATE_DIR/raft/       log, snapshots, `mark` (kddm_mark.h) and `id`; the Raft ID is
 *                         stored here so that it is lost together with the log
 *   STATE_DIR/peers       other members' addresses (member_known.c); outlives a lost log
 *   RUN_DIR/generation    incarnation counter for this boot
 *
 * Each file is written to a temporary name, fsynced and renamed. Keys are stored separately (keys.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"

#define METADATA_BYTES 32

uint64_t member_unix_time_ms(void)
{
	return realtime_ms();
}

void member_encode_hex(const void *data, size_t len, char *out)
{
	const unsigned char *p = data;

	for (size_t i = 0; i < len; i++)
		sprintf(out + 2 * i, "%02x", p[i]);
	out[2 * len] = 0;
}

int member_decode_hex(const char *text, void *out, size_t len)
{
	unsigned char *p = out;

	for (size_t i = 0; i < len; i++) {
		char byte[3] = {text[2 * i], text[2 * i] ? text[2 * i + 1] : 0, 0};
		char *end;

		p[i] = (unsigned char)strtoul(byte, &end, 16);
		if (end != byte + 2)
			return -EINVAL;
	}
	return 0;
}

/* ---- files ---- */

/*
 * Read a file into a NUL-terminated string without trailing white space. Returns the length or a negative
 * errno.
 */
static int file_read(const char *path, char *buf, size_t size)
{
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n;

	if (fd < 0)
		return -errno;
	n = read(fd, buf, size - 1);
	if (n < 0)
		return -errno;
	while (n && strchr(" \t\r\n", buf[n - 1]))
		n--;
	buf[n] = 0;
	return (int)n;
}

static void path_of(const char *dir, const char *name, char out[256])
{
	snprintf(out, 256, "%s/%s", dir, name);
}

/* ---- identity ---- */

int member_identity_load(struct member *m)
{
	struct member_identity *id = &m->id;
	char path[256], text[4096];
	json_t *obj;
	int r;

	path_of(m->state_dir, "identity", path);
	r = file_read(path, text, sizeof(text));
	if (r < 0)
		return r == -ENOENT ? 0 : r;
	obj = json_loads(text, 0, nullptr);
	memset(id, 0, sizeof(*id));
	field_copy(obj, "cluster", id->cluster, sizeof(id->cluster));
	field_copy(obj, "name", id->name, sizeof(id->name));
	field_copy(obj, "tcp", id->tcp, sizeof(id->tcp));
	field_copy(obj, "address", id->address, sizeof(id->address));
	field_copy(obj, "bearer", id->bearer, sizeof(id->bearer));
	field_copy(obj, "transport", id->transport, sizeof(id->transport));
	field_copy(obj, "rejoin", id->rejoin, sizeof(id->rejoin));
	field_copy(obj, "diverged", id->diverged, sizeof(id->diverged));
	m->insecure = field_true(obj, "insecure");
	id->witness = field_true(obj, "witness");
	id->no_vote = field_true(obj, "no_vote");
	id->recover = field_true(obj, "recover");
	cluster_generation_from_json(obj, &id->generation);
	json_decref(obj);
	if (strlen(id->cluster) != 32 || !node_name_is_valid(id->name) || !id->address[0]) {
		log_err("%s is damaged; remove it and join the cluster again", path);
		return -EILSEQ;
	}
	return 1;
}

int member_identity_save(struct member *m)
{
	const struct member_identity *id = &m->id;
	char path[256];
	_free_ char *text = nullptr;
	json_t *obj;

	obj = json_pack("{si ss ss ss ss ss ss sb}", "version", 1, "cluster", id->cluster, "name", id->name,
			"tcp", id->tcp, "address", id->address, "bearer", id->bearer, "transport",
			id->transport, "insecure", m->insecure);
	cluster_generation_to_json(obj, &id->generation);
	if (id->witness)
		json_object_set_new(obj, "witness", json_true());
	if (id->no_vote)
		json_object_set_new(obj, "no_vote", json_true());
	if (id->recover)
		json_object_set_new(obj, "recover", json_true());
	if (id->rejoin[0])
		json_object_set_new(obj, "rejoin", json_string(id->rejoin));
	if (id->diverged[0])
		json_object_set_new(obj, "diverged", json_string(id->diverged));
	text = must(json_dumps(obj, JSON_INDENT(2)));
	json_decref(obj);
	path_of(m->state_dir, "identity", path);
	return keys_file_write(path, text);
}

static void remove_files(const char *dir)
{
	dir_each(e, opendir(dir))
		if (e.name[0] != '.')
			unlinkat(e.dir, e.name, 0);
}

void member_wipe_on_disk_state(struct member *m)
{
	char path[256];

	path_of(m->state_dir, "identity", path);
	unlink(path);
	path_of(m->state_dir, "peers", path);
	unlink(path);
	path_of(m->state_dir, "raft", path);
	remove_files(path);
	member_raft_log_delete_damaged(m);
}

/*
 * libraft's metadata files (term and vote) show that a log exists. libraft treats a truncated file as never
 * written and would silently start from scratch, so check the size here.
 */
static bool metadata_is_whole(const char *dir, const char *name)
{
	char path[300];
	struct stat st;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return !stat(path, &st) && st.st_size >= METADATA_BYTES;
}

static bool log_is_there(const char *dir)
{
	return metadata_is_whole(dir, "metadata1") || metadata_is_whole(dir, "metadata2");
}

/*
 * Returns the counter of incarnations, or `initial` if none is stored, plus one with `next`. The counter is stored in
 * RUN_DIR, so a reboot resets it. The file is created early and overwritten in place, because the next netd
 * would resume an ended incarnation if a full file system prevented the write.
 */
static uint16_t update_generation(struct member *m, uint16_t initial, bool next)
{
	uint16_t generation = initial;
	char path[256], text[32];
	_close_ int fd = -1;

	path_of(m->run_dir, "generation", path);
	if (file_read(path, text, sizeof(text)) > 0)
		generation = (uint16_t)strtoul(text, nullptr, 10);
	generation += next;
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 || dprintf(fd, "%05d\n", generation) < 0)
		log_err("cannot write %s: %s", path, strerror(errno));
	return generation;
}

int member_raft_prepare_log_dir(struct member *m, bool fresh)
{
	char dir[256], path[300], text[64];
	int r;

	path_of(m->state_dir, "raft", dir);
	if ((mkdir(m->state_dir, 0755) < 0 && errno != EEXIST) || (mkdir(dir, 0700) < 0 && errno != EEXIST))
		return -errno;
	snprintf(path, sizeof(path), "%s/id", dir);
	if (!fresh) {
		r = file_read(path, text, sizeof(text));
		if (r < 0 && r != -ENOENT)
			return r;
		if (r == 16 && log_is_there(dir)) {
			m->id.raft_id = strtoull(text, nullptr, 16);
			return m->id.raft_id ? 0 : -EILSEQ;
		}
		return -ENODATA;
	}
	remove_files(dir);
	do {
		if (getrandom(&m->id.raft_id, sizeof(m->id.raft_id), 0) < 0)
			return -errno;
		m->id.raft_id = member_make_raft_id(m->id.raft_id, m->id.no_vote);
	} while (!m->id.raft_id);
	/* A node that is reinstalled without a reboot must not repeat an incarnation. */
	update_generation(m, (uint16_t)m->id.raft_id, false);
	snprintf(text, sizeof(text), "%016llx", (unsigned long long)m->id.raft_id);
	return keys_file_write(path, text);
}

/* ---- unusable logs ---- */

/* The log grows by whole segments, so the disk is full when less than one segment is free. */
bool member_disk_is_full(struct member *m)
{
	struct statvfs s;

	return !statvfs(m->state_dir, &s) &&
	       (s.f_bavail * s.f_frsize < KDDM_SEGMENT_BYTES || (s.f_files && !s.f_favail));
}

/* Rename the log to raft.damaged. If that already exists, keep it: the older log is the more valuable one. */
void member_raft_log_rename_as_damaged(struct member *m)
{
	char dir[256], aside[256];

	path_of(m->state_dir, "raft", dir);
	path_of(m->state_dir, "raft.damaged", aside);
	if (rename(dir, aside) < 0 && errno != ENOENT && errno != ENOTEMPTY && errno != EEXIST)
		log_warn("cannot rename %s to raft.damaged: %s", dir, strerror(errno));
}

void member_raft_log_delete_damaged(struct member *m)
{
	char aside[256];

	path_of(m->state_dir, "raft.damaged", aside);
	remove_files(aside);
	rmdir(aside);
}

/* ---- incarnation ---- */

static uint64_t boot_hash(void)
{
	char text[64] = "";
	uint64_t h = 14695981039346656037ull;

	file_read("/proc/sys/kernel/random/boot_id", text, sizeof(text));
	for (const char *c = text; *c; c++)
		h = (h ^ (unsigned char)*c) * 1099511628211ull;
	return h;
}

/* The incarnation is a hash of the boot ID (48 bits) and the counter (16 bits). */
uint64_t member_load_or_bump_incarnation(struct member *m, bool next)
{
	return boot_hash() << 16 | update_generation(m, 1, next);
}
