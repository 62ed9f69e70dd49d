// SPDX-License-Identifier: GPL-2.0
/* Sets up the TAP device and BPF programs for loopback connections split across nodes; see loopback.h. */
#include "loopback.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <malloc.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "loopback.skel.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/net/lo_settings.h"
#include "userland/lib/util/log.h"
#include "userland/lib/bpf/network/bind_guard.h"
#include "userland/lib/bpf/network/loopback_accept.h"
#include "userland/lib/bpf/network/unix_access.h"
#include "userland/lib/bpf/bpf_log.h"
#include "userland/lib/bpf/network/clsact.h"

#define DEVICE	 "ssi-lo%d" /* numbered: a previous process's device may still exist */
#define MTU	 65521	    /* maximum MTU of a TAP device */
#define LOOPBACK 1	    /* ifindex of lo in every network namespace */
#define PIN	 "/sys/fs/bpf/netssi-loopback"

static struct loopback *loaded;
static struct ring_buffer *copies, *calls;
static int device = -1;
static int more = -1; /* fd of the overflow map; see loopback.bpf.c */

/* ---- TAP device ---- */

static int bring_up(struct ifreq *ifr)
{
	_close_ int s = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	ifr->ifr_mtu = MTU;
	if (s < 0 || ioctl(s, SIOCSIFMTU, ifr) < 0)
		return -errno;
	ifr->ifr_flags = IFF_UP | IFF_NOARP;
	return ioctl(s, SIOCSIFFLAGS, ifr) < 0 ? -errno : 0;
}

/* Returns the device's fd or -errno. */
static int make_device(char name[IF_NAMESIZE])
{
	_close_ int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
	struct ifreq ifr = {.ifr_name = DEVICE, .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR};
	int err;

	if (fd < 0 || ioctl(fd, TUNSETIFF, &ifr) < 0 ||
	    ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6 | TUN_F_TSO_ECN) < 0)
		return -errno;
	memcpy(name, ifr.ifr_name, IF_NAMESIZE);
	/*
	 * Keep the device from sending IPv6 autoconfiguration packets. The sysctl is absent on kernels
	 * without IPv6.
	 */
	lo_settings_set("ipv6", name, "disable_ipv6", '1');
	err = bring_up(&ifr);
	return err < 0 ? err : take_fd(fd);
}

/* ---- BPF programs ---- */

static int attach_filter(unsigned int index, enum clsact_filter filter, const struct bpf_program *program)
{
	return clsact_attach((int)index, index == LOOPBACK, filter, bpf_program__fd(program));
}

static bool uses_filters(void)
{
	return !loaded->links.loopback_in;
}

/*
 * Attaches ahead of other tcx programs, which should not see redirected packets. The links last until this
 * process exits.
 */
static int attach(unsigned int index)
{
	LIBBPF_OPTS(bpf_tcx_opts, first, .flags = BPF_F_BEFORE);

	loaded->links.loopback_in = bpf_program__attach_tcx(loaded->progs.loopback_in, (int)index, &first);
	if (!loaded->links.loopback_in && errno == EINVAL) /* the kernel has no tcx */
		return attach_filter(index, CLSACT_LOOPBACK, loaded->progs.loopback_in)
			       ?: attach_filter(LOOPBACK, CLSACT_LOOPBACK, loaded->progs.loopback_out);
	if (!loaded->links.loopback_in)
		return -errno;
	loaded->links.loopback_out = bpf_program__attach_tcx(loaded->progs.loopback_out, LOOPBACK, &first);
	return loaded->links.loopback_out ? 0 : -errno;
}

static int load(unsigned int index)
{
	static int reported;
	int err;

	bpf_log_begin();
	loaded = loopback__open();
	if (!loaded)
		return -errno;
	loaded->rodata->device = index;
	err = loopback__load(loaded) ?: attach(index);
	if (err && err != reported)
		bpf_log_report(bpf_log_get());
	reported = err;
	if (!err && unix_access_guard(bpf_map__fd(loaded->maps.guests)) < 0)
		log_info("cannot use the BPF LSM: only file ownership and mode protect the UNIX sockets "
			 "of applications from other home nodes");
	if (!err &&
	    bind_guard_load(bpf_map__fd(loaded->maps.guests), bpf_map__fd(loaded->maps.declared_ports)) < 0)
		bpf_log_report(bpf_log_get());
	if (!err)
		loopback_accept_load();
	malloc_trim(0); /* libbpf has freed several copies of the kernel's BTF, of 5 MB each */
	return err;
}

static void release_all(void)
{
	unix_access_end();
	bind_guard_end();
	ring_buffer__free(copies);
	ring_buffer__free(calls);
	copies = calls = nullptr;
	loopback__destroy(loaded);
	loaded = nullptr;
	close_fd(&device);
	close_fd(&more);
	device = more = -1;
	lo_settings_restore();
}

