// SPDX-License-Identifier: GPL-2.0
/*
 * SO_REUSEPORT socket selection; see reuseport.h. A socket's map slot is derived from its cookie, so slot
 * assignments need not be stored.
 */
#include "reuseport.h"

#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

#include "choose_sock.skel.h"

#define PROBES 64 /* maximum number of slots probed per socket */

#ifndef SO_ATTACH_REUSEPORT_EBPF
#define SO_ATTACH_REUSEPORT_EBPF 52
#endif

struct reuseport {
	struct choose_sock *skel;
	int udp, tcp; /* BPF iterator links */
};

static int iterator(const struct bpf_program *prog)
{
	LIBBPF_OPTS(bpf_link_create_opts, opts);

	return bpf_link_create(bpf_program__fd(prog), 0, BPF_TRACE_ITER, &opts);
}

static int load(struct reuseport *r, const char *dir)
{
	LIBBPF_OPTS(bpf_object_open_opts, opts, .pin_root_path = dir);

	r->skel = choose_sock__open_opts(&opts);
	return r->skel ? choose_sock__load(r->skel) : -errno;
}

/* Unpins incompatible maps from another release. Groups that use them keep their references. */
static void unpin(const char *dir)
{
	static const char *const names[] = {"dip_reuse_socks", "dip_reuse_ports", "dip_reuse_ids"};
	char path[PATH_MAX];

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		snprintf(path, sizeof(path), "%s/%s", dir, names[i]);
		unlink(path);
	}
}

int reuseport_open(struct reuseport **out, const char *dir)
{
	struct reuseport *r = calloc(1, sizeof(*r));
	int err;

	if (!r)
		return -ENOMEM;
	r->udp = r->tcp = -1;
	err = load(r, dir);
	if (err) {
		choose_sock__destroy(r->skel);
		unpin(dir);
		err = load(r, dir);
	}
	if (!err) {
		r->udp = iterator(r->skel->progs.reuseport_udp);
		r->tcp = iterator(r->skel->progs.reuseport_tcp);
		err = r->udp < 0 ? r->udp : r->tcp < 0 ? r->tcp : 0;
	}
	if (err) {
		reuseport_close(r);
		return err;
	}
	*out = r;
	return 0;
}

void reuseport_close(struct reuseport *r)
{
	if (!r)
		return;
	if (r->udp >= 0)
		close(r->udp);
	if (r->tcp >= 0)
		close(r->tcp);
	choose_sock__destroy(r->skel);
	free(r);
}

int reuseport_each(const struct reuseport *r, int proto, reuseport_fn *fn, void *arg)
{
	_close_ int fd = bpf_iter_create(proto == IPPROTO_UDP ? r->udp : r->tcp);
	struct reuseport_sock s;
	ssize_t n;

	if (fd < 0)
		return fd;
	while ((n = read(fd, &s, sizeof(s))) == sizeof(s))
		fn(arg, &s);
	return n < 0 ? -errno : 0;
}

/* ---- Sockets ---- */

static int socks_of(const struct reuseport *r)
{
	return bpf_map__fd(r->skel->maps.dip_reuse_socks);
}

static uint32_t slot_at(uint64_t cookie, unsigned int probe)
{
	return (uint32_t)((cookie + probe) % REUSEPORT_SOCKS);
}

static bool is_at(const struct reuseport *r, uint32_t slot, uint64_t cookie)
{
	uint64_t there;

	return !bpf_map_lookup_elem(socks_of(r), &slot, &there) && there == cookie;
}

bool reuseport_is(const struct reuseport *r, const struct reuseport_member *m, const struct reuseport_sock *s)
{
	return m->sock == s->sock && is_at(r, m->slot, s->cookie);
}

static int map_ids(void)
{
	return bpf_obj_get(DIP_PIN_DIR "/dip_reuse_ids");
}

uint64_t reuseport_id(int fd)
{
	_close_ int map = map_ids();
	uint64_t id;

	return map >= 0 && !bpf_map_lookup_elem(map, &fd, &id) ? id : 0;
}

void reuseport_id_set(int fd, uint64_t id)
{
	_close_ int map = map_ids();

	if (map >= 0)
		bpf_map_update_elem(map, &fd, &id, BPF_ANY);
}

int reuseport_join(const struct reuseport *r, int fd, const struct reuseport_sock *s,
		   struct reuseport_member *m)
{
	int ids = bpf_map__fd(r->skel->maps.dip_reuse_ids), err = -EEXIST;
	uint64_t value = (uint64_t)fd;

	*m = (struct reuseport_member){.sock = s->sock};
	if (bpf_map_lookup_elem(ids, &fd, &m->id) || !m->id) {
		if (getrandom(&m->id, sizeof(m->id), 0) != sizeof(m->id))
			return -EIO;
		err = bpf_map_update_elem(ids, &fd, &m->id, BPF_ANY);
		if (err)
			return err;
		err = -EEXIST;
	}
	for (unsigned int i = 0; i < PROBES && (err == -EEXIST || err == -EBUSY); i++) {
		m->slot = slot_at(s->cookie, i);
		if (is_at(r, m->slot, s->cookie))
			err = 0;
		else if (err ==
			 -EEXIST) /* after -EBUSY, only search: the socket is already in a later slot */
			err = bpf_map_update_elem(socks_of(r), &m->slot, &value, BPF_NOEXIST);
	}
	return err;
}

int reuseport_attach(const struct reuseport *r, int fd)
{
	int prog = bpf_program__fd(r->skel->progs.dip_choose);

	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_REUSEPORT_EBPF, &prog, sizeof(prog)) ? -errno : 0;
}

/* ---- Groups ---- */

static int groups_of(const struct reuseport *r)
{
	return bpf_map__fd(r->skel->maps.dip_reuse_ports);
}

int reuseport_get(const struct reuseport *r, const struct reuseport_key *k, struct reuseport_group *g)
{
	return bpf_map_lookup_elem(groups_of(r), k, g);
}

int reuseport_set(const struct reuseport *r, const struct reuseport_key *k, const struct reuseport_group *g)
{
	return bpf_map_update_elem(groups_of(r), k, g, BPF_ANY);
}

void reuseport_prune(const struct reuseport *r, reuseport_keep_fn *keep, void *arg)
{
	struct reuseport_key at, next;
	int err = bpf_map_get_next_key(groups_of(r), nullptr, &next);

	while (!err) {
		at = next;
		err = bpf_map_get_next_key(groups_of(r), &at, &next);
		if (!keep(arg, &at))
			bpf_map_delete_elem(groups_of(r), &at);
	}
}
