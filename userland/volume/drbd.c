// SPDX-License-Identifier: GPL-2.0
/*
 * Sends DRBD 8.4's netlink requests. drbdsetup would show the shared secret in the process list, and would add four
 * execs to the freeze of a migration. The kernel does not export the numbers of this interface in a header.
 */
#include <linux/genetlink.h>
#include <sys/param.h>

#include "userland/lib/kernel/net/genl.h"
#include "volume.h"

enum command {
	NEW_MINOR = 5,
	NEW_RESOURCE = 7,
	CONNECT = 10,
	DISCONNECT,
	ATTACH,
	RESIZE,
	PRIMARY,
	SECONDARY,
	NEW_GENERATION,
	START_VERIFY,
	PAUSE_SYNC = 21,
	RESUME_SYNC,
	RESUME_IO = 24,
	DOWN = 27,
	DISK_OPTIONS
};
enum {
	NEST_CONTEXT = 2,
	NEST_DISK,
	NEST_NET = 5,
	NEST_ROLE,
	NEST_RESIZE,
	NEST_VERIFY = 9,
	NEST_GENERATION,
	NEST_DISCONNECT = 12
};
enum { CONTEXT_VOLUME = 1, CONTEXT_RESOURCE, CONTEXT_OWN, CONTEXT_OTHER };
enum {
	DISK_DATA = 1,
	DISK_META,
	DISK_META_INDEX,
	DISK_SIZE,
	DISK_ON_ERROR = 6,
	DISK_FENCING,
	DISK_SYNC_RATE,
	DISK_SYNC_WINDOW = 13,
	DISK_SYNC_MAX,
	DISK_SYNC_MIN
};
enum {
	NET_SECRET = 1,
	NET_HMAC,
	NET_VERIFY = 4,
	NET_CHECKSUMS,
	NET_PROTOCOL,
	NET_CONNECT_S,
	NET_TIMEOUT_DS,
	NET_PING_S,
	NET_PING_TIMEOUT_DS,
	NET_TIMEOUTS_MAX = 13,
	NET_BUFFERS,
	NET_DISCARD = 25,
	NET_SOCKET_CHECK_DS = 34
};
enum { RESIZE_SECTORS = 1, RESIZE_FORCE, RESIZE_NO_RESYNC };
enum { VERIFY_FIRST_SECTOR = 1, VERIFY_END_SECTOR };
enum { FORCE = 1 }; /* in NEST_ROLE and NEST_DISCONNECT; clears the bitmap in NEST_GENERATION */
enum {
	CODE_IN_USE = -12,
	CODE_FIRST_GOOD = 1,
	CODE_LAST_GOOD = 101,
	CODE_NO_PEER_YET = 153,
	CODE_NO_RESOURCE = 158
};

#define NO_MINOR	 UINT32_MAX
#define META_EXTERNAL	 ((uint32_t)-2)
#define ON_ERROR_DETACH	 2
#define FENCING_HOLDS_IO 2 /* resource-and-stonith */
#define PROTOCOL_C	 3
#define RATE_MAX_KIB	 (4 << 20) /* per second; the kernel's maximum */
#define BUFFERS_MAX	 131072	   /* pages; DRBD requests at most half of them in 100 ms */
#define UNMOUNT_TRIES	 500
#define UNMOUNT_STEP_US	 10000

struct drbd_header {
	uint32_t minor;
	int32_t code;
};

static struct genl *drbd;

static struct nlmsghdr *request(enum command command, uint32_t minor)
{
	int err = drbd ? 0 : genl_open("drbd", 1, &drbd);
	struct drbd_header *header;
	struct nlmsghdr *nlh;

	if (err)
		exit(-fail("cannot use DRBD: %s", strerror(-err)));
	nlh = genl_message(drbd, command, 0);
	header = mnl_nlmsg_put_extra_header(nlh, sizeof(*header));
	header->minor = minor;
	return nlh;
}

static int read_code(const struct nlmsghdr *nlh, void *code)
{
	*(int *)code = ((struct drbd_header *)mnl_nlmsg_get_payload_offset(nlh, GENL_HDRLEN))->code;
	return MNL_CB_OK;
}

/* Returns DRBD's code, which is 0 if the request did not reach DRBD. */
static int submit(struct nlmsghdr *nlh)
{
	int code = 0, err = genl_talk(drbd, nlh, read_code, &code);

	if (err)
		fail("a request to DRBD failed: %s", strerror(-err));
	return err ? 0 : code;
}

static int check(int code, const char *what)
{
	if (code >= CODE_FIRST_GOOD && code <= CODE_LAST_GOOD)
		return 0;
	return fail("DRBD cannot %s (code %d; see `dmesg`)", what, code);
}

static void put_resource(struct nlmsghdr *nlh, unsigned int number)
{
	char name[32];

	snprintf(name, sizeof(name), RESOURCE_PREFIX "%u", number);
	mnl_attr_put_strz(nlh, CONTEXT_RESOURCE, name);
}