int loopback_device(void)
{
	char name[IF_NAMESIZE];
	int err;

	if (device >= 0)
		return device;
	device = make_device(name);
	if (device < 0)
		return device;
	err = lo_settings_open() ?: load(if_nametoindex(name));
	if (!err)
		return device;
	release_all();
	return err;
}

void loopback_rest(bool on)
{
	if (loaded)
		loaded->bss->rests = on;
}

void loopback_close(void)
{
	clsact_detach(LOOPBACK, true, CLSACT_LOOPBACK);
	clsact_detach(LOOPBACK, true, CLSACT_LOOPBACK_KEPT);
	unlink(PIN);
	release_all();
}

/* ---- State that survives when this process is killed ---- */

/*
 * The pinned program on lo keeps redirecting connections for other nodes to the removed device, so they
 * stall instead of reaching a local service. The next process attaches its own program ahead of it.
 */
bool loopback_has_ended(void)
{
	return access(PIN, F_OK) == 0 || lo_settings_changed();
}

/* A filter stays anyway, but it must free its place for the next process. The pin records that it exists. */
static int keep_filter(void)
{
	int err = attach_filter(LOOPBACK, CLSACT_LOOPBACK_KEPT, loaded->progs.loopback_out);

	if (err)
		return err;
	clsact_detach(LOOPBACK, true, CLSACT_LOOPBACK);
	return bpf_program__pin(loaded->progs.loopback_out, PIN);
}

void loopback_outlives(void)
{
	if (!loaded)
		return;
	unlink(PIN);
	if ((uses_filters() ? keep_filter() : bpf_link__pin(loaded->links.loopback_out, PIN)) < 0)
		log_warn("applications will reach this node's localhost instead of their home node's while "
			 "ssi-streams restarts: cannot pin " PIN ": %s",
			 strerror(errno));
}

/* ---- Redirection entries ---- */

int loopback_room(size_t pairs)
{
	LIBBPF_OPTS(bpf_map_create_opts, grows, .map_flags = BPF_F_NO_PREALLOC);
	const uint32_t first = 0;
	_close_ int fd = -1;

	if (!loaded || more >= 0 || pairs <= LOOPBACK_FEW / 2)
		return 0;
	fd = bpf_map_create(BPF_MAP_TYPE_HASH, "more", sizeof(struct loopback_pair),
			    sizeof(struct loopback_way), 2 * LOOPBACK_PAIRS + LOOPBACK_PLACES, &grows);
	if (fd < 0 || bpf_map_update_elem(bpf_map__fd(loaded->maps.more), &first, &fd, BPF_ANY) < 0)
		return -errno;
	more = take_fd(fd);
	return 0;
}

static int primary_map_fd(void)
{
	return bpf_map__fd(loaded->maps.split_conns);
}

static int update_entry(const struct loopback_pair *p, const struct loopback_way *way, uint64_t flags)
{
	if (bpf_map_update_elem(primary_map_fd(), p, way, flags) == 0)
		return 0;
	return more >= 0 && bpf_map_update_elem(more, p, way, flags) == 0 ? 0 : -errno;
}

static void delete_entry(const struct loopback_pair *p)
{
	bpf_map_delete_elem(primary_map_fd(), p);
	if (more >= 0)
		bpf_map_delete_elem(more, p);
}

bool loopback_way(const struct loopback_pair *p, struct loopback_way *out)
{
	return loaded && (bpf_map_lookup_elem(primary_map_fd(), p, out) == 0 ||
			  (more >= 0 && bpf_map_lookup_elem(more, p, out) == 0));
}

int loopback_take(const struct loopback_pair *p, bool on)
{
	if (!loaded)
		return on ? -ENODEV : 0;
	if (on)
		return loopback_takes(p) ? 0 : update_entry(p, &(struct loopback_way){0}, BPF_NOEXIST);
	delete_entry(p);
	return 0;
}

bool loopback_takes(const struct loopback_pair *p)
{
	struct loopback_way way;

	return loopback_way(p, &way);
}

/* An entry in the first map hides an older one in the overflow map, until both are deleted. */
int loopback_renew(const struct loopback_pair *p, uint32_t interface, uint32_t room)
{
	const struct loopback_way way = {.interface = interface, .room = room};

	return loaded ? update_entry(p, &way, BPF_ANY) : -ENODEV;
}

void loopback_defer_port(uint16_t port, bool on)
{
	uint8_t *bits = loaded ? &loaded->bss->moving_ports[port / 8] : nullptr,
		bit = (uint8_t)(1 << port % 8);

	if (bits)
		*bits = on ? *bits | bit : *bits & (uint8_t)~bit;
}

