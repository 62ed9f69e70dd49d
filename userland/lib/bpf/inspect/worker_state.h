/* SPDX-License-Identifier: GPL-2.0 */
/* Loads the BPF iterators that read worker processes. See ckpt/workers/workers.h. */
#ifndef SSI_WORKER_STATE_H
#define SSI_WORKER_STATE_H

enum worker_reader {
	READER_PROCESS,
	READER_VMAS,
	READER_FDS,
	READER_RUNNING_FDS,
	READER_ATTRIBUTES,
	WORKER_READERS
};

/* The IDs of the programs, which other processes can open while the loader runs. */
struct worker_readers {
	unsigned int id[WORKER_READERS];
};

/* The first call on a node takes tens of milliseconds. Returns NULL if the programs cannot be loaded. */
const struct worker_readers *worker_readers_load(void);

#endif
