// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/image/layers.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/remove_tree.h"

#define OWNER	    "owner"
#define GARBAGE	    "old-"
#define CLAIM_TRIES 500 /* the previous supervisor may be about to exit */
#define CLAIM_US    10000

static const struct flock whole_file = {.l_type = F_WRLCK};

static void random_path(char *out, size_t size, const char *prefix)
{
	uint64_t id = 0;

	getrandom(&id, sizeof(id), 0);
	snprintf(out, size, IMAGE_LAYERS "/%s%016llx", prefix, (unsigned long long)id);
}

void image_scratch_name(struct image_scratch *s)
{
	random_path(s->dir, sizeof(s->dir), "");
}

/* Returns the locked fd, or -errno. -EAGAIN and -ENOENT mean that another process was faster. */
static int lock_owner(const char *dir, int command)
{
	char path[PATH_MAX];
	struct stat locked, named;
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "%s/" OWNER, dir);
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 || fcntl(fd, command, &whole_file) < 0 || fstat(fd, &locked) < 0 || stat(path, &named) < 0)
		return -errno;
	return locked.st_ino == named.st_ino ? take_fd(fd) : -EAGAIN;
}

static void make_parents(void)
{
	char above[] = IMAGE_LAYERS;

	*strrchr(above, '/') = '\0';
	mkdir(above, 0700);
	mkdir(IMAGE_LAYERS, 0700);
}

int image_scratch_claim(struct image_scratch *s, const char *note)
{
	int fd = -EAGAIN, err;

	make_parents();
	for (int i = 0; i < CLAIM_TRIES && (fd == -EAGAIN || fd == -ENOENT); i++) {
		if (i)
			usleep(CLAIM_US);
		if (mkdir(s->dir, 0700) < 0 && errno != EEXIST)
			return -errno;
		fd = lock_owner(s->dir, F_SETLK);
	}
	if (fd < 0)
		return fd;
	s->lock = fd;
	if (write(fd, note, strlen(note) + 1) >= 0)
		return 0;
	err = -errno;
	image_scratch_release(s);
	return err;
}

void image_scratch_release(struct image_scratch *s)
{
	char garbage[sizeof(s->dir)];

	if (s->lock < 0)
		return;
	random_path(garbage, sizeof(garbage), GARBAGE);
	rename(s->dir, garbage);
	close(take_fd(s->lock));
}

static void each_directory(void (*fn)(char *dir, void *arg), void *arg)
{
	char dir[sizeof(IMAGE_LAYERS) + NAME_MAX + 1];

	dir_each(e, opendir(IMAGE_LAYERS)) {
		snprintf(dir, sizeof(dir), IMAGE_LAYERS "/%s", e.name);
		if (*e.name != '.' && strcmp(e.name, "lost+found") != 0)
			fn(dir, arg);
	}
}

static void sweep_one(char *dir, void *arg)
{
	char garbage[PATH_MAX];
	int lock;

	if (strstr(dir, "/" GARBAGE)) {
		remove_tree(dir);
		return;
	}
	lock = lock_owner(dir, F_OFD_SETLK);
	if (lock < 0) {
		rmdir(dir); /* the disk may have been too full for the lock file */
		return;
	}
	random_path(garbage, sizeof(garbage), GARBAGE);
	remove_tree(rename(dir, garbage) == 0 ? garbage : dir);
	close(lock);
}

void image_scratch_sweep(void)
{
	each_directory(sweep_one, nullptr);
}

struct reader {
	void (*fn)(void *arg, const char *note);
	void *arg;
};

static void read_note(char *dir, void *arg)
{
	const struct reader *r = arg;
	struct flock held = whole_file;
	char path[PATH_MAX], note[2 * PATH_MAX] = "";
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "%s/" OWNER, dir);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	/* Only a claim has a PID; the lock of a sweep has none. */
	if (fd >= 0 && fcntl(fd, F_GETLK, &held) == 0 && held.l_type != F_UNLCK && held.l_pid >= 0 &&
	    read(fd, note, sizeof(note) - 1) > 0)
		r->fn(r->arg, note);
}

void image_scratch_each(void (*fn)(void *arg, const char *note), void *arg)
{
	each_directory(read_note, &(struct reader){fn, arg});
}
