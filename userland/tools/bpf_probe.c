// SPDX-License-Identifier: GPL-2.0
/*
 * ssi-bpf-probe loads every BPF object for `netctl check`, in the same way as the program that uses it. It neither
 * attaches nor pins anything. For each object, it prints "NAME ok" or "NAME warn|fail CONSEQUENCE", and the reason
 * goes to stderr. It is a separate program, so that netctl starts without libbpf.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include <ssi/dip.h>

#include "bpf/ports/listen_list.h"
#include "userland/lib/kernel/lsm.h"
#include "userland/lib/kernel/soft_dirty.h"
#include "userland/lib/bpf/bpf_log.h"
#include "userland/lib/bpf/light_skeleton.h"

#include "accept_queue.skel.h"
#include "bpf/loopback/loopback_channel.h"
#include "bpf/loopback/loopback_syn.h"
#include "aio_requests.lskel.h"
#include "choose_sock.skel.h"
#include "claim_hooks.skel.h"
#include "deadlines.lskel.h"
#include "dip.skel.h"
#include "empty_messages.skel.h"
#include "exited.lskel.h"
#include "file_writes.lskel.h"
#include "handshakes.skel.h"
#include "listen_filter.skel.h"
#include "lo_block.skel.h"
#include "socket_fence.skel.h"
#include "loopback.skel.h"
#include "loopback_bind.skel.h"
#include "loopback_pending.skel.h"
#include "listener_users.lskel.h"
#include "names.lskel.h"
#include "open_sockets.lskel.h"
#include "passing.lskel.h"
#include "remapped.lskel.h"
#include "shared_files.lskel.h"
#include "task_state.lskel.h"
#include "tcp_connections.lskel.h"
#include "tcp_ecn.skel.h"
#include "unix_access.skel.h"
#include "unix_aliases.lskel.h"
#include "unix_events.lskel.h"
#include "worker_state.lskel.h"

static int load(const char *name, const void *(*elf_bytes)(size_t *size))
{
	LIBBPF_OPTS(bpf_object_open_opts, opts, .object_name = name);
	size_t size;
	const void *elf = elf_bytes(&size);
	struct bpf_object *object = bpf_object__open_mem(elf, size, &opts);
	struct bpf_map *map = nullptr;
	int err;

	if (!object)
		return -errno;
	while ((map = bpf_object__next_map(object, map)))
		bpf_map__set_pin_path(map, nullptr);
	err = bpf_object__load(object);
	bpf_object__close(object);
	return err;
}

static void report(const char *name, int err, const char *severity, const char *consequence)
{
	if (err) {
		fprintf(stderr, "%s%s: %s\n", bpf_log_get()->text, name, strerror(-err));
		printf("%s %s %s\n", name, severity, consequence);
	} else {
		printf("%s ok\n", name);
	}
	bpf_log_begin();
}

static char light_log[16 << 20];

static void request_log(struct bpf_loader_ctx *loader)
{
	*light_log = '\0';
	loader->log_level = 1;
	loader->log_size = sizeof(light_log);
	loader->log_buf = (uintptr_t)light_log;
}

#define PROBE(name, ...) report(#name, load(#name, name##__elf_bytes), __VA_ARGS__)

/* A light skeleton has no log unless it is loaded a second time. */
#define PROBE_LIGHT(name, ...)                                       \
	do {                                                         \
		const void *loaded = light_skeleton_load(name);      \
		int err = loaded ? 0 : -(errno ?: EINVAL);           \
		struct name *again = err ? name##__open() : nullptr; \
		if (again) {                                         \
			request_log(&again->ctx);                    \
			name##__load(again);                         \
			bpf_log_add(light_log);                      \
		}                                                    \
		report(#name, err, __VA_ARGS__);                     \
	} while (0)

/* Without the BPF security module, `netctl check` reports the same loss with a better remedy. */
static void probe_unix_access(void)
{
	const int err = load("unix_access", unix_access__elf_bytes);

	if (!err || lsm_runs_bpf())
		report("unix_access", err, "warn",
		       "only file permissions separate the UNIX sockets of different home nodes");
}

int main(void)
{
	bpf_log_begin();
	PROBE(dip, "fail", "this node cannot serve a VIP");
	PROBE(choose_sock, "warn", "UDP clients may reach another SO_REUSEPORT socket after a migration");
	if (access("/sys/kernel/btf/ssi_core", R_OK) == 0) /* these programs call the module */
		PROBE(claim_hooks, "warn", "bind() does not wait for the cluster");

	PROBE_LIGHT(task_state, "fail", "applications cannot be migrated or checkpointed");
	PROBE_LIGHT(aio_requests, "fail", "applications cannot be migrated or checkpointed");
	PROBE_LIGHT(shared_files, "fail", "migrations and checkpoints need --accept shared-outside");
	PROBE_LIGHT(tcp_connections, "warn", "migrations with many connections are slow");
	PROBE_LIGHT(open_sockets, "warn", "the freeze of an application with many sockets is longer");
	PROBE_LIGHT(worker_state, "warn", "the freeze of an application with many processes is longer");
	PROBE_LIGHT(deadlines, "warn", "timed waits start again after a migration");
	PROBE_LIGHT(file_writes, "warn",
		    "changed files of a data directory are read completely during the freeze");
	PROBE(handshakes, "warn", "TCP handshakes that are in progress are not migrated");
	PROBE(tcp_ecn, "warn", "TCP connections that migrate to this node lose ECN without ssi_core");
	PROBE(accept_queue, "warn", "UNIX connections that wait for accept() block a migration");
	PROBE(empty_messages, "warn", "UNIX datagram connections to other programs cannot be migrated");
	PROBE_LIGHT(exited, "warn", "temporary files that an application has closed are not migrated");
	PROBE_LIGHT(names, "warn",
		    "deletions, renames, links and attributes do not count as undeclared files");
	PROBE_LIGHT(passing, "warn", "a migration may separate programs that pass descriptors");
	PROBE(listen_filter, "warn", "applications with --listen cannot run");
	PROBE(lo_block, "fail", "applications cannot be migrated or checkpointed");
	PROBE(socket_fence, "warn", "TCP connections are not pre-copied");
	if (soft_dirty_works())
		PROBE_LIGHT(remapped, "warn", "checkpoints and CRIU's pre-copy save all memory each time");

	PROBE(loopback, "warn", "localhost connections cannot span nodes");
	PROBE(loopback_bind, "warn", "bind() succeeds for a localhost port that is in use on another node");
	PROBE_LIGHT(listener_users, "warn",
		    "clients on other nodes take a socket file's owner for its server");
	PROBE(loopback_pending, "warn", "TCP connections that wait for accept() can block a migration");
	probe_unix_access();
	PROBE_LIGHT(
		unix_aliases, "warn",
		"abstract UNIX sockets and those in data directories may be unreachable from other nodes");
	PROBE_LIGHT(unix_events, "warn", "other nodes notice new and closed UNIX sockets later");
	return 0;
}
