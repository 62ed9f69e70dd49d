// SPDX-License-Identifier: GPL-2.0
/*
 * Updates ip_local_reserved_ports. The state file has two lines: the operator's ports and those that netd
 * added.
 */
#include "source_reserved.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/paths.h"

#define RESERVED      "/proc/sys/net/ipv4/ip_local_reserved_ports"
#define RANGE	      "/proc/sys/net/ipv4/ip_local_port_range"
#define STATE_FILE    NETD_RUN_DIR "/reserved_ports"
#define STATE_ROOM    16384
#define LONGEST	      (65536 / 2 * 6) /* longest possible text: every other port */
#define WRITE_AT_ONCE 4000	      /* the kernel accepts less than a page per write */

void source_range(uint16_t *low, uint16_t *high)
{
	_fclose_ FILE *f = fopen(RANGE, "re");

	if (!f || fscanf(f, "%hu %hu", low, high) != 2) {
		*low = 32768;
		*high = 60999;
	}
}

static bool same(const struct port_map *a, const struct port_map *b)
{
	return !memcmp(a, b, sizeof(*a));
}

static bool empty(const struct port_map *m)
{
	static const struct port_map none;

	return same(m, &none);
}

char *port_map_text(const struct port_map *m)
{
	char *text = nullptr;
	size_t size;
	FILE *f = must(open_memstream(&text, &size));
	const char *comma = "";

	for (int port = 0; port < 65536; port++) {
		int last = port;

		if (!port_map_has(m, (uint16_t)port))
			continue;
		while (last < 65535 && port_map_has(m, (uint16_t)(last + 1)))
			last++;
		fprintf(f, last > port ? "%s%d-%d" : "%s%d", comma, port, last);
		comma = ",";
		port = last;
	}
	fclose(f);
	return must(text);
}

/*
 * Avoids sscanf(), which runs strlen() over the remaining text for every number. This runs several times a
 * second.
 */
static void parse(const char *text, struct port_map *m)
{
	unsigned long low, high;
	char *end;

	memset(m, 0, sizeof(*m));
	while (isdigit((unsigned char)*text)) {
		low = high = strtoul(text, &end, 10);
		if (*end == '-')
			high = strtoul(end + 1, &end, 10);
		for (unsigned long port = low; port <= high && port < 65536; port++)
			port_map_add(m, (uint16_t)port);
		text = end + (*end == ',');
	}
}

static int read_line(FILE *f, struct port_map *m)
{
	_free_ char *line = nullptr;
	size_t size = 0;

	if (getline(&line, &size, f) < 0)
		return -ENODATA;
	parse(line, m);
	return 0;
}

/*
 * The kernel returns the list only in the first read and truncates it to that size. stdio would request
 * just one page.
 */
static int read_reserved(struct port_map *m)
{
	_close_ int fd = open(RESERVED, O_RDONLY | O_CLOEXEC);
	_free_ char *text = must(malloc(LONGEST + 1));
	ssize_t n;

	n = fd < 0 ? -1 : read(fd, text, LONGEST);
	if (n < 0)
		return -errno;
	text[n] = '\0';
	parse(text, m);
	return 0;
}

/* Writes the list in chunks. The first replaces the list, and the others append to it. */
static int write_reserved(const struct port_map *m)
{
	_free_ char *text = port_map_text(m);
	_close_ int fd = open(RESERVED, O_WRONLY | O_CLOEXEC);
	size_t len = strlen(text), at = 0;

	if (fd < 0)
		return -errno;
	if (!len)
		return write(fd, "\n", 1) == 1 ? 0 : -errno;
	while (at < len) {
		size_t n = len - at;

		if (n > WRITE_AT_ONCE)
			for (n = WRITE_AT_ONCE; text[at + n] != ','; n--)
				;
		if (write(fd, text + at, n) != (ssize_t)n)
			return errno ? -errno : -EIO;
		at += n + (at + n < len);
	}
	return 0;
}

