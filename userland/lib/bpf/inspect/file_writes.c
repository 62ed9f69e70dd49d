// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/bpf/inspect/file_writes.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "file_writes.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/bpf/bpf_log.h"

struct write_tracer {
	struct file_writes *programs;
	struct ring_buffer *ring;
	file_write_fn *fn;
	void *arg;
	__u64 doubts[FILE_DOUBTS]; /* as last read */
};

/* Every call that can change the content of a regular file must be listed. */
static const struct file_writes_state initial = {.calls = {
							 [SYS_close] = FILE_CALL_CLOSE,
							 [SYS_exit_group] = FILE_CALL_CLOSE,
							 [SYS_write] = FILE_CALL_WRITE,
							 [SYS_writev] = FILE_CALL_WRITE,
							 [SYS_sendfile] = FILE_CALL_WRITE,
							 [SYS_pwrite64] = FILE_CALL_PWRITE,
							 [SYS_pwritev] = FILE_CALL_PWRITE,
							 [SYS_pwritev2] = FILE_CALL_PWRITE,
							 [SYS_splice] = FILE_CALL_SPLICE,
							 [SYS_copy_file_range] = FILE_CALL_SPLICE,
							 [SYS_fallocate] = FILE_CALL_FALLOCATE,
							 [SYS_ftruncate] = FILE_CALL_FTRUNCATE,
							 [SYS_ioctl] = FILE_CALL_IOCTL,
							 [SYS_mmap] = FILE_CALL_MMAP,
							 [SYS_mprotect] = FILE_CALL_MPROTECT,
							 [SYS_pkey_mprotect] = FILE_CALL_MPROTECT,
							 [SYS_truncate] = FILE_CALL_TRUNCATE,
#ifdef SYS_open
							 [SYS_open] = FILE_CALL_OPEN,
							 [SYS_creat] = FILE_CALL_OPEN_OTHER,
#endif
							 [SYS_openat] = FILE_CALL_OPENAT,
							 [SYS_open_by_handle_at] = FILE_CALL_OPENAT,
							 [SYS_openat2] = FILE_CALL_OPEN_OTHER,
							 [SYS_io_submit] = FILE_CALL_SUBMIT,
							 [SYS_io_destroy] = FILE_CALL_DESTROY,
							 [SYS_io_uring_enter] = FILE_CALL_OPAQUE,
							 [SYS_io_uring_register] = FILE_CALL_OPAQUE,
						 }};

static int on_report(void *tracer, void *data, size_t size)
{
	struct write_tracer *w = tracer;

	w->fn(w->arg, data);
	return 0;
}

static bool configure(struct file_writes *programs, const char *cgroup)
{
	_close_ int dir = open(cgroup, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct file_writes_state state = initial;
	const __u32 zero = 0;
	struct stat ns;

	if (dir < 0 || stat("/proc/self/ns/pid", &ns) < 0)
		return false;
	state.page_shift = (__u32)__builtin_ctz((unsigned int)getpagesize());
	state.reader = (__u32)ns.st_ino;
	return bpf_map_update_elem(programs->maps.state.map_fd, &zero, &state, BPF_ANY) == 0 &&
	       bpf_map_update_elem(programs->maps.cgroup.map_fd, &zero, &dir, BPF_ANY) == 0;
}

struct write_tracer *file_writes_open(const char *cgroup, file_write_fn *fn, void *arg)
{
	struct write_tracer *w = must(malloc(sizeof(*w)));

	bpf_log_begin();
	*w = (struct write_tracer){.programs = light_skeleton_load(file_writes), .fn = fn, .arg = arg};
	if (w->programs && configure(w->programs, cgroup))
		w->ring = ring_buffer__new(w->programs->maps.writes.map_fd, on_report, w, nullptr);
	/* A call whose start is recorded must not end unseen. */
	if (w->ring && file_writes__pid_is_reused__attach(w->programs) > 0 &&
	    file_writes__call_ends__attach(w->programs) > 0 &&
	    file_writes__call_starts__attach(w->programs) > 0)
		return w;
	file_writes_close(w);
	return nullptr;
}

void file_writes_close(struct write_tracer *w)
{
	if (!w)
		return;
	ring_buffer__free(w->ring);
	file_writes__destroy(w->programs);
	free(w);
}

unsigned int file_writes_read(struct write_tracer *w)
{
	struct file_writes_state state;
	unsigned int doubts = 0;
	const __u32 zero = 0;

	/* A doubt can refer to any earlier report, so those must be read after it. */
	if (bpf_map_lookup_elem(w->programs->maps.state.map_fd, &zero, &state) < 0 ||
	    ring_buffer__consume(w->ring) < 0)
		return 1U << FILE_DOUBT_LOST;
	for (int i = 0; i < FILE_DOUBTS; i++) {
		doubts |= (unsigned int)(state.doubts[i] != w->doubts[i]) << i;
		w->doubts[i] = state.doubts[i];
	}
	return doubts;
}

bool file_writes_traces(const struct write_tracer *w, pid_t pid)
{
	__u8 value;

	return bpf_map_lookup_elem(w->programs->maps.traced.map_fd, &pid, &value) == 0;
}

__u32 file_writes_truncation(const struct write_tracer *w, __u64 size)
{
	__u32 number = 0;

	bpf_map_lookup_elem(w->programs->maps.lengths.map_fd, &size, &number);
	return number;
}

bool file_writes_report_dirty_pages(struct write_tracer *w, __u64 inode)
{
	return (w->programs->links.page_becomes_dirty_fd > 0 ||
		file_writes__page_becomes_dirty__attach(w->programs) > 0) &&
	       bpf_map_update_elem(w->programs->maps.mapped.map_fd, &inode, &(__u8){1}, BPF_ANY) == 0;
}

void file_writes_ignore_dirty_pages(struct write_tracer *w, __u64 inode)
{
	bpf_map_delete_elem(w->programs->maps.mapped.map_fd, &inode);
}

bool file_writes_sees_io_destroy(const struct write_tracer *w)
{
	struct file_writes_state state;

	return bpf_map_lookup_elem(w->programs->maps.state.map_fd, &(__u32){0}, &state) < 0 ||
	       state.destructions;
}
