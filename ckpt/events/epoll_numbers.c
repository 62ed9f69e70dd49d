// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the epoll entries that CRIU has renumbered. The kernel identifies an entry by its file and by the fd number
 * with which it was added, possibly in another process. If the first process with the instance lacks one of these
 * numbers, CRIU saves each entry with that process's first number for the file. EPOLL_CTL_DEL would then fail.
 */
#include <inttypes.h>
#include <linux/kcmp.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/events/parts.h"
#include "userland/lib/kernel/procfs.h"

#define QUICK_MAX 16 /* kcmp() walks the whole instance for each entry */

static bool next_entry(struct protobuf_reader *epoll, struct protobuf_reader *entry)
{
	struct protobuf_field f = {0};

	while (f.number != EPOLL_TARGET)
		if (protobuf_decode_next_field(epoll, &f) <= 0)
			return false;
	*entry = f.bytes;
	return true;
}

/* This avoids reading the fdinfo of an instance whose thousands of other entries take the fast path. */
static bool has_few_unchanged(struct protobuf_reader epoll, pid_t pid, int fd)
{
	struct protobuf_reader entry;
	uint32_t seen[QUICK_MAX];

	for (size_t n = 0; next_entry(&epoll, &entry); n++) {
		struct kcmp_epoll_slot slot = {(uint32_t)fd,
					       (uint32_t)protobuf_get_field(entry, TARGET_FD).value};

		if (n == QUICK_MAX || syscall(SYS_kcmp, pid, getpid(), KCMP_EPOLL_TFD, slot.tfd, &slot) != 0)
			return false;
		for (size_t i = 0; i < n; i++)
			if (seen[i] == slot.tfd)
				return false;
		seen[n] = slot.tfd;
	}
	return true;
}

/* The image has the entries in the order of the fdinfo, but lacks those of the fast path. Returns -1 at the end. */
static int find_number(struct procfs *info, struct protobuf_reader entry)
{
	uint64_t data, inode;
	int number;

	while (procfs_next_line(info))
		if (sscanf(info->line, "tfd: %d events: %*x data: %" SCNx64 " pos:%*d ino:%" SCNx64, &number,
			   &data, &inode) == 3 &&
		    data == protobuf_get_field(entry, TARGET_DATA).value &&
		    inode == protobuf_get_field(entry, TARGET_INODE).value)
			return number;
	return -1;
}

json_t *epoll_original_numbers(struct protobuf_reader epoll, pid_t pid, int fd)
{
	_procfs_ struct procfs info = {0};
	struct protobuf_reader entry;
	json_t *numbers = nullptr;
	char name[32];
	int number;

	if (has_few_unchanged(epoll, pid, fd))
		return nullptr;
	snprintf(name, sizeof(name), "fdinfo/%d", fd);
	info = procfs_open(0, name);
	for (size_t i = 0; next_entry(&epoll, &entry) && (number = find_number(&info, entry)) >= 0; i++) {
		if ((uint64_t)number == protobuf_get_field(entry, TARGET_FD).value)
			continue;
		snprintf(name, sizeof(name), "%zu", i);
		json_object_set_new(numbers = numbers ?: json_object(), name, json_integer(number));
	}
	return numbers;
}
