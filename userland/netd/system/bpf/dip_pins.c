// SPDX-License-Identifier: GPL-2.0
/*
 * Pins the maps so that they outlive netd. dip_conf is pinned last. A pin directory without it is left over
 * from a crash and is recreated; one with it is reused, unless it is from a release with other maps.
 */
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dip_bpf_int.h"

int dip_bpf_build_pin_path(const struct dip_bpf *d, const char *name, char out[PATH_MAX])
{
	int n = snprintf(out, PATH_MAX, "%s/%s", d->dir, name);

	return n > 0 && n < PATH_MAX ? 0 : -ENAMETOOLONG;
}

/* The tables are global data of the programs: section .bss.NAME is pinned as dip_<NAME>. */
#define TABLE_SECTION ".bss."

static bool map_is_table(const struct bpf_map *map)
{
	return !strncmp(bpf_map__name(map), TABLE_SECTION, strlen(TABLE_SECTION));
}

/* All maps are pinned except the constants and those that hold only short-lived state. */
static bool map_is_pinned(const struct bpf_map *map)
{
	return (!bpf_map__is_internal(map) || map_is_table(map)) &&
	       strcmp(bpf_map__name(map), "dip_pending") != 0 &&
	       strcmp(bpf_map__name(map), "dip_asked") != 0 &&
	       strcmp(bpf_map__name(map), "dip_own_clients") != 0;
}

static int map_pin_path(const struct dip_bpf *d, const struct bpf_map *map, char out[PATH_MAX])
{
	const char *name = bpf_map__name(map);
	char table[64];

	if (!map_is_table(map))
		return dip_bpf_build_pin_path(d, name, out);
	snprintf(table, sizeof(table), "dip_%s", name + strlen(TABLE_SECTION));
	return dip_bpf_build_pin_path(d, table, out);
}

void dip_bpf_unpin_own_maps(struct dip_bpf *d)
{
	struct bpf_map *map;
	char path[PATH_MAX];

	bpf_object__for_each_map(map, d->skel->obj) if (map_is_pinned(map) && !map_pin_path(d, map, path))
		unlink(path);
}

/*
 * Returns true if a pinned map is compatible with the programs. The flow table may have any size, and extra
 * entries are harmless.
 */
static bool map_fits(const struct bpf_map *map, const struct bpf_map_info *info)
{
	__u32 size = bpf_map__value_size(map), flags = bpf_map__map_flags(map);

	if (info->type != bpf_map__type(map) || info->key_size != bpf_map__key_size(map) ||
	    (info->map_flags & flags) != flags)
		return false;
	if (!strcmp(bpf_map__name(map), TABLE_SECTION "flows"))
		return info->value_size && !(info->value_size % sizeof(struct dip_bucket));
	return info->value_size == size;
}

static int map_reuse(struct bpf_map *map, const char *path)
{
	int fd = bpf_obj_get(path), err;
	struct bpf_map_info info = {};
	__u32 len = sizeof(info);

	if (fd < 0)
		return dip_bpf_set_last_error(fd, path);
	err = bpf_map_get_info_by_fd(fd, &info, &len);
	if (!err && !map_fits(map, &info)) {
		close(fd);
		return dip_fail(-EPROTO,
				"%s is a map of another type or size; stop netd and remove its directory",
				path);
	}
	/* libbpf mmaps the table with the size that it knows, so update that first. */
	if (!err && map_is_table(map))
		err = bpf_map__set_value_size(map, info.value_size);
	if (!err)
		err = bpf_map__reuse_fd(map, fd);
	close(fd);
	return err ? dip_bpf_set_last_error(err, path) : 0;
}

/* Returns 1 if the pinned dip_conf has this version's ABI, 0 if not, or -errno. */
static int pins_fit(const char *conf)
{
	int fd = bpf_obj_get(conf), err;
	size_t size = 0;
	void *p;

	if (fd < 0)
		return dip_bpf_set_last_error(fd, conf);
	err = dip_bpf_get_map_value_size(fd, &size);
	if (!err && size == sizeof(struct dip_conf))
		err = dip_bpf_mmap_map_value(fd, size, true, &p);
	close(fd);
	if (err)
		return dip_bpf_set_last_error(err, conf);
	if (size != sizeof(struct dip_conf))
		return 0;
	err = ((struct dip_conf *)p)->abi == DIP_ABI;
	dip_bpf_munmap_map_value(p, size);
	return err;
}

/* A release may add a map without changing DIP_ABI. */
static bool all_maps_are_pinned(const struct dip_bpf *d)
{
	struct bpf_map *map;
	char path[PATH_MAX];

	bpf_object__for_each_map(map, d->skel->obj)
	{
		if (map_is_pinned(map) && !map_pin_path(d, map, path) && access(path, F_OK))
			return false;
	}
	return true;
}

int dip_bpf_reuse_pinned_maps(struct dip_bpf *d)
{
	struct bpf_map *map;
	char path[PATH_MAX];
	int fit;

	if (dip_bpf_build_pin_path(d, "dip_conf", path) || access(path, F_OK)) {
		dip_bpf_unpin_own_maps(d);
		return 0;
	}
	fit = all_maps_are_pinned(d) ? pins_fit(path) : 0;
	if (fit <= 0) {
		d->foreign = !fit;
		return fit;
	}
	bpf_object__for_each_map(map, d->skel->obj)
	{
		int err;

		if (!map_is_pinned(map))
			continue;
		err = map_pin_path(d, map, path) ?: map_reuse(map, path);
		if (err)
			return err;
	}
	return 1;
}

/* Unpins all maps and programs, starting with dip_conf, which marks the set as complete. */
int dip_bpf_unpin_maps_and_progs(const char *dir)
{
	char path[PATH_MAX];
	struct dirent *e;
	DIR *ls;

	snprintf(path, sizeof(path), "%s/dip_conf", dir);
	unlink(path);
	ls = opendir(dir);
	if (!ls)
		return -errno;
	while ((e = readdir(ls))) {
		if (strncmp(e->d_name, "dip_", 4))
			continue;
		snprintf(path, sizeof(path), "%s/%s", dir, e->d_name);
		unlink(path);
	}
	closedir(ls);
	return 0;
}

int dip_bpf_pin_new_maps(struct dip_bpf *d)
{
	struct bpf_map *map, *last = d->skel->maps.bss_conf;
	char path[PATH_MAX];
	int err;

	bpf_object__for_each_map(map, d->skel->obj)
	{
		if (!map_is_pinned(map) || map == last)
			continue;
		err = map_pin_path(d, map, path);
		err = err ? err : bpf_obj_pin(bpf_map__fd(map), path);
		if (err)
			return dip_fail(err,
					"cannot pin %s (%s); if %s is not on a BPF file system, run mount -t "
					"bpf bpf /sys/fs/bpf",
					path, strerror(-err), d->dir);
	}
	err = map_pin_path(d, last, path);
	return err ? err : bpf_obj_pin(bpf_map__fd(last), path);
}

int dip_bpf_detach_and_unpin_all(const char *pin_dir)
{
	const char *dir = pin_dir ? pin_dir : DIP_PIN_DIR;
	int n;

	n = dip_bpf_remove_pinned_links(dir, nullptr);
	if (n < 0)
		return dip_bpf_set_last_error(n, dir);
	n = dip_bpf_unpin_maps_and_progs(dir);
	if (n < 0)
		return n == -ENOENT ? 0 : n;
	return rmdir(dir) ? dip_bpf_set_last_error(-errno, dir) : 0;
}
