/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_REMOVE_TREE_H
#define SSI_REMOVE_TREE_H

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

/* rm copes with any depth, and never follows a symlink. It stays silent, because two removals may overlap. */
static inline void remove_tree(const char *dir)
{
	char *const argv[] = {"rm", "-rf", "--one-file-system", "--", (char *)dir, NULL};
	posix_spawn_file_actions_t quiet;
	pid_t pid;

	posix_spawn_file_actions_init(&quiet);
	posix_spawn_file_actions_addopen(&quiet, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
	if (posix_spawnp(&pid, *argv, &quiet, NULL, argv, environ) == 0)
		while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
			;
	posix_spawn_file_actions_destroy(&quiet);
}

#endif
