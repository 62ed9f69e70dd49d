/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Checks ("questions") whose results must be identical with plain TCP and with the bypass. Each source file
 * covers one topic. A result ("answer") is a string of return values, received data and poll events. It
 * never includes times, addresses or buffer capacities.
 */
#ifndef SAME_H
#define SAME_H

#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "ssi/dynstream.h"

struct pair {
	int caller, callee; /* -1 if closed */
};

struct question {
	const char *text;
	void (*ask)(struct pair *p);
};

/* Each table ends with an entry whose text is NULL. */
extern const struct question about_data[];
extern const struct question about_reading[];
extern const struct question about_ends[];
extern const struct question about_kernel[];
extern const struct question about_waitall[];
/*
 * Returns true if the bypass advertises a window larger than the free receive buffer. This is not compared
 * with plain TCP, which sometimes does so.
 */
bool offers_too_much(struct pair *p);
/* Leaves the socket with empty containers for IP options, IPv6 headers and MD5 keys. Returns false on error. */
bool clear_options(int fd);

/* Appends text to the result of the current check. */
void say(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* Appends `what` and `result`, as a number or, if negative, as an errno name. */
void say_result(const char *what, long result);
/* Appends the result of poll() for `events`. If `wait` is set, waits up to 5 s. */
void say_events(int fd, short events, bool wait);

/* Restarts the timeout of the current check, to show that it is making progress. */
void restart_timeout(void);

/* These transfer exactly `len` bytes. They return false on error or EOF. */
bool write_all(int fd, const void *data, size_t len);
bool read_all(int fd, void *data, size_t len);
/* Returns byte `n` of the test pattern. */
unsigned char byte_at(size_t n);
void fill(unsigned char *data, size_t len, size_t from);
/* Reads `len` bytes and compares them with the test pattern at offset `from`. */
bool read_checked(int fd, size_t len, size_t from);
void close_end(int *fd);
void close_pair(struct pair *p);

/* A listener on an ephemeral port. server_open() and connect_pair() exit the program on errors. */
struct server {
	int fd;
	struct sockaddr_storage at;
	socklen_t len;
};
void server_open(struct server *s, const char *address);
/* Creates a connection. The client sends data before the server calls accept(). */
void connect_pair(const struct server *s, struct pair *p);
/* Sends three bytes in each direction. Returns false if they do not arrive. */
bool exchange_once(struct pair *p);

/* Runs a command. Returns 0 if it exits with status 0, otherwise 1. */
int run_command(char **cmd);

/* Subcommands of main.c. They return 0 on success, or print a message and return non-zero. */
int compare_answers(const char *address);
int compare_table(const char *address, const struct question *table);
int read_in_parts(int count);
int answer_later(const char *address, const char *file);
int stress(int pairs, int seconds, char **cmd); /* runs `cmd` concurrently, unless empty */
int memory(int connections);
int mutated_messages(int count, unsigned int seed);
int starved(void);
int blocked(const char *file);
void speed(void);

/*
 * name_group() enables or disables the bypass for this program's cgroup. Connections created while it is
 * enabled use the bypass. Both functions exit the program on errors.
 */
void module_open(void);
void name_group(bool on);
/*
 * group_message() builds a request for this cgroup, which the caller may modify. module_talk() sends it and
 * returns 0 or a negative errno.
 */
struct nlmsghdr *group_message(enum ssi_dynstream_cmd cmd);
int module_talk(struct nlmsghdr *nlh);
/* Returns the directory of this program's cgroup. */
const char *own_group(void);
extern unsigned int spin_us; /* busy-poll time for the next name_group() */
/* Returns the cumulative number of send calls, by all programs, that used the given path. */
uint64_t calls_by(enum ssi_dynstream_way way);
#define short_calls() calls_by(SSI_DYNSTREAM_SHORT)
void print_ways(void);

#endif
