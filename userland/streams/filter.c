// SPDX-License-Identifier: GPL-2.0
/* Implements `ssi-streams --filter` with the filters of the dynstream module. */
#include "userland/streams/filter.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <inttypes.h>
#include <jansson.h>
#include <poll.h>
#include <signal.h>
#include <ssi/carrier.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/text/table.h"

#define FILTERS_MAX 128 /* the kernel relays at most this many connections at a time */
#define MIRROR_MB   1024
#define CARRY	    "/sys/module/dynstream/parameters/carry"

enum { EXIT_FAILED = 1, EXIT_USAGE = 2 };

static const char usage[] = "usage: ssi-streams --filter APP [--checksum] [--mirror DIR] [--mirror-mb N] "
			    "[--seconds N] [-j]\n"
			    "Count the bytes that the kernel relays for APP's UNIX sockets and pipes, until "
			    "Ctrl-C. Run this on APP's home node.\n"
			    "  --checksum     also compute the CRC-32 of each direction\n"
			    "  --mirror DIR   copy the data to DIR/STREAM.sent and DIR/STREAM.received\n"
			    "  --mirror-mb N  limit each file to N MiB (default 1024)\n"
			    "  --seconds N    stop after N seconds\n"
			    "  -j, --json     print the result as JSON\n";

struct options {
	const char *app, *mirror;
	long mirror_mb, seconds; /* seconds == 0: run until a signal arrives */
	bool checksum, json;
};

struct filter {
	int fd;
	uint64_t number;
	json_t *stream; /* the connection's entry from listing_write() */
};

/* ---- options ---------------------------------------------------------------------------------------- */

static bool read_number(const char *text, long *out)
{
	char *end;

	*out = strtol(text, &end, 10);
	return !*end && *out > 0 && *out <= INT32_MAX;
}

/* Return -1 to continue, or else the exit status. */
static int read_options(int argc, char **argv, struct options *o)
{
	static const struct option known[] = {
		{"filter", required_argument, nullptr, 'f'},  {"checksum", no_argument, nullptr, 'c'},
		{"mirror", required_argument, nullptr, 'm'},  {"mirror-mb", required_argument, nullptr, 'M'},
		{"seconds", required_argument, nullptr, 's'}, {"json", no_argument, nullptr, 'j'},
		{"help", no_argument, nullptr, 'h'},	      {0}};
	static const char help[] = "ssi-streams --help";

	opterr = 0;
	for (int is; (is = getopt_long(argc, argv, "jh", known, nullptr)) != -1;) {
		if (is == 'h')
			return fputs(usage, stdout) < 0;
		if (is == '?')
			return print_error(EXIT_USAGE, help, "unknown option or missing value: %s",
					   argv[optind - 1]);
		if ((is == 'M' || is == 's') && !read_number(optarg, is == 'M' ? &o->mirror_mb : &o->seconds))
			return print_error(EXIT_USAGE, help, "'%s' is not a positive integer", optarg);
		o->app = is == 'f' ? optarg : o->app;
		o->mirror = is == 'm' ? optarg : o->mirror;
		o->checksum |= is == 'c';
		o->json |= is == 'j';
	}
	if (!o->app || optind < argc)
		return print_error(EXIT_USAGE, help, "specify exactly one application with --filter APP");
	return -1;
}

/* ---- filters ---------------------------------------------------------------------------------------- */

/* List the proxy endpoints whose remote program is the application. */
static json_t *streams_of(const char *app)
{
	_close_ int file = memfd_create("streams", MFD_CLOEXEC);
	json_t *all = nullptr, *found = json_array(), *entry;
	size_t i;

	if (streams_ask(STREAMS_LIST, "", 0, &file, 1, nullptr) == 0 && lseek(file, 0, SEEK_SET) == 0)
		all = json_loadfd(file, 0, nullptr);
	json_array_foreach(all, i, entry) if (strcmp(field_text(entry, "held_for"), app) == 0)
		json_array_append(found, entry);
	json_decref(all);
	return found;
}

static bool offload_is_enabled(void)
{
	_close_ int fd = open(CARRY, O_RDONLY | O_CLOEXEC);
	char is = 'N';

	return read(fd, &is, 1) == 1 && is == 'Y';
}

/* Never overwrite an existing file: it may be an earlier mirror, or a symlink placed by another user. */
static int open_mirror(const char *dir, uint64_t number, const char *direction)
{
	_free_ char *path = nullptr;
	int fd = -1;

	if (asprintf(&path, "%s/%" PRIx64 ".%s", dir, number, direction) >= 0)
		fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		print_error(EXIT_FAILED, "create an empty directory and pass it to --mirror", "%s: %s",
			    path ?: dir, strerror(errno));
	return fd;
}

/*
 * Attach a filter to one connection and return the exit status. Data sent by the application is the inbound
 * direction on its home node.
 */
static int attach_filter(struct filter *f, json_t *stream, const struct options *o)
{
	struct ssi_carrier_filter how = {.number = strtoull(field_text(stream, "number"), nullptr, 16),
					 .flags = o->checksum ? SSI_CARRIER_CHECKSUM : 0,
					 .mirror_max = (uint64_t)o->mirror_mb << 20};
	_close_ int sent = -1, received = -1;

	*f = (struct filter){open("/dev/" SSI_CARRIER_DEVICE, O_RDWR | O_CLOEXEC), how.number, stream};
	if (f->fd < 0)
		return print_error(EXIT_FAILED, "run this as root",
				   "cannot open the kernel's filter device /dev/" SSI_CARRIER_DEVICE ": %s",
				   strerror(errno));
	if (o->mirror && ((sent = open_mirror(o->mirror, f->number, "sent")) < 0 ||
			  (received = open_mirror(o->mirror, f->number, "received")) < 0))
		return EXIT_FAILED;
	snprintf(how.name, sizeof(how.name), "%s", field_text(stream, "carrier"));
	how.mirror_in = sent;
	how.mirror_out = received;
	if (ioctl(f->fd, SSI_CARRIER_FILTER, &how) < 0)
		return print_error(EXIT_FAILED, "the mirror directory must be on a regular file system",
				   "the kernel rejected the filter: %s", strerror(errno));
	return 0;
}

