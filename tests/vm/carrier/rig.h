/* SPDX-License-Identifier: GPL-2.0 */
/* What the tests of carriers are made of: wires over the loopback, ends, and bytes that tell their own number. What fails ends the program. */
#ifndef CARRIER_RIG_H
#define CARRIER_RIG_H

#include <errno.h>
#include <ssi/carrier.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/ioctl.h>

#define BOTH  (SSI_CARRIER_READS | SSI_CARRIER_WRITES)
#define HEAD  sizeof(struct ssi_carrier_frame)
#define OTHER 5 /* a kind of frame that is the holder's */

#define CHECK(is)	   ((is) ? (void)0 : failed(__FILE__, __LINE__, #is))
#define REFUSED(call, err) CHECK((call) < 0 && errno == (err))
_Noreturn void failed(const char *file, int line, const char *what);

/* A stream as its holder has it. */
struct held {
	struct ssi_carrier_stream is;
	int program; /* the other side of its end */
	char out[SSI_CARRIER_WINDOW], in[SSI_CARRIER_WINDOW];
};

/* Two carriers on the two sides of one wire, or one whose other side is `wire[1]` itself. */
struct rig {
	int wire[2], carrier[2];
};

int device(void);
/* A TCP connection over the loopback. */
void tcp_pair(int fds[2]);
void give_key(int fd, int direction, int key);
void wire_pair(int fds[2]);
struct ssi_carrier_create creation(int wire);
/* carriers: 1 or 2. */
struct rig rig_up(int carriers);
void rig_down(const struct rig *r);
/* type: of a UNIX socket; 0: a pipe, for one of the two `flags`. Not attached yet. */
struct held *held_new(uint64_t number, int type, unsigned int flags);
struct held *attached(int carrier, uint64_t number, int type, unsigned int flags);
void held_free(struct held *h);
void unattach(int carrier, struct held *h);
/* Waits for it. */
void halts(int carrier, struct held *h, enum ssi_carrier_state why);

size_t frame(char *to, int kind, uint64_t number, const void *payload, size_t len);
void put_frame(int fd, int kind, uint64_t number, const void *payload, size_t len);
/* Waits, but not for ever. */
void await(int fd, short events);
void put(int fd, const void *data, size_t len);
void get(int fd, void *data, size_t len);
/* Exactly these bytes come next. */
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
