// SPDX-License-Identifier: GPL-2.0
/* Answers the requests of a scan. See scan.h. */
#include <sys/param.h>
#include <sys/stat.h>

#include "scan.h"
#include "userland/lib/kernel/storage/disk_progress.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/write_all.h"

#define POLL_US	     10000
#define LEASE_MIN_MS 2000

/* If a write takes longer than two leases, DRBD disconnects or netd reports a disk that hangs. Either ends the scan. */
static void settle(const struct volume_order *o)
{
	const int64_t end_ms = monotonic_ms() + 2 * MAX(o->lease_ms, LEASE_MIN_MS);
	struct disk_progress progress = {.in_flight[DISK_WRITES] = 1};
	struct stat st = {0};

	stat(drbd_device(o->number).path, &st);
	while (progress.in_flight[DISK_WRITES] && monotonic_ms() < end_ms) {
		usleep(POLL_US);
		disk_progress_read(st.st_rdev, &progress);
	}
	scan_require_link(o);
	scan_send("", 1);
}

static void send_digests(uint64_t first, uint32_t count)
{
	uint64_t digests[SCAN_BATCH];

	scan_read(first, count, digests);
	scan_send(digests, count * sizeof(*digests));
}

static void send_names(const struct volume_order *o, uint32_t count)
{
	char text[VOLUME_FILES_SIZE] = "";
	uint64_t blocks[VERSIONS_MAX];

	scan_receive(blocks, count * sizeof(*blocks));
	block_names(o, blocks, count, text);
	scan_send(text, sizeof(text));
}

int scan_serve(const struct volume_order *o)
{
	struct scan_request r;

	scan_begin(o);
	while (read_exactly(SCAN_STREAM, &r, sizeof(r)) == 0) {
		if (r.op == SCAN_DIGESTS && r.count <= SCAN_BATCH) {
			send_digests(r.block, r.count);
		} else if (r.op == SCAN_CONTENT) {
			send_digests(r.block, 1);
			scan_send(scan_buffer, FS_BLOCK);
		} else if (r.op == SCAN_SETTLE) {
			settle(o);
		} else if (r.op == SCAN_VERSIONS) {
			versions_exchange(o);
		} else if (r.op == SCAN_NAMES && r.count <= VERSIONS_MAX) {
			send_names(o, r.count);
		} else {
			return fail("the mirror has sent a malformed request");
		}
	}
	return 0;
}