/* ---- In-kernel forwarding ---- */

int loopback_hear(uint32_t interface)
{
	LIBBPF_OPTS(bpf_prog_attach_opts, first, .flags = BPF_F_BEFORE);

	if (!loaded)
		return -ENODEV;
	if (uses_filters())
		return attach_filter(interface, CLSACT_LOOPBACK, loaded->progs.loopback_node);
	return bpf_prog_attach_opts(bpf_program__fd(loaded->progs.loopback_node), (int)interface,
				    BPF_TCX_INGRESS, &first);
}

int loopback_carry(const struct loopback_pair *p, uint32_t interface, uint32_t room)
{
	struct loopback_way way;

	if (!loopback_way(p, &way))
		return interface ? -ENOENT : 0;
	if (way.interface == interface && way.room == room)
		return 0;
	way.interface = interface;
	way.room = room;
	return update_entry(p, &way, BPF_EXIST);
}

int loopback_guest(uint64_t cgroup, uint32_t home)
{
	int err;

	if (!loaded)
		return home ? -ENODEV : 0;
	err = home ? bpf_map__update_elem(loaded->maps.guests, &cgroup, sizeof(cgroup), &home, sizeof(home),
					  BPF_ANY)
		   : bpf_map__delete_elem(loaded->maps.guests, &cgroup, sizeof(cgroup), 0);
	return err == -ENOENT ? 0 : err;
}

int loopback_declare_port(uint32_t key, bool on)
{
	const uint8_t one = 1;
	const int map = loaded ? bpf_map__fd(loaded->maps.declared_ports) : -1;

	return on ? bpf_map_update_elem(map, &key, &one, BPF_ANY) : bpf_map_delete_elem(map, &key);
}

/* ---- Channels ---- */

static void (*keep_copy)(const struct loopback_copy *copy);

struct loopback_channels *loopback_channels(void)
{
	return &loaded->bss->channels;
}

int loopback_channel_add(const struct loopback_socket *to, uint32_t slot)
{
	return bpf_map_update_elem(bpf_map__fd(loaded->maps.channel_slots), to, &slot, BPF_NOEXIST);
}

void loopback_channel_remove(const struct loopback_socket *to)
{
	bpf_map_delete_elem(bpf_map__fd(loaded->maps.channel_slots), to);
}

int loopback_sender_expect(const struct loopback_socket *from, uint32_t interface)
{
	const int map = bpf_map__fd(loaded->maps.known_senders);

	return interface ? bpf_map_update_elem(map, from, &interface, BPF_ANY)
			 : bpf_map_delete_elem(map, from);
}

static int on_copy(void *arg, void *copy, size_t size)
{
	keep_copy(copy);
	return 0;
}

int loopback_copies_open(void (*keep)(const struct loopback_copy *copy))
{
	const int ring = bpf_map__fd(loaded->maps.copies);

	keep_copy = keep;
	copies = copies ?: ring_buffer__new(ring, on_copy, nullptr, nullptr);
	return copies ? ring : -errno;
}

void loopback_copies_read(void)
{
	ring_buffer__consume(copies);
}

/* ---- SYNs in the tunnel ---- */

static void (*add_call)(const struct loopback_new_call *call);

struct loopback_gate *loopback_gate(void)
{
	return &loaded->bss->gate;
}

/* If an entry cannot be added, ssi-streams gets the packets. */
static void set_or_delete(const struct bpf_map *map, const void *key, const void *value)
{
	if (!value || bpf_map_update_elem(bpf_map__fd(map), key, value, BPF_ANY) < 0)
		bpf_map_delete_elem(bpf_map__fd(map), key);
}

void loopback_syn_tunnel(uint32_t interface, uint32_t room)
{
	set_or_delete(loaded->maps.syn_tunnels, &interface, room ? &room : nullptr);
}

int loopback_generation_map(void)
{
	return bpf_map__fd(loaded->maps.generation);
}

uint64_t loopback_generation(void)
{
	uint64_t generation = 0;

	bpf_map_lookup_elem(loopback_generation_map(), &(uint32_t){0}, &generation);
	return generation;
}

void loopback_lease(const struct loopback_socket *server, const struct loopback_lease *lease)
{
	set_or_delete(loaded->maps.leases, server, lease);
}

static int on_call(void *arg, void *call, size_t size)
{
	add_call(call);
	return 0;
}

int loopback_calls_open(void (*add)(const struct loopback_new_call *call))
{
	const int ring = bpf_map__fd(loaded->maps.new_calls);

	add_call = add;
	calls = calls ?: ring_buffer__new(ring, on_call, nullptr, nullptr);
	return calls ? ring : -errno;
}

void loopback_calls_read(void)
{
	ring_buffer__consume(calls);
}