static size_t text_len(const struct port_map *m)
{
	_free_ char *text = port_map_text(m);

	return strlen(text);
}

/* Fills in gaps of at most `gap` ports. */
static void join(struct port_map *m, int gap)
{
	for (int port = 0, last = -1; port < 65536; port++) {
		if (!port_map_has(m, (uint16_t)port))
			continue;
		for (int p = last + 1; last >= 0 && port - last - 1 <= gap && p < port; p++)
			port_map_add(m, (uint16_t)p);
		last = port;
	}
}

/*
 * Merges neighbouring ranges until the list fits into one write. With two writes, other nodes' ports would
 * be usable in between. This may reserve extra ports, but never too few.
 */
static void fit(struct port_map *m)
{
	for (int gap = 1; text_len(m) > WRITE_AT_ONCE; gap *= 2)
		join(m, gap);
}

static bool read_state_file(struct port_map *theirs, struct port_map *ours)
{
	_fclose_ FILE *f = fopen(STATE_FILE, "re");

	return f && !read_line(f, theirs) && !read_line(f, ours);
}

/* Overwrites space that the first call has allocated, because /run may be full. Text after the two lines is ignored. */
static int write_state_file(const struct port_map *theirs, const struct port_map *ours)
{
	_free_ char *a = port_map_text(theirs), *b = port_map_text(ours);
	const struct iovec lines[] = {{a, strlen(a)}, {"\n", 1}, {b, strlen(b)}, {"\n", 1}};
	const ssize_t len = (ssize_t)(lines[0].iov_len + lines[2].iov_len + 2);
	_close_ int fd = open(STATE_FILE, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);

	if (fd < 0)
		return -errno;
	posix_fallocate(fd, 0, STATE_ROOM); /* only the space for this text is required */
	return -posix_fallocate(fd, 0, len) ?: writev(fd, lines, 4) == len ? 0 : -EIO;
}

/* Splits the current list into the operator's ports and netd's. */
static void split(const struct port_map *now, struct port_map *theirs, struct port_map *ours)
{
	struct port_map both, more;

	if (!read_state_file(theirs, ours)) {
		*theirs = *now;
		memset(ours, 0, sizeof(*ours));
		return;
	}
	for (size_t i = 0; i < PORT_WORDS; i++) {
		both.word[i] = theirs->word[i] | ours->word[i];
		more.word[i] = now->word[i] & ~ours->word[i];
	}
	if (same(now, &both))
		return;
	log_notice("net.ipv4.ip_local_reserved_ports was changed: keeping the new list in addition to "
		   "the ephemeral ports of other nodes");
	for (size_t i = 0; i < PORT_WORDS; i++)
		if (ours->word[i] & ~now->word[i]) { /* the list was overwritten without netd's ports */
			*theirs = *now;
			return;
		}
	*theirs = more;
}

int source_reserved_set(const struct port_map *foreign, struct port_map *closed)
{
	struct port_map now, theirs, ours;
	int err = read_reserved(&now);

	if (err)
		return err;
	split(&now, &theirs, &ours);
	for (size_t i = 0; i < PORT_WORDS; i++)
		closed->word[i] = theirs.word[i] | foreign->word[i];
	if (same(closed, &now))
		return 0;
	fit(closed);
	if (same(closed, &now))
		return 0;
	for (size_t i = 0; i < PORT_WORDS; i++)
		ours.word[i] = closed->word[i] & ~theirs.word[i];
	err = write_state_file(&theirs, &ours);
	return err ?: write_reserved(closed);
}

int source_reserved_restore(void)
{
	struct port_map now, theirs, ours;
	int err;

	if (access(STATE_FILE, F_OK))
		return 0;
	err = read_reserved(&now);
	if (err)
		return err;
	split(&now, &theirs, &ours);
	err = empty(&ours) ? 0 : write_reserved(&theirs);
	if (!err)
		unlink(STATE_FILE);
	return err ?: 1;
}
