// SPDX-License-Identifier: GPL-2.0
/* Watches the supervisors of frozen applications through pidfds. */
#include "userland/lib/util/cleanup.h"
#include "userland/streams/supervisor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <unistd.h>

static struct supervisor *supervisors;

bool supervisor_is_known(const char *app)
{
	const struct supervisor *s = supervisors;

	while (s && strcmp(s->app, app))
		s = s->next;
	return s;
}

bool supervisors_any(void)
{
	return supervisors;
}

void supervisor_note(const char *app, int sock, void (*ended)(void *supervisor, uint32_t events))
{
	struct ucred peer = {0};
	socklen_t len = sizeof(peer);
	struct supervisor *s;
	int fd = getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0 ? -1 : pidfd_open(peer.pid, 0);

	supervisor_forget(app);
	if (fd < 0)
		return;
	s = must(calloc(1, sizeof(*s)));
	snprintf(s->app, sizeof(s->app), "%s", app);
	s->watch = (struct watch){.fd = fd, .ready = ended, .of = s};
	s->next = supervisors;
	supervisors = s;
	loop_watch(&s->watch, EPOLLIN);
}

void supervisor_forget(const char *app)
{
	struct supervisor **p = &supervisors, *s;

	while (*p && strcmp((*p)->app, app))
		p = &(*p)->next;
	s = *p;
	if (!s)
		return;
	*p = s->next;
	loop_unwatch(&s->watch);
	close(s->watch.fd);
	free(s);
}
