/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Questions about a TCP connection, whose answers must be the same whichever way its data takes. One file asks about one matter.
 * An answer is text: what calls returned, what came, which events there were; never a time, an address or how much fits into a buffer.
 */
#ifndef SAME_H
#define SAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "ssi/dynstream.h"

struct pair {
	int caller, callee; /* -1: closed */
};

struct question {
	const char *text;
	void (*ask)(struct pair *p);
};

/* The ends of these tables have no text. */
extern const struct question about_data[];
extern const struct question about_reading[];
extern const struct question about_ends[];
extern const struct question about_kernel[];
/* Does the short way leave a window that there is no room for? No question, for TCP does at times. */
bool offers_too_much(struct pair *p);

/* Adds to the answer. */
void say(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* `what` and its result: a number, or the error's name. */
void say_result(const char *what, long result);
/* What poll() says of these events within 5 s, or at once. */
void say_events(int fd, short events, bool wait);

/* The question does not hang: it has all its time again. */
void goes_on(void);

/* All of it, in as many calls as that takes; false: an error or the end. */
bool write_all(int fd, const void *data, size_t len);
bool read_all(int fd, void *data, size_t len);
/* The n-th byte of a stream that can be checked. */
unsigned char byte_at(size_t n);
void fill(unsigned char *data, size_t len, size_t from);
/* Reads and compares `len` bytes. */
bool read_checked(int fd, size_t len, size_t from);
void close_end(int *fd);
void close_pair(struct pair *p);

/* Who listens on a free port of that address. Ends the program on errors, and so does connect_pair(). */
struct server {
	int fd;
	struct sockaddr_storage at;
	socklen_t len;
};
void server_open(struct server *s, const char *address);
/* The caller writes before the other end is accepted. */
void connect_pair(const struct server *s, struct pair *p);
/* Three bytes there, three back; false: they did not come. */
bool exchange_once(struct pair *p);

/* 0 when it has ended with 0. */
int run_command(char **cmd);

/* What main.c offers: 0, or 1 with a message. */
int compare_answers(const char *address);
int answer_later(const char *address, const char *file);
int stress(int pairs, int seconds, char **cmd); /* `cmd` runs meanwhile, unless it is empty */
int memory(int connections);
int mutated_messages(int count, unsigned int seed);
int starved(void);
int blocked(const char *file);
void speed(void);

/* The module: connections of this program that are made while its control group is named are short-circuited. Ends the program on errors. */
void module_open(void);
void name_group(bool on);
/* A request about that group, to be changed and sent; -errno of the module. */
struct nlmsghdr *group_message(enum ssi_dynstream_cmd cmd);
int module_talk(struct nlmsghdr *nlh);
/* The directory of that group. */
const char *own_group(void);
extern unsigned int spin_us; /* of the next name_group() */
/* Calls that sent so, of all programs since the start. */
uint64_t calls_by(enum ssi_dynstream_way way);
#define short_calls() calls_by(SSI_DYNSTREAM_SHORT)
void print_ways(void);

#endif
