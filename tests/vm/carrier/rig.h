/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Helpers for the carrier tests: kTLS connections over loopback (wires), stream endpoints, and test data
 * derived from the stream offset. Any failure exits the program.
 */
#ifndef CARRIER_RIG_H
#define CARRIER_RIG_H

#include <errno.h>
#include <ssi/carrier.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/ioctl.h>

#define BOTH  (SSI_CARRIER_READS | SSI_CARRIER_WRITES)
#define HEAD  sizeof(struct ssi_carrier_frame)
#define OTHER 0x85 /* a frame type that the kernel passes to user space */

#define CHECK(is)	   ((is) ? (void)0 : failed(__FILE__, __LINE__, #is))
#define REFUSED(call, err) CHECK((call) < 0 && errno == (err))
[[noreturn]] void failed(const char *file, int line, const char *what);

/* The user-space state of a stream. */
struct held {
	struct ssi_carrier_stream is;
	int program; /* application's end of the socket pair or pipe */
	char out[SSI_CARRIER_WINDOW], in[SSI_CARRIER_WINDOW];
};

/*
 * A kTLS connection with a carrier on each side, or with one carrier and the test using `wire[1]` directly.
 */
struct rig {
	int wire[2], carrier[2];
};

int device(void);
/* Creates a TCP connection over loopback. */
void tcp_pair(int fds[2]);
void give_key(int fd, int direction, int key);
void wire_pair(int fds[2]);
struct ssi_carrier_create creation(int wire);
/* Creates a kTLS connection and puts a carrier on the first `carriers` sides (0 to 2). */
struct rig rig_up(int carriers);
void rig_down(const struct rig *r);
/*
 * Creates a stream without attaching it. `type` is a UNIX socket type, or 0 for a pipe. For a pipe, `flags`
 * must select exactly one direction.
 */
struct held *held_new(uint64_t number, int type, unsigned int flags);
struct held *attached(int carrier, uint64_t number, int type, unsigned int flags);
void held_free(struct held *h);
void unattach(int carrier, struct held *h);
/* Waits until the stream halts with state `why`, then detaches it. */
void halts(int carrier, struct held *h, enum ssi_carrier_state why);

size_t frame(char *to, int kind, uint64_t number, const void *payload, size_t len);
void put_frame(int fd, int kind, uint64_t number, const void *payload, size_t len);
/* Waits for poll events and fails on timeout. */
void await(int fd, short events);
void put(int fd, const void *data, size_t len);
void get(int fd, void *data, size_t len);
/* Reads `len` bytes and checks that they equal `data`. */
void expect(int fd, const void *data, size_t len);
void numbered(char *to, uint64_t first, size_t len);
void put_numbered(int fd, uint64_t first, size_t len);
void expect_numbered(int fd, uint64_t first, size_t len);
int64_t now_ms(void);

void cases(void);
void speed(void);
void mutated(unsigned int seed, int seconds);
void no_memory(void);
void at_once(unsigned int seed, int seconds);

#endif
