/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Scope-based resource management. A variable marked _cleanup_(f) is released by f when it goes out of
 * scope. take_ptr() and take_fd() transfer ownership out of the variable.
 */
#ifndef SSI_CLEANUP_H
#define SSI_CLEANUP_H

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define _cleanup_(f) __attribute__((cleanup(f)))

static inline void free_ptr(void *p)
{
	free(*(void **)p);
}

static inline void close_fd(int *fd)
{
	if (*fd >= 0)
		close(*fd);
}

static inline void close_file(FILE **file)
{
	if (*file)
		fclose(*file);
}

static inline void close_dir(DIR **dir)
{
	if (*dir)
		closedir(*dir);
}

#define _fclose_   _cleanup_(close_file)
#define _closedir_ _cleanup_(close_dir)
#define _free_	   _cleanup_(free_ptr)
#define _close_	   _cleanup_(close_fd)

#define take_ptr(p)                         \
	({                                  \
		__typeof__(p) _taken = (p); \
		(p) = nullptr;              \
		_taken;                     \
	})

static inline int take_fd_of(int *fd)
{
	int taken = *fd;

	*fd = -1;
	return taken;
}

#define take_fd(fd) take_fd_of(&(fd))

/* Aborts if an allocation has failed. For state that cannot be left half changed. */
static inline void *must(void *p)
{
	if (!p)
		abort();
	return p;
}

#endif
