/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The parts of events.c. Each adds its own key to `saved`, a JSON object that travels with the images, and
 * only if it has something to save. `dir` is the image directory. Functions that return int return 0 or
 * -errno.
 */
#ifndef SSI_CKPT_EVENTS_PARTS_H
#define SSI_CKPT_EVENTS_PARTS_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/proc/fds.h"

/* descriptors.c: eventfd, epoll, timerfd and inotify. */
int descriptors_save(int dir, json_t *saved);
int descriptors_patch(int dir, json_t *saved);
int descriptors_load(int dir, json_t *saved);

/*
 * epoll.c. `epoll` is the message in files.img. epoll_received_edges() returns {FD: EVENTS} or NULL, and
 * epoll_patch() returns true if it has written a new message.
 */
bool epoll_has_edges(struct rpc_reader epoll);
json_t *epoll_received_edges(struct rpc_reader epoll, pid_t pid, int fd);
bool epoll_patch(struct rpc_reader epoll, json_t *edges, FILE *out);

/* async.c. fasync_strip_flag() is a callback for criu_files_rewrite(); fasync_is_set() covers the other files. */
enum entry_field fasync_strip_flag(struct rpc_reader entry, FILE *out);
bool fasync_is_set(struct rpc_reader entry);
int fasync_enable(int fd, int number);

/* inotify.c: queues IN_Q_OVERFLOW, using a temporary file in `dir`. */
int inotify_queue_overflow_event(int inotify, int dir);

/* timers.c: interval timers and POSIX timers. */
int timers_patch(int dir);

/* pty_data.c. The other steps do nothing unless pty_data_prepare_restore() finds a pseudoterminal. */
void pty_data_prepare_restore(const struct ckpt_fd *f);
void pty_data_take(const pid_t *pids);
int pty_data_save(json_t *saved);
void pty_data_patch(int dir, json_t *saved);
int pty_data_load(json_t *saved);

/*
 * mqueues.c. mqueues_mount() and mqueues_load() act on the caller's IPC namespace. mqueues_find() adds
 * CRIU's key to `external` if the descriptor is a queue.
 */
int mqueues_mount(void);
void mqueues_find(const struct ckpt_fd *f, json_t *external);
int mqueues_save(json_t *saved);
int mqueues_patch(int dir, json_t *saved);
int mqueues_load(json_t *saved);

/* proc_files.c. proc_files_save() adds CRIU's key to `external` if CRIU could not open the file again. */
void proc_files_save(const struct ckpt_fd *f, json_t *external, json_t *saved);
int proc_files_patch(int dir, json_t *saved);

/* ping_sockets.c */
int ping_sockets_patch(int dir);
int ping_sockets_load(int dir);

/* sysv.c, in the caller's IPC namespace. */
void sysv_save(json_t *saved);
int sysv_load(json_t *saved);

/* saved.c: helpers for `saved`. saved_state_append() takes the reference to `item`. */
void saved_state_append(json_t *saved, const char *key, json_t *item);
/* Makes CRIU dump the file as an external one. Returns the key, which `external` owns. */
json_t *saved_state_external_key(const struct ckpt_fd *f, json_t *external);
json_t *saved_state_encode_bytes(const void *data, size_t len);
/* The caller frees the result. Returns NULL if `text` is invalid. */
unsigned char *saved_state_decode_bytes(const json_t *text, size_t *len);

#endif
