// SPDX-License-Identifier: GPL-2.0
/*
 * Stress tests for carriers. This program detects corrupted data; kernel bugs are detected through the
 * kernel log.
 */
#include <endian.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "rig.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

/* ---- mutated calls and frames ----------------------------------------------------------------------- */

static void mutate(void *data, size_t len, unsigned int *seed)
{
	static const uint8_t edges[] = {0, 1, 2, 3, 4, 0x7f, 0x80, 0xff};

	for (int n = rand_r(seed) % 3; n > 0; n--)
		((uint8_t *)data)[(size_t)rand_r(seed) % len] =
			rand_r(seed) % 2 ? edges[(size_t)rand_r(seed) % COUNT(edges)] : (uint8_t)rand_r(seed);
}

/*
 * Issues a fuzzed ioctl and returns true if it succeeded. Pointers and fds are restricted so that the
 * kernel writes only to `h` and `mirror`.
 */
static bool mutated_call(const struct rig *r, struct held *h, int mirror, unsigned int *seed)
{
	static const unsigned long calls[] = {SSI_CARRIER_ATTACH, SSI_CARRIER_ATTACH, SSI_CARRIER_UNATTACH,
					      SSI_CARRIER_QUERY, SSI_CARRIER_WAIT};
	static struct ssi_carrier_handle last;
	struct ssi_carrier_filter filter = {"test0", h->is.number, SSI_CARRIER_CHECKSUM};
	struct ssi_carrier_create how = creation(r->wire[1]);
	struct ssi_carrier_stream s = h->is;
	int which = rand_r(seed) % 9, fd, err;

	if (which < (int)COUNT(calls)) {
		mutate(&s, sizeof(s), seed);
		s.out.data = h->is.out.data;
		s.in.data = rand_r(seed) % 16 ? h->is.in.data : 0;
		s.end = s.end == h->is.end ? s.end : mirror;
		return !ioctl(r->carrier[0], calls[which], &s);
	}
	if (which < 7) {
		last.number = h->is.number;
		last.reserved = 0;
		mutate(&last, sizeof(last), seed);
		last.end = h->is.end;
		return !ioctl(r->carrier[0], which == 5 ? SSI_CARRIER_SUSPEND : SSI_CARRIER_WAKE, &last);
	}
	how.begun = h->is.out.data;
	mutate(&how, sizeof(how), seed);
	how.wire = how.wire == r->wire[1] ? how.wire : mirror;
	mutate(&filter, sizeof(filter), seed);
	filter.mirror_in = filter.mirror_out = mirror;
	fd = device();
	err = which == 7 ? ioctl(fd, SSI_CARRIER_CREATE, &how) : ioctl(fd, SSI_CARRIER_FILTER, &filter);
	close(fd);
	return !err;
}

/* Sends a fuzzed frame. The length field is rarely mutated, because a bad length shuts down the carrier. */
static void mutated_frame(const struct rig *r, const struct held *h, unsigned int *seed)
{
	uint64_t payload[8] = {htobe64((uint64_t)(rand_r(seed) % 8))};
	bool taken = rand_r(seed) % 2;
	char text[HEAD + sizeof(payload)];
	size_t len = frame(text, taken ? SSI_CARRIER_TAKEN : SSI_CARRIER_DATA, h->is.number, payload,
			   taken ? sizeof(payload[0]) : (size_t)rand_r(seed) % sizeof(payload));
	size_t kept = rand_r(seed) % 64 ? sizeof(uint32_t) : 0;

	mutate(text + kept, len - kept, seed);
	if (rand_r(seed) % 4)
		send(r->wire[1], text, len, MSG_DONTWAIT);
	else
		write(r->carrier[0], text, len);
	if (rand_r(seed) % 2)
		write(h->program, text, len);
	else
		read(rand_r(seed) % 2 ? h->program : r->carrier[0], text, sizeof(text));
}

