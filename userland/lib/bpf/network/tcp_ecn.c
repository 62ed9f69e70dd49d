// SPDX-License-Identifier: GPL-2.0
#include "tcp_ecn.h"

#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "tcp_ecn.skel.h"
#include "userland/lib/util/cleanup.h"

struct tcp_ecn_programs {
	struct tcp_ecn *skel;
};

/* The names of algorithms are global, and each network namespace can have a netd. */
static void name_algorithm(struct tcp_ecn *skel)
{
	size_t size;
	char *ops = bpf_map__initial_value(skel->maps.ecn_algorithm, &size);

	snprintf(skel->bss->algorithm, TCP_ECN_NAME_MAX, "ssi_ecn%08x", arc4random());
	memcpy(ops + size - TCP_ECN_NAME_MAX, skel->bss->algorithm, TCP_ECN_NAME_MAX);
}

static struct tcp_ecn *load(bool restores)
{
	struct tcp_ecn *skel = tcp_ecn__open();
	struct bpf_program *prog;

	if (!skel)
		return nullptr;
	name_algorithm(skel);
	bpf_map__set_autocreate(skel->maps.ecn_algorithm, restores);
	bpf_object__for_each_program(prog, skel->obj)
	{
		bpf_program__set_autoload(prog, restores || prog == skel->progs.ecn_list);
	}
	if (!tcp_ecn__load(skel))
		skel->links.ecn_list = bpf_program__attach_iter(skel->progs.ecn_list, nullptr);
	if (skel->links.ecn_list && restores)
		skel->links.ecn_restore = bpf_program__attach_iter(skel->progs.ecn_restore, nullptr);
	if (skel->links.ecn_list)
		return skel;
	tcp_ecn__destroy(skel);
	return nullptr;
}

struct tcp_ecn_programs *tcp_ecn_load(void)
{
	struct tcp_ecn_programs *p = calloc(1, sizeof(*p));

	if (p)
		p->skel = load(true) ?: load(false);
	malloc_trim(0); /* libbpf has freed the kernel's BTF */
	if (p && p->skel)
		return p;
	free(p);
	return nullptr;
}

void tcp_ecn_close(struct tcp_ecn_programs *p)
{
	if (p)
		tcp_ecn__destroy(p->skel);
	free(p);
}

/* A read fails with EAGAIN after a million sockets without output. */
static ssize_t read_iterator(int fd, void *buf, size_t size)
{
	ssize_t len;

	while ((len = read(fd, buf, size)) < 0 && errno == EAGAIN)
		;
	return len < 0 ? -errno : len;
}

int tcp_ecn_each(struct tcp_ecn_programs *p, void (*fn)(void *arg, const struct tcp_ecn_socket *s), void *arg)
{
	_close_ int fd = p ? bpf_iter_create(bpf_link__fd(p->skel->links.ecn_list)) : -EOPNOTSUPP;
	struct tcp_ecn_socket sockets[256];
	ssize_t len;

	if (fd < 0)
		return fd;
	while ((len = read_iterator(fd, sockets, sizeof(sockets))) > 0)
		for (size_t i = 0; i < (size_t)len / sizeof(*sockets); i++)
			fn(arg, &sockets[i]);
	return (int)len;
}

/* Returns the number of connections that remain without ECN. */
static size_t enable_some(struct tcp_ecn *skel, const struct dip_pending_key *keys, __u32 n)
{
	const int map = bpf_map__fd(skel->maps.ecn_wanted);
	_close_ int fd = bpf_iter_create(bpf_link__fd(skel->links.ecn_restore));
	_free_ char *bytes = calloc(n, 1);
	size_t failures = 0;
	ssize_t len = -1;
	__u32 added = 0;

	if (fd >= 0 && bytes) {
		added = n;
		if (!bpf_map_update_batch(map, keys, bytes, &added, nullptr))
			while ((len = read_iterator(fd, bytes, n)) > 0)
				failures += (size_t)len;
	}
	bpf_map_delete_batch(map, keys, &added, nullptr);
	return len < 0 ? n : failures;
}

size_t tcp_ecn_enable(struct tcp_ecn_programs *p, const struct dip_pending_key *keys, size_t n)
{
	struct tcp_ecn *skel = p ? p->skel : nullptr;
	size_t failures = 0, most;

	if (!n || !skel || !skel->links.ecn_restore)
		return n;
	/* The algorithm stays registered, because removing it waits for an RCU grace period. */
	if (!skel->links.ecn_algorithm)
		skel->links.ecn_algorithm = bpf_map__attach_struct_ops(skel->maps.ecn_algorithm);
	most = bpf_map__max_entries(skel->maps.ecn_wanted);
	for (size_t at = 0; at < n; at += most)
		failures += enable_some(skel, keys + at, (__u32)(n - at < most ? n - at : most));
	return failures;
}