static void put_ends(struct nlmsghdr *nlh, const struct volume_ends *ends)
{
	const size_t size = ends->own.sa.sa_family == AF_INET ? sizeof(ends->own.in) : sizeof(ends->own.in6);

	mnl_attr_put(nlh, CONTEXT_OWN, size, &ends->own);
	mnl_attr_put(nlh, CONTEXT_OTHER, size, &ends->other);
}

static struct nlmsghdr *with_force(struct nlmsghdr *nlh, uint16_t type, bool force)
{
	struct nlattr *nest = mnl_attr_nest_start(nlh, type);

	mnl_attr_put_u8(nlh, FORCE, force);
	mnl_attr_nest_end(nlh, nest);
	return nlh;
}

static int submit_for_resource(enum command command, unsigned int number)
{
	struct nlmsghdr *nlh = request(command, command == NEW_MINOR ? number : NO_MINOR);
	struct nlattr *nest = mnl_attr_nest_start(nlh, NEST_CONTEXT);

	put_resource(nlh, number);
	if (command == NEW_MINOR)
		mnl_attr_put_u32(nlh, CONTEXT_VOLUME, 0);
	mnl_attr_nest_end(nlh, nest);
	return submit(nlh);
}

struct volume_path drbd_device(unsigned int number)
{
	struct volume_path p;

	snprintf(p.path, sizeof(p.path), "/dev/drbd%u", number);
	return p;
}

int drbd_attach(unsigned int number, uint64_t bytes)
{
	struct nlmsghdr *nlh;
	struct nlattr *nest;

	if (check(submit_for_resource(NEW_RESOURCE, number), "create the resource") ||
	    check(submit_for_resource(NEW_MINOR, number), "create the device"))
		return -1;
	nlh = request(ATTACH, number);
	nest = mnl_attr_nest_start(nlh, NEST_DISK);
	mnl_attr_put_strz(nlh, DISK_DATA, volume_run_file(number, "data").path);
	mnl_attr_put_strz(nlh, DISK_META, volume_run_file(number, "meta").path);
	mnl_attr_put_u32(nlh, DISK_META_INDEX, META_EXTERNAL);
	mnl_attr_put_u64(nlh, DISK_SIZE, bytes >> 9);
	mnl_attr_put_u32(nlh, DISK_ON_ERROR, ON_ERROR_DETACH);
	mnl_attr_put_u32(nlh, DISK_FENCING, FENCING_HOLDS_IO);
	mnl_attr_nest_end(nlh, nest);
	return check(submit(nlh), "attach the copy");
}

/* Application I/O does not throttle a resynchronization. The window limits the delay that the application sees. */
static int set_rate(unsigned int number, uint32_t max_kib)
{
	struct nlmsghdr *nlh = request(DISK_OPTIONS, number);
	struct nlattr *nest = mnl_attr_nest_start(nlh, NEST_DISK);

	mnl_attr_put_u32(nlh, DISK_SYNC_RATE, MIN(100 << 10, max_kib));
	mnl_attr_put_u32(nlh, DISK_SYNC_MIN, 0);
	mnl_attr_put_u32(nlh, DISK_SYNC_MAX, max_kib);
	mnl_attr_put_u32(nlh, DISK_SYNC_WINDOW, (4 << 20) >> 9);
	mnl_attr_nest_end(nlh, nest);
	return check(submit(nlh), "set the rate");
}

