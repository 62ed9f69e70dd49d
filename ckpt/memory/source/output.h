/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Writes the frames of sender.c. Without lanes, lane 0 stands for the stream itself. output.c also has the functions of
 * sender.h for control frames and errors.
 */
#ifndef SSI_CKPT_MEMORY_OUTPUT_H
#define SSI_CKPT_MEMORY_OUTPUT_H

#include "ckpt/memory/lanes/threads.h"
#include "ckpt/memory/source/sender.h"

void memory_output_begin(int stream, const struct memory_sender_hooks *hooks);
void memory_output_put(unsigned int lane, const void *data, size_t len);
void memory_output_put_header(unsigned int lane, struct memory_stream_frame_header frame);
/* Writes to lane 0, or to the end file of a one-way stream. */
void memory_output_put_at_end(const void *data, size_t len);
/* Runs `work` on all lanes, between MEMORY_SPLIT and MEMORY_JOIN. */
void memory_output_in_parallel(lane_work_fn *work, void *arg);

#endif
