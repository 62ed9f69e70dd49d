/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The parts of events.c. Each adds its own key to `saved`, a JSON object that travels with the images, and
 * only if it has something to save. `dir` is the image directory. Functions that return int return 0 or
 * -errno.
 */
#ifndef SSI_CKPT_EVENTS_PARTS_H
#define SSI_CKPT_EVENTS_PARTS_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/proc/fds.h"

/* descriptors.c: eventfd, epoll, timerfd, inotify, pipes and directories. Images are stale if they are a checkpoint or a shadow's. */
void pipe_owner_save(const struct ckpt_process_fd *f, json_t *saved);
int notification_fds_save_state(int dir, json_t *saved);
int notification_fds_patch_images(int dir, json_t *saved);
int notification_fds_restore_state(int dir, json_t *saved, bool is_stale);

/*
 * epoll.c and epoll_numbers.c. `epoll` is the message in files.img, and `fd` a duplicate of the instance.
 * epoll_save_entries() returns {FD: RECEIVED EVENTS, "numbers": epoll_original_numbers()}, or NULL if that is empty.
 * epoll_patch_entries() returns true if it has written a new message.
 */
enum epoll_field { EPOLL_TARGET = 4 };
enum target_field { TARGET_ID = 1, TARGET_FD, TARGET_EVENTS, TARGET_DATA, TARGET_INODE = 6 };
json_t *epoll_save_entries(struct protobuf_reader epoll, pid_t pid, int fd);
bool epoll_patch_entries(struct protobuf_reader epoll, json_t *entries, FILE *out);
/* Returns {INDEX: NUMBER} for the entries that have another number in the image, or NULL. */
json_t *epoll_original_numbers(struct protobuf_reader epoll, pid_t pid, int fd);
/* The value is a struct epoll_params, or 0 for the defaults. */
uint64_t epoll_busy_polling(int fd);
void epoll_set_busy_polling(int fd, uint64_t params);

/* async.c. fasync_strip_from_image_entry() is a callback for criu_files_img_rewrite_entries(); fasync_is_set_in_image_entry() covers the other files. */
enum entry_field fasync_strip_from_image_entry(struct protobuf_reader entry, FILE *out);
bool fasync_is_set_in_image_entry(struct protobuf_reader entry);
int fasync_enable_with_fd_number(int fd, int number);

/*
 * pipe_ends.c. pipe_ends_patch_entry() continues the message in `out`, if there is one, and returns its type or
 * ENTRY_NONE. pipe_ends_saved_contents() returns NULL unless the entry is a pipe without a reader.
 */
bool pipe_ends_may_need_saving(struct protobuf_reader entry);
int pipe_ends_save(json_t *saved, struct protobuf_reader entry, int fd);
enum entry_field pipe_ends_patch_entry(int dir, json_t *saved, struct protobuf_reader entry, FILE *out);
json_t *pipe_ends_saved_contents(json_t *saved, struct protobuf_reader entry);
int pipe_ends_restore_contents(int dir, json_t *saved, struct protobuf_reader entry, int writer);

/* inotify.c. The number of the next watch is 0 if it is unknown or the first. */
uint32_t inotify_next_watch(int inotify);
int inotify_set_next_watch(int inotify, uint32_t next);
/* Queues IN_Q_OVERFLOW, using a temporary file in `dir`. */
int inotify_inject_overflow_event(int inotify, int dir);

/* timers.c: interval timers, POSIX timers and resource limits. */
int process_timers_patch_images(int dir);

/* pty_data.c. The other steps do nothing unless pty_unread_data_record_fd_if_pty() finds a pseudoterminal. */
void pty_unread_data_record_fd_if_pty(const struct ckpt_process_fd *f);
void pty_unread_data_read_from_terminals(const pid_t *pids);
int pty_unread_data_add_to_saved_state(json_t *saved);
void pty_unread_data_patch_images(int dir, json_t *saved);
int pty_unread_data_restore(json_t *saved);

/*
 * mqueues.c. mqueues_mount_filesystem() and mqueues_restore_queues() act on the caller's IPC namespace. mqueues_mark_fd_external() adds
 * CRIU's key to `external` if the descriptor is a queue.
 */
int mqueues_mount_filesystem(void);
void mqueues_mark_fd_external(const struct ckpt_process_fd *f, json_t *external);
int mqueues_save_queues(json_t *saved);
int mqueues_patch_images(int dir, json_t *saved);
int mqueues_restore_queues(json_t *saved);

/* proc_files.c. procfs_fds_save_as_external() adds CRIU's key to `external` if CRIU could not open the file again. */
void procfs_fds_save_as_external(const struct ckpt_process_fd *f, json_t *external, json_t *saved);
int procfs_fds_patch_images(int dir, json_t *saved);

/* ping_sockets.c */
int ping_sockets_patch_images(int dir);
int ping_sockets_rebind_after_restore(int dir);

/* next_pid.c. `root` is a process of the application. */
void next_pid_save(json_t *saved, pid_t root);
void next_pid_restore(json_t *saved, pid_t root);

/* sysv.c, in the caller's IPC namespace. */
void sysv_save(json_t *saved);
int sysv_restore(json_t *saved);

/* saved.c: helpers for `saved`. saved_state_append_to_json_array() takes the reference to `item`. */
void saved_state_append_to_json_array(json_t *saved, const char *key, json_t *item);
/* Makes CRIU dump the file as an external one. Returns the key, which `external` owns. */
json_t *criu_external_list_add_fd(const struct ckpt_process_fd *f, json_t *external);
json_t *saved_state_encode_bytes(const void *data, size_t len);
/* The caller frees the result. Returns NULL if `text` is invalid. */
unsigned char *saved_state_decode_bytes(const json_t *text, size_t *len);

#endif