/* DRBD identifies a connection only by its addresses. */
static int save_ends(const struct volume_order *o)
{
	_close_ int fd = open(volume_run_file(o->number, "ends").path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	const struct volume_ends ends = o->ends;

	return write(fd, &ends, sizeof(ends)) == sizeof(ends)
		       ? 0
		       : fail("cannot write to " VOLUME_RUN_DIR ": %m");
}

/*
 * The ping detects a dead node at about the time at which its lease expires, and the timeout detects a mirror that
 * answers pings but completes no write.
 */
static int request_connect(const struct volume_order *o)
{
	const uint32_t lease_ds = MIN(o->lease_ms / 100, 300);
	struct nlmsghdr *nlh = request(CONNECT, NO_MINOR);
	struct nlattr *nest = mnl_attr_nest_start(nlh, NEST_CONTEXT);

	put_resource(nlh, o->number);
	put_ends(nlh, &o->ends);
	mnl_attr_nest_end(nlh, nest);
	nest = mnl_attr_nest_start(nlh, NEST_NET);
	mnl_attr_put_strz(nlh, NET_SECRET, o->secret);
	mnl_attr_put_strz(nlh, NET_HMAC, "sha256");
	if (!o->rewrites)
		mnl_attr_put_strz(nlh, NET_CHECKSUMS, "sha256");
	mnl_attr_put_strz(nlh, NET_VERIFY, "sha256");
	mnl_attr_put_u32(nlh, NET_PROTOCOL, PROTOCOL_C);
	mnl_attr_put_u32(nlh, NET_CONNECT_S, 1);
	mnl_attr_put_u32(nlh, NET_TIMEOUT_DS, MAX(lease_ds * 3 / 2, 20));
	mnl_attr_put_u32(nlh, NET_TIMEOUTS_MAX, 1);
	mnl_attr_put_u32(nlh, NET_PING_S, 1);
	mnl_attr_put_u32(nlh, NET_PING_TIMEOUT_DS, lease_ds);
	mnl_attr_put_u32(nlh, NET_SOCKET_CHECK_DS, 1);
	mnl_attr_put_u32(nlh, NET_BUFFERS, BUFFERS_MAX);
	mnl_attr_put_u8(nlh, NET_DISCARD, !o->owner);
	mnl_attr_nest_end(nlh, nest);
	return check(submit(nlh), "connect");
}

int drbd_unpause(unsigned int number)
{
	return check(submit(request(RESUME_SYNC, number)), "resume the resynchronization");
}

/* The first request makes sure that the bitmap's new base is not the generation of the previous mirror. */
int drbd_forget_mirror(unsigned int number)
{
	for (int clears = 0; clears <= 1; clears++)
		if (check(submit(with_force(request(NEW_GENERATION, number), NEST_GENERATION, clears)),
			  "begin a new generation"))
			return -1;
	return 0;
}

int drbd_connect(const struct volume_order *o)
{
	submit(request(o->pauses ? PAUSE_SYNC : RESUME_SYNC, o->number)); /* fails if nothing changes */
	return set_rate(o->number, RATE_MAX_KIB) ?: save_ends(o) ?: request_connect(o);
}

int drbd_compare(const struct volume_order *o, uint64_t start, uint64_t end)
{
	struct nlmsghdr *nlh;
	struct nlattr *nest;

	if (set_rate(o->number, o->limits_rate ? RATE_LIMITED_KIB : RATE_MAX_KIB))
		return -1;
	nlh = request(START_VERIFY, o->number);
	nest = mnl_attr_nest_start(nlh, NEST_VERIFY);
	mnl_attr_put_u64(nlh, VERIFY_FIRST_SECTOR, start >> 9);
	mnl_attr_put_u64(nlh, VERIFY_END_SECTOR, end >> 9);
	mnl_attr_nest_end(nlh, nest);
	return check(submit(nlh), "compare the copies");
}

/* The request fails if DRBD has dropped the connection. */
static void request_disconnect(unsigned int number, bool force)
{
	_close_ int fd = open(volume_run_file(number, "ends").path, O_RDONLY | O_CLOEXEC);
	struct nlmsghdr *nlh = request(DISCONNECT, NO_MINOR);
	struct nlattr *nest = mnl_attr_nest_start(nlh, NEST_CONTEXT);
	struct volume_ends ends;

	if (read(fd, &ends, sizeof(ends)) == sizeof(ends)) {
		put_ends(nlh, &ends);
		mnl_attr_nest_end(nlh, nest);
		submit(with_force(nlh, NEST_DISCONNECT, force));
	}
}

void drbd_outdate_mirror(unsigned int number)
{
	struct drbd_state state;

	if (!drbd_state_read(number, 1, &state) && state.link >= DRBD_SYNCING &&
	    (state.primary || state.peer_primary))
		request_disconnect(number, false);
}

int drbd_disconnect(unsigned int number)
{
	struct drbd_state state;

	request_disconnect(number, true);
	return drbd_state_read(number, 1, &state) || state.link != DRBD_STANDALONE
		       ? fail("DRBD cannot disconnect")
		       : 0;
}

int drbd_promote(unsigned int number, bool force)
{
	return check(submit(with_force(request(PRIMARY, number), NEST_ROLE, force)),
		     "make the copy writable");
}

int drbd_demote(unsigned int number)
{
	for (int i = 0; i < UNMOUNT_TRIES; i++, usleep(UNMOUNT_STEP_US)) {
		int code = drbd_is_mounted(number) ? CODE_IN_USE : submit(request(SECONDARY, number));

		if (code != CODE_IN_USE)
			return check(code, "release the copy");
	}
	return fail("a process still uses %s", drbd_device(number).path);
}

int drbd_resume(unsigned int number)
{
	return check(submit(request(RESUME_IO, number)), "resume I/O");
}

int drbd_evict(unsigned int number)
{
	return drbd_disconnect(number) ?: drbd_resume(number) ?: drbd_demote(number);
}

static int request_resize(unsigned int number, uint64_t bytes, bool is_zero)
{
	struct nlmsghdr *nlh = request(RESIZE, number);
	struct nlattr *nest = mnl_attr_nest_start(nlh, NEST_RESIZE);

	mnl_attr_put_u64(nlh, RESIZE_SECTORS, bytes >> 9);
	mnl_attr_put_u8(nlh, RESIZE_FORCE, true);
	mnl_attr_put_u8(nlh, RESIZE_NO_RESYNC, is_zero);
	mnl_attr_nest_end(nlh, nest);
	return submit(nlh);
}

/* DRBD leaves the added space unmarked only if it was the one to end its last connection. */
int drbd_resize(unsigned int number, uint64_t bytes, bool is_zero)
{
	const int code = request_resize(number, bytes, is_zero);

	return check(code == CODE_NO_PEER_YET ? request_resize(number, bytes, false) : code,
		     "resize the device");
}

int drbd_down(unsigned int number)
{
	int code = submit_for_resource(DOWN, number);

	return code == CODE_NO_RESOURCE ? 0 : check(code, "remove the device");
}
