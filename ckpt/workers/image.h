/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The descriptions of the workers. WORKERS_IMAGE has a header and the files, and then each worker with its four
 * arrays, all in the byte order of the node. Workers with the same parent are adjacent. PIDs are those of the
 * application's namespace.
 */
#ifndef SSI_CKPT_WORKERS_IMAGE_H
#define SSI_CKPT_WORKERS_IMAGE_H

#include <fcntl.h>

#include "ckpt/workers/state.h"
#include "ckpt/workers/thread.h"

#define WORKERS_IMAGE "workers.img"
#define WORKERS_MAGIC "SSIWORK1"
/* The target writes these: the path of each file on that node, each with a NUL; and a struct worker_readers. */
#define WORKERS_PATHS	"workers.paths"
#define WORKERS_READERS "workers.readers"

#define WORKER_PAGE	   4096ULL
#define WORKER_ADDRESSES   (1ULL << 47)
#define WORKER_FD_END	   (1U << 30)
#define WORKER_OWN_FDS_MAX 50000 /* they are in flight at once */
/* The target maps the interpreter and its calls here, so neither a worker nor its parent may use these addresses. */
#define WORKER_SCRIPT	  (46ULL << 40)
#define WORKER_SCRIPT_MAX (1ULL << 36)

/* O_LARGEFILE is 0 in the C library. */
#define WORKER_OPEN_FLAGS                                                                               \
	(O_ACCMODE | O_APPEND | O_NONBLOCK | O_SYNC | O_DIRECT | O_DIRECTORY | O_NOFOLLOW | O_NOATIME | \
	 O_CLOEXEC | 0100000)

struct workers_image_header {
	char magic[8];
	uint32_t files, workers;
};

enum worker_file_rule { FILE_KEEPS_OWNER, FILE_IS_LOG, FILE_IS_VIRTUAL };

struct worker_file_record {
	uint64_t size; /* the device number for a device */
	uint32_t mode, uid, gid, rule;
	uint32_t build;	    /* of a mapped file, worker_checksum_elf_first_page(); otherwise 0 */
	uint32_t path_size; /* a multiple of 8 that includes at least one NUL */
	char path[];
};

enum mapping_origin {
	ORIGIN_KEPT,	 /* the parent has the same; adjacent mappings have one record */
	ORIGIN_EXTENDED, /* the kept mapping below has been extended */
	ORIGIN_GROWN,	 /* the kept stack above has grown */
	ORIGIN_ANONYMOUS,
	ORIGIN_FILE,
	ORIGIN_SPECIAL, /* the parent's mapping with the name in `offset` is moved here */
};

struct worker_mapping_record {
	uint64_t start, end, offset;
	uint64_t flags; /* of VMA_CREATED, and VMA_MAY_WRITE for a shared file */
	uint32_t origin, file;
};

/* The comments describe `value`. */
enum descriptor_origin {
	DESCRIPTOR_INHERITED,  /* the parent's fd */
	DESCRIPTOR_DUPLICATE,  /* a lower fd of the worker */
	DESCRIPTOR_FILE,       /* the position */
	DESCRIPTOR_CONNECTION, /* the image of the fast path has the rest */
	DESCRIPTOR_EPOLL,
	DESCRIPTOR_SIGNALFD,  /* the mask */
	DESCRIPTOR_EVENTFD,   /* the counter */
	DESCRIPTOR_SEMAPHORE, /* the counter of an eventfd with EFD_SEMAPHORE */
	DESCRIPTOR_PIPE,      /* the fd of the other end */
};

struct worker_fd_record {
	uint64_t value;
	uint32_t fd, flags, file;
	uint16_t origin, cloexec;
};

struct worker_epoll_entry {
	uint64_t data;
	uint32_t epoll, fd, events, pad;
};

enum run_kind {
	RUN_OWN,       /* the store has these pages */
	RUN_PROTECTED, /* the same, in a mapping that is not writable */
	RUN_DROPPED,   /* the parent has anonymous pages here, and the worker has none */
	RUN_INHERITED, /* only with `verify` */
};

struct worker_page_run {
	uint64_t address;
	uint32_t pages, slot, kind;
	uint32_t checksum; /* with `verify`, the CRC-32C of the contents */
};

#define WORKER_AS_PARENT UINT32_MAX /* in place of the index of a file */

enum worker_flag { WORKER_OWN_OOM_SCORE = 1, WORKER_OWN_CPUS = 2, WORKER_VERIFIES = 4 };

struct worker_process_record {
	struct worker_task task;
	struct worker_thread_context thread;
	uint32_t program, directory;
	uint32_t own_limits; /* a bit for each limit that differs from the parent's */
	uint32_t flags;
	uint32_t mappings, descriptors, entries, runs;
};

/* ---- reading ---- */

struct worker_description {
	const struct worker_process_record *record;
	struct {
		const struct worker_mapping_record *at;
		size_t n;
	} mappings;
	struct {
		const struct worker_fd_record *at;
		size_t n;
	} descriptors;
	struct {
		const struct worker_epoll_entry *at;
		size_t n;
	} entries;
	struct {
		const struct worker_page_run *at;
		size_t n;
	} runs;
};

struct workers_image {
	unsigned char *data;
	VECTOR(const struct worker_file_record *) files;
	VECTOR(struct worker_description) workers;
};

/*
 * Both validate everything except the slots of the runs, and return 0 or -errno. The caller frees the image in
 * either case. `data` is 8-byte aligned, and stays the caller's.
 */
int workers_image_parse(struct workers_image *image, const void *data, size_t size);
int workers_image_load(struct workers_image *image, int images);
void workers_image_free(struct workers_image *image);

/* Returns NULL if the worker lacks this fd. */
const struct worker_fd_record *worker_find_fd_record(const struct worker_description *w, uint64_t fd);

/* Returns a checksum of the first page of an ELF file, which has its build ID, or 0 for another file. */
uint32_t worker_checksum_elf_first_page(int fd);
/* Reads the run's pages from /proc/PID/mem. Returns false if that fails. */
bool worker_checksum_page_run(int memory, const struct worker_page_run *run, uint32_t *checksum);

static inline bool worker_fd_needs_own_open_file(const struct worker_fd_record *d)
{
	return d->origin > DESCRIPTOR_DUPLICATE;
}

#endif
