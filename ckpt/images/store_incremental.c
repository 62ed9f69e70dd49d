// SPDX-License-Identifier: GPL-2.0
/*
 * Incremental checkpoints. The images of the previous version are hard-linked into the new one as pre-copy
 * iterations (rounds.c). Each version therefore stays complete when others are removed, yet uses disk space
 * only for the changes. A full checkpoint is written from time to time, because a corrupt file affects
 * every version that shares it and a restore must read the whole chain.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/images/checkpoints.h"
#include "ckpt/images/images.h"
#include "ckpt/images/store.h"
#include "userland/lib/util/json/json_fields.h"

#define ROUNDS_MAX 48 /* each version adds two iterations */

/* Returns true for images that later ones build on. The rest are rewritten by every dump. */
static bool is_base_image(const char *name)
{
	return strncmp(name, "pages-", 6) == 0 || strncmp(name, "pagemap-", 8) == 0 ||
	       strncmp(name, "data-", 5) == 0 || strcmp(name, "inventory.img") == 0;
}

static json_int_t bytes_of(json_t *images)
{
	const char *name;
	json_t *image;
	json_int_t bytes = 0;

	json_object_foreach(images, name, image) bytes += field_int(image, "size");
	return bytes;
}

/* Returns the iterations for the successor of this version, each tagged with the version that wrote it. */
static json_t *rounds_after(json_t *manifest, int number)
{
	json_t *rounds = json_array(), *round, *images = json_object_get(manifest, "images"), *image, *ground;
	const char *name;
	size_t i;

	json_array_foreach(json_object_get(manifest, "rounds"), i, round)
	{
		round = json_copy(round);
		if (!json_object_get(round, "version"))
			json_object_set_new(round, "version", json_integer(number));
		json_array_append_new(rounds, round);
	}
	ground = json_object();
	json_object_foreach(images, name, image) if (is_base_image(name))
		json_object_set(ground, name, image);
	json_array_append_new(rounds, json_pack("{si so}", "version", number, "images", ground));
	return rounds;
}

/*
 * Returns true if a full checkpoint is due: the increments are larger than the base, or the chain is too
 * long.
 */
static bool needs_full_checkpoint(json_t *rounds)
{
	json_t *round, *first = json_object_get(json_array_get(rounds, 0), "version");
	json_int_t whole = 0, since = 0;
	size_t i;

	json_array_foreach(rounds, i, round) *
		(json_equal(json_object_get(round, "version"), first) ? &whole : &since) +=
		bytes_of(json_object_get(round, "images"));
	return since > whole || json_array_size(rounds) >= ROUNDS_MAX;
}

static int link_images(const char *from, const char *to, json_t *images)
{
	char there[KEPT_PATH + 256], here[KEPT_PATH + 256];
	const char *name;
	json_t *image;
	struct stat st;

	if (mkdir(to, 0700) < 0)
		return -errno;
	json_object_foreach(images, name, image)
	{
		snprintf(there, sizeof(there), "%s/%.200s", from, name);
		snprintf(here, sizeof(here), "%s/%.200s", to, name);
		if (link(there, here) < 0 || lstat(here, &st) < 0)
			return -errno;
		if (st.st_size != field_int(image, "size"))
			return -EBADMSG;
	}
	return 0;
}

/* Links a data directory's scan state (data_rounds.c) or the block checksums of its large files. */
static int link_scan_state(const char *before, const char *dir, const char *what, int i)
{
	char there[KEPT_PATH + 32], here[KEPT_PATH + 32];

	snprintf(there, sizeof(there), "%s/.%s-%d", before, what, i);
	snprintf(here, sizeof(here), "%s/.%s-%d", dir, what, i);
	return link(there, here) < 0 ? -errno : 0;
}

static int link_all_scan_state(const char *before, const char *dir)
{
	int err = 0;

	for (int i = 0; !err; i++) {
		err = link_scan_state(before, dir, "sums", i);
		if (!err || err == -ENOENT)
			err = link_scan_state(before, dir, "data", i);
	}
	return err == -ENOENT ? 0 : err;
}

static int link_rounds(const char *before, const char *dir, json_t *rounds)
{
	char from[KEPT_PATH + 16], to[KEPT_PATH + 16];
	unsigned int n = (unsigned int)json_array_size(rounds);
	int err = link_all_scan_state(before, dir);

	for (unsigned int k = 1; k <= n && !err; k++) {
		precopy_round_build_dir_path(from, sizeof(from), before, k < n ? k : 0);
		precopy_round_build_dir_path(to, sizeof(to), dir, k);
		err = link_images(from, to, json_object_get(json_array_get(rounds, k - 1), "images"));
		if (!err && precopy_round_has_memory_images(dir, k - 1))
			err = precopy_round_create_parent_symlink(dir, k, k - 1);
	}
	return err;
}

static int share(const char *before, int number, const char *dir, json_t *manifest, uint32_t crc)
{
	char path[KEPT_PATH + 32];
	json_t *rounds = rounds_after(manifest, number), *shared;
	int n = (int)json_array_size(rounds),
	    err = needs_full_checkpoint(rounds) ? -E2BIG : link_rounds(before, dir, rounds);

	shared = json_pack("{so s{si sI}}", "rounds", rounds, "since", "version", number, "crc",
			   (json_int_t)crc);
	snprintf(path, sizeof(path), "%s/" KEPT_SHARED, dir);
	if (!err && json_dump_file(shared, path, JSON_COMPACT) < 0)
		err = -EIO;
	json_decref(shared);
	return err ?: n;
}

int ckpt_share(const char *before, uint32_t crc, const char *dir)
{
	json_t *manifest = kept_manifest(before, crc);
	int n = json_array_size(json_object_get(manifest, "rounds"))
			? share(before, atoi(strrchr(before, '/') + 1), dir, manifest, crc)
			: 0;

	json_decref(manifest);
	return n < 0 ? ckpt_image_dir_create(dir) : n;
}

bool ckpt_links(const char *dir)
{
	char soft[KEPT_PATH + 32], hard[KEPT_PATH + 32];
	bool can;

	snprintf(soft, sizeof(soft), "%s/.symlink", dir);
	snprintf(hard, sizeof(hard), "%s/.link", dir);
	can = symlink("1", soft) == 0 && link(soft, hard) == 0;
	unlink(hard);
	unlink(soft);
	return can;
}