void mutated(unsigned int seed, int seconds)
{
	int64_t end = now_ms() + seconds * 1000LL;
	int mirror = memfd_create("mirror", 0), taken = 0, all = 0;

	do {
		struct rig r = rig_up(1);
		struct held *h[] = {held_new(0, SOCK_STREAM, BOTH), held_new(1, SOCK_SEQPACKET, BOTH),
				    held_new(2, 0, SSI_CARRIER_READS), held_new(3, 0, SSI_CARRIER_WRITES)};

		for (size_t i = 0; i < COUNT(h); i++)
			fcntl(h[i]->program, F_SETFL, O_NONBLOCK);
		for (int i = 0; i < 200; i++, all++) {
			taken += mutated_call(&r, h[(size_t)rand_r(&seed) % COUNT(h)], mirror, &seed);
			mutated_frame(&r, h[(size_t)rand_r(&seed) % COUNT(h)], &seed);
		}
		rig_down(&r);
		for (size_t i = 0; i < COUNT(h); i++)
			held_free(h[i]);
	} while (now_ms() < end);
	printf("%d calls and as many frames; %d calls succeeded\n", all, taken);
	CHECK(taken && taken < all);
}

/* ---- allocations that fail -------------------------------------------------------------------------- */

static int fail_nth;

static void fail_at(int nth)
{
	CHECK(dprintf(fail_nth, "%d", nth) > 0);
}

#define ALLOCATIONS_MAX 40 /* in one call, including those of KASAN and kmemleak */

enum faulty_call { OPEN, CREATE, FILTER, ATTACH, WRITE, STOP, UNATTACH, CALLS };

static int failures[CALLS];

/*
 * Makes a call whose nth allocation fails, and repeats it if it reports that. The repetition verifies that the
 * failed call had no side effects. The kernel recovers from many failures, as in kvmalloc() and kmemleak.
 */
#define CALL_WITH_FAULT(which, nth, call)                                                        \
	do {                                                                                     \
		long result;                                                                     \
		int err;                                                                         \
                                                                                                 \
		fail_at(nth);                                                                    \
		result = (call);                                                                 \
		err = errno;                                                                     \
		fail_at(0);                                                                      \
		if (result >= 0)                                                                 \
			break;                                                                   \
		failures[which]++;                                                               \
		CHECK((err == ENOMEM || err == EFAULT) && nth < ALLOCATIONS_MAX && (call) >= 0); \
	} while (0)

static void use_carrier_with_faults(int nth)
{
	struct ssi_carrier_filter filter = {.name = "test", .number = 1, .mirror_out = -1, .mirror_in = -1};
	struct held *h = held_new(1, SOCK_STREAM, BOTH);
	struct ssi_carrier_status status = {0};
	struct rig r = rig_up(0);
	struct ssi_carrier_create how = creation(r.wire[0]);
	char text[HEAD + 1];
	int c, f = device();

	CALL_WITH_FAULT(OPEN, nth, c = open("/dev/" SSI_CARRIER_DEVICE, O_RDWR));
	CALL_WITH_FAULT(CREATE, nth, ioctl(c, SSI_CARRIER_CREATE, &how));
	CALL_WITH_FAULT(FILTER, nth, ioctl(f, SSI_CARRIER_FILTER, &filter));
	CALL_WITH_FAULT(ATTACH, nth, ioctl(c, SSI_CARRIER_ATTACH, &h->is));
	CALL_WITH_FAULT(WRITE, nth, write(c, text, frame(text, SSI_CARRIER_DATA, 1, "x", 1)));
	expect(r.wire[1], text, sizeof(text));
	put(r.wire[1], text, sizeof(text));
	expect(h->program, "x", 1);
	CALL_WITH_FAULT(UNATTACH, nth, ioctl(c, SSI_CARRIER_UNATTACH, &h->is));
	put(r.wire[1], text, 1);
	while (status.received <= sizeof(text))
		CHECK(!ioctl(c, SSI_CARRIER_STATUS, &status));
	CALL_WITH_FAULT(STOP, nth, ioctl(c, SSI_CARRIER_STOP));
	expect(c, text, 1);
	close(f);
	close(c);
	rig_down(&r);
	held_free(h);
}

