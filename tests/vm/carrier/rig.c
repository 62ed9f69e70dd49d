// SPDX-License-Identifier: GPL-2.0
/* Helpers for the carrier tests: setting up connections, carriers and streams, and verifying data. */
#include "rig.h"

#include <endian.h>
#include <fcntl.h>
#include <linux/tls.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define PATIENCE_MS 60000
#define CHUNK	    50000 /* deliberately not a divisor of the window size */

void failed(const char *file, int line, const char *what)
{
	fprintf(stderr, "%s:%d: check failed: %s (errno: %m)\n", file, line, what);
	_exit(1);
}

int64_t now_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* ---- wires and carriers ----------------------------------------------------------------------------- */

int device(void)
{
	int fd = open("/dev/" SSI_CARRIER_DEVICE, O_RDWR | O_NONBLOCK);

	CHECK(fd >= 0);
	return fd;
}

void tcp_pair(int fds[2])
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof(at);
	int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;

	CHECK(!bind(listener, (void *)&at, len) && !listen(listener, 1) &&
	      !getsockname(listener, (void *)&at, &len));
	fds[0] = socket(AF_INET, SOCK_STREAM, 0);
	CHECK(!connect(fds[0], (void *)&at, len) && (fds[1] = accept(listener, NULL, NULL)) >= 0);
	close(listener);
	for (int i = 0; i < 2; i++)
		setsockopt(fds[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
}

void give_key(int fd, int direction, int key)
{
	struct tls12_crypto_info_aes_gcm_128 info = {.info = {TLS_1_3_VERSION, TLS_CIPHER_AES_GCM_128}};

	memset(info.key, key, sizeof(info.key));
	CHECK(!setsockopt(fd, IPPROTO_TCP, TCP_ULP, "tls", 3) || errno == EEXIST);
	CHECK(!setsockopt(fd, SOL_TLS, direction, &info, sizeof(info)));
}

void wire_pair(int fds[2])
{
	tcp_pair(fds);
	for (int i = 0; i < 2; i++) {
		give_key(fds[i], TLS_TX, i);
		give_key(fds[i], TLS_RX, !i);
		CHECK(!setsockopt(fds[i], SOL_TLS, TLS_RX_EXPECT_NO_PAD, &(int){1}, sizeof(int)));
	}
}

struct ssi_carrier_create creation(int wire)
{
	return (struct ssi_carrier_create){.version = SSI_CARRIER_VERSION, .wire = wire, .name = "test"};
}

struct rig rig_up(int carriers)
{
	struct rig r = {.carrier = {-1, -1}};

	wire_pair(r.wire);
	for (int i = 0; i < carriers; i++) {
		struct ssi_carrier_create c = creation(r.wire[i]);

		c.name[4] = (char)('0' + i);
		r.carrier[i] = device();
		CHECK(!ioctl(r.carrier[i], SSI_CARRIER_CREATE, &c));
	}
	return r;
}

void rig_down(const struct rig *r)
{
	for (int i = 0; i < 2; i++) {
		close(r->wire[i]);
		close(r->carrier[i]);
	}
}

/* ---- streams ---------------------------------------------------------------------------------------- */

struct held *held_new(uint64_t number, int type, unsigned int flags)
{
	struct held *h = calloc(1, sizeof(*h));
	int fds[2];

	CHECK(h && !(type ? socketpair(AF_UNIX, type, 0, fds) : pipe(fds)));
	h->program = fds[flags == SSI_CARRIER_READS];
	h->is = (struct ssi_carrier_stream){.number = number,
					    .end = fds[flags != SSI_CARRIER_READS],
					    .flags = (uint16_t)flags,
					    .out.data = (uintptr_t)h->out,
					    .in.data = (uintptr_t)h->in};
	return h;
}

struct held *attached(int carrier, uint64_t number, int type, unsigned int flags)
{
	struct held *h = held_new(number, type, flags);

	CHECK(!ioctl(carrier, SSI_CARRIER_ATTACH, &h->is));
	return h;
}

void held_free(struct held *h)
{
	close(h->program);
	close(h->is.end);
	free(h);
}

void unattach(int carrier, struct held *h)
{
	CHECK(!ioctl(carrier, SSI_CARRIER_UNATTACH, &h->is));
}

void halts(int carrier, struct held *h, enum ssi_carrier_state why)
{
	struct ssi_carrier_stream which;

	await(carrier, POLLPRI);
	CHECK(!ioctl(carrier, SSI_CARRIER_WAIT, &which) && which.number == h->is.number &&
	      which.state == why);
	unattach(carrier, h);
	REFUSED(ioctl(carrier, SSI_CARRIER_WAIT, &which), EAGAIN);
}

/* ---- frames and test data --------------------------------------------------------------------------- */

size_t frame(char *to, int kind, uint64_t number, const void *payload, size_t len)
{
	const struct ssi_carrier_frame head = {htobe32((uint32_t)(HEAD - 4 + len)), (uint8_t)kind,
					       htobe64(number)};

	memcpy(to, &head, HEAD);
	memcpy(to + HEAD, payload, len);
	return HEAD + len;
}

void put_frame(int fd, int kind, uint64_t number, const void *payload, size_t len)
{
	char text[HEAD + SSI_CARRIER_PAYLOAD];

	put(fd, text, frame(text, kind, number, payload, len));
}

void await(int fd, short events)
{
	struct pollfd p = {fd, events};

	CHECK(poll(&p, 1, PATIENCE_MS) == 1);
}

void put(int fd, const void *data, size_t len)
{
	await(fd, POLLOUT);
	CHECK(write(fd, data, len) == (ssize_t)len);
}

void get(int fd, void *data, size_t len)
{
	for (size_t at = 0; at < len;) {
		ssize_t n;

		await(fd, POLLIN);
		n = read(fd, (char *)data + at, len - at);
		CHECK(n > 0);
		at += (size_t)n;
	}
}

void expect(int fd, const void *data, size_t len)
{
	char *came = malloc(len);

	get(fd, came, len);
	CHECK(!memcmp(came, data, len));
	free(came);
}

void numbered(char *to, uint64_t first, size_t len)
{
	for (uint64_t n = first; n < first + len; n++)
		*to++ = (char)(n + (n >> 8) + (n >> 16));
}

static void each_chunk(void (*does)(int, const void *, size_t), int fd, uint64_t first, size_t len)
{
	char text[CHUNK];

	for (size_t at = 0, n; at < len; at += n) {
		n = len - at < CHUNK ? len - at : CHUNK;
		numbered(text, first + at, n);
		does(fd, text, n);
	}
}

void put_numbered(int fd, uint64_t first, size_t len)
{
	each_chunk(put, fd, first, len);
}

void expect_numbered(int fd, uint64_t first, size_t len)
{
	each_chunk(expect, fd, first, len);
}