/* Wait until the timeout expires, a signal arrives, or ssi-streams exits. */
static void await_end(int holder, int signals, long seconds)
{
	struct pollfd fds[] = {{.fd = holder}, {.fd = signals, .events = POLLIN}};
	const struct timespec limit = {.tv_sec = seconds};

	ppoll(fds, 2, seconds ? &limit : nullptr, nullptr);
}

static int open_signalfd(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGTERM);
	sigprocmask(SIG_BLOCK, &set, nullptr);
	return signalfd(-1, &set, SFD_CLOEXEC);
}

/* ---- output ---- */

static json_t *row(const struct filter *f, const char *direction, const struct ssi_carrier_seen *seen,
		   const struct options *o)
{
	json_t *end = json_array_get(json_object_get(f->stream, "ends"), 0);
	json_t *r = json_pack("{ss ss ss ss sI sI sI}", "stream", field_text(f->stream, "number"), "kind",
			      field_text(f->stream, "kind"), "address", field_text(end, "address"),
			      "direction", direction, "first", (json_int_t)seen->first, "bytes",
			      (json_int_t)seen->bytes, "missed", (json_int_t)seen->missed);

	if (o->checksum)
		json_object_set_new(r, "crc32", json_sprintf("%08" PRIx32, seen->crc32));
	if (seen->mirror_error)
		json_object_set_new(r, "mirror_error", json_string(strerror((int)seen->mirror_error)));
	return r;
}

static int show(json_t *rows, const struct options *o)
{
	static const struct table_column columns[] = {
		{"STREAM", "stream", TABLE_BOLD, nullptr},
		{"KIND", "kind", 0, nullptr},
		{"ADDRESS", "address", 0, nullptr},
		{"DIRECTION", "direction", 0, nullptr},
		{"FIRST", "first", 0, nullptr},
		{"BYTES", "bytes", 0, nullptr},
		{"MISSED", "missed", 0, nullptr},
		{"CRC32", "crc32", 0, nullptr},
	};
	int status = 0;
	json_t *r;
	size_t i;

	if (o->json)
		print_json(stdout, rows, false);
	else
		table_print(stdout, rows, columns, ARRAY_SIZE(columns) - !o->checksum);
	json_array_foreach(rows, i, r) if (*field_text(r, "mirror_error"))
		status = print_error(EXIT_FAILED, "increase --mirror-mb, or use a disk with more free space",
				     "mirror file %s.%s is truncated: %s", field_text(r, "stream"),
				     field_text(r, "direction"), field_text(r, "mirror_error"));
	return status;
}

static int report(const struct filter *filters, size_t n, const struct options *o)
{
	json_t *rows = json_array();
	int status;

	for (const struct filter *f = filters; f < filters + n; f++) {
		struct ssi_carrier_result is = {0};

		ioctl(f->fd, SSI_CARRIER_RESULT, &is);
		close(f->fd);
		json_array_append_new(rows, row(f, "sent", &is.in, o));
		json_array_append_new(rows, row(f, "received", &is.out, o));
	}
	status = show(rows, o);
	json_decref(rows);
	return status;
}

/* ---- main ---- */

static int run(json_t *streams, const struct options *o)
{
	struct filter filters[FILTERS_MAX];
	_close_ int signals = open_signalfd(), holder = -1;
	size_t n = json_array_size(streams);
	int status = 0;

	if (!n)
		return print_error(
			EXIT_FAILED,
			"`netctl streams` lists the relayed connections and their node (column ON); run this "
			"command there, as root",
			"this node relays no UNIX socket or pipe of %s", o->app);
	if (n > FILTERS_MAX)
		return print_error(
			EXIT_FAILED, "`netctl streams` shows byte counts for all connections",
			"%s has %zu relayed connections, but the kernel handles at most %d at a time", o->app,
			n, FILTERS_MAX);
	if (!offload_is_enabled())
		return print_error(EXIT_FAILED, "modprobe dynstream; echo Y >" CARRY,
				   "filters require in-kernel relaying, which is disabled on this node");
	for (size_t i = 0; i < n && !status; i++)
		status = attach_filter(&filters[i], json_array_get(streams, i), o);
	if (status)
		return status;
	holder = streams_filtered(o->app);
	if (holder < 0)
		return print_error(EXIT_FAILED, "see `journalctl -u netd`",
				   "ssi-streams cannot offload the connections to the kernel: %s",
				   strerror(-holder));
	await_end(holder, signals, o->seconds);
	return report(filters, n, o);
}

int filter_main(int argc, char **argv)
{
	struct options o = {.mirror_mb = MIRROR_MB};
	int status;
	json_t *streams;

	print_init("ssi-streams", false);
	status = read_options(argc, argv, &o);
	if (status >= 0)
		return status;
	print_init("ssi-streams", o.json);
	streams = streams_of(o.app);
	status = run(streams, &o);
	json_decref(streams);
	return status;
}