void no_memory(void)
{
	fail_nth = open("/proc/thread-self/fail-nth", O_WRONLY);
	for (int nth = 1; nth <= ALLOCATIONS_MAX; nth++)
		use_carrier_with_faults(nth);
	for (enum faulty_call call = OPEN; call < CALLS; call++)
		printf("call %d failed %d times\n", call, failures[call]);
	for (enum faulty_call call = OPEN; call < UNATTACH; call++)
		CHECK(failures[call] > 0);
}

/* ---- concurrent operations -------------------------------------------------------------------------- */

struct side {
	int carrier;
	struct held *held;
	unsigned int seed;
	pthread_barrier_t *closing;
	uint64_t came;
};

static void *writes(void *arg)
{
	const struct side *s = arg;
	char text[9000];
	ssize_t n = 0;

	for (uint64_t at = 0; n >= 0; at += (uint64_t)n) {
		numbered(text, at, sizeof(text));
		n = write(s->held->program, text, 1 + at * 7 % sizeof(text));
	}
	return NULL;
}

static void *reads(void *arg)
{
	struct side *s = arg;
	char text[20000], right[sizeof(text)];

	for (ssize_t n; (n = read(s->held->program, text, sizeof(text))) > 0; s->came += (uint64_t)n) {
		numbered(right, s->came, (size_t)n);
		CHECK(!memcmp(text, right, (size_t)n));
	}
	return NULL;
}

/*
 * Suspends, resumes, detaches and reattaches the stream under traffic. Then closes the carrier and the
 * application's socket at the same time as the other side does.
 */
static void *holds(void *arg)
{
	struct side *s = arg;
	struct ssi_carrier_handle handle = {.number = 1, .end = s->held->is.end};

	for (int i = 0; i < 20; i++) {
		usleep((useconds_t)rand_r(&s->seed) % 5000);
		CHECK(!ioctl(s->carrier, SSI_CARRIER_SUSPEND, &handle) &&
		      !ioctl(s->carrier, SSI_CARRIER_WAKE, &handle));
		usleep((useconds_t)rand_r(&s->seed) % 5000);
		unattach(s->carrier, s->held);
		CHECK(s->held->is.state == SSI_CARRIER_FLOWS &&
		      !ioctl(s->carrier, SSI_CARRIER_ATTACH, &s->held->is));
	}
	pthread_barrier_wait(s->closing);
	if (rand_r(&s->seed) % 2)
		shutdown(s->held->program, SHUT_RDWR);
	close(s->carrier);
	shutdown(s->held->program, SHUT_RDWR);
	return NULL;
}

static uint64_t one_round(unsigned int *seed)
{
	static void *(*const roles[])(void *) = {writes, reads, holds};
	pthread_t threads[2 * COUNT(roles)];
	pthread_barrier_t closing;
	struct rig r = rig_up(2);
	struct side sides[2];

	pthread_barrier_init(&closing, NULL, 2);
	for (int i = 0; i < 2; i++) {
		sides[i] = (struct side){r.carrier[i], attached(r.carrier[i], 1, SOCK_STREAM, BOTH),
					 (unsigned int)rand_r(seed), &closing};
		close(r.wire[i]); /* the carrier now holds the last reference */
	}
	for (size_t i = 0; i < COUNT(threads); i++)
		CHECK(!pthread_create(&threads[i], NULL, roles[i / 2], &sides[i % 2]));
	for (size_t i = 0; i < COUNT(threads); i++)
		pthread_join(threads[i], NULL);
	for (int i = 0; i < 2; i++)
		held_free(sides[i].held);
	return sides[0].came + sides[1].came;
}

void at_once(unsigned int seed, int seconds)
{
	int64_t end = now_ms() + seconds * 1000LL;
	unsigned long long came = 0, rounds = 0;

	for (; !rounds || now_ms() < end; rounds++)
		came += one_round(&seed);
	printf("%llu rounds, %llu bytes\n", rounds, came);
	CHECK(came);
}
