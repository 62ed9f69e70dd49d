/* SPDX-License-Identifier: GPL-2.0 */
/* Interface between file_writes.bpf.c and userland/lib/bpf/inspect/file_writes.c. */
#ifndef SSI_BPF_FILE_WRITES_H
#define SSI_BPF_FILE_WRITES_H

#include <linux/types.h>

#define FILE_CALLS     512 /* system call numbers */
#define FILE_WRITE_END (~0ULL)

/* The way in which a system call can change the content of a file. Arguments are numbered from 0. */
enum file_call {
	FILE_CALL_NONE,
	FILE_CALL_CLOSE,     /* changes nothing, but causes a fanotify event */
	FILE_CALL_WRITE,     /* at the position of fd 0 */
	FILE_CALL_PWRITE,    /* to fd 0, at the offset in argument 3, which may be -1 */
	FILE_CALL_SPLICE,    /* to fd 2, at its position unless argument 3 points to an offset */
	FILE_CALL_FALLOCATE, /* the remaining names are those of the calls */
	FILE_CALL_FTRUNCATE,
	FILE_CALL_IOCTL,
	FILE_CALL_MMAP,
	FILE_CALL_MPROTECT,
	FILE_CALL_TRUNCATE,
	FILE_CALL_OPEN,
	FILE_CALL_OPENAT,
	FILE_CALL_OPEN_OTHER, /* the flags are not in a register */
	FILE_CALL_SUBMIT,     /* io_submit() */
	FILE_CALL_DESTROY,    /* io_destroy() */
	FILE_CALL_OPAQUE,     /* can start writes that the tracer does not see */
};

/* Events that cannot be attributed to one file. */
enum file_doubt {
	FILE_DOUBT_LOST,	/* the ring buffer was full */
	FILE_DOUBT_UNNAMED,	/* some file has changed, and fanotify has reported that */
	FILE_DOUBT_UNPROTECTED, /* a shared mapping may have become writable */
	FILE_DOUBT_SUBMITTED,	/* an unknown AIO write may be in flight */
	FILE_DOUBT_BLIND,	/* further writes may go unseen: io_uring, or 32-bit code */
	FILE_DOUBTS
};

struct file_writes_state {
	__u64 doubts[FILE_DOUBTS];		    /* counters */
	__u64 truncations_begun, truncations_ended; /* calls of truncate() */
	__u64 destructions;			    /* calls of io_destroy() in progress */
	__u32 page_shift;
	__u32 reader;		/* the PID namespace whose PIDs index the map `traced` */
	__u8 calls[FILE_CALLS]; /* enum file_call */
};

enum file_write_kind {
	FILE_WRITE_RANGE, /* the range need not cover what was appended */
	FILE_WRITE_ANYWHERE,
	FILE_WRITE_MAPPED,	     /* a shared, writable mapping */
	FILE_WRITE_MAPPED_READ_ONLY, /* a shared mapping that mprotect() could make writable */
	FILE_WRITE_UNTRACKED,	     /* another program submits AIO writes, of which fanotify says nothing */
	FILE_WRITE_SUBMITTED,	     /* no file: the io_submit() of `submitter` has returned */
};

/* Names a file. Two files with one key only cause needless work. `device` is major << 20 | minor. */
static inline __u64 file_key(__u32 device, __u64 inode)
{
	return device * 0x9e3779b97f4a7c15ULL ^ inode;
}

struct file_write {
	__u64 inode; /* file_key() */
	__u64 from, to;
	__u32 kind;
	__u32 submitter;  /* 0, or the thread that is about to submit this write with AIO */
	__u32 truncation; /* the entry of the map `lengths` for the file's size before the write, or 0 */
	__u32 process;	  /* of the submitter, in the PID namespace of the reader */
};

#endif
