/* SPDX-License-Identifier: GPL-2.0 */
/*
 * During a migration, a connection has a socket on both nodes. The fence drops the packets of the socket that must
 * not speak for the connection, above all the FIN or RST that it sends if its process is killed.
 *
 * The programs are attached to the application's cgroup without a BPF link. The kernel keeps them until the last socket
 * of the cgroup is freed, even after all processes have died and the cgroup was removed. They run for every interface,
 * so the fence depends neither on netd nor on the data path. A process has one fence at a time.
 */
#ifndef SSI_SOCKET_FENCE_H
#define SSI_SOCKET_FENCE_H

enum socket_fence_kind {
	SOCKET_FENCE_ADDED,  /* the sockets of socket_fence_add() neither send nor receive */
	SOCKET_FENCE_CLOSED, /* TCP sockets send nothing once they are closed */
};

/* Prepares a fence for `cgroup`, a path relative to `mount`. The functions return 0 or -errno. */
int socket_fence_load(const char *mount, const char *cgroup);
int socket_fence_attach(enum socket_fence_kind kind);
/* Returns a borrowed fd with which any process can call socket_fence_add(). */
int socket_fence_fd(void);
int socket_fence_add(int fence, int socket);
/* Lets all packets pass again. */
int socket_fence_detach(void);
/* Frees the resources of this process. Sockets that are fenced at this time stay so for ever. */
void socket_fence_close(void);

#endif
