// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/running_fds.h"

#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"

int (*fds_lister)(pid_t pid, open_sockets_fn *fn, void *arg);

static void add(struct running_fd *f, int fd)
{
	f->all = grow(f->all, &f->size, f->n * sizeof(fd), sizeof(fd));
	f->all[f->n++] = fd;
}

static void add_unless_plain(void *f, const struct open_socket *s)
{
	if (!open_socket_is_plain(s))
		add(f, s->fd);
}

struct running_fd running_fds_begin(pid_t pid)
{
	struct running_fd f = {.pid = pid};

	if (fds_lister && fds_lister(pid, add_unless_plain, &f) == 0)
		return f;
	f.n = 0;
	proc_each_fd(e, pid)
		add(&f, e.number);
	return f;
}

bool running_fds_next(struct running_fd *f)
{
	if (f->next == f->n)
		return false;
	f->number = f->all[f->next++];
	snprintf(f->path, sizeof(f->path), "/proc/%d/fd/%d", f->pid, f->number);
	return true;
}

void running_fds_end(struct running_fd *f)
{
	free(f->all);
}
