// SPDX-License-Identifier: GPL-2.0
/*
 * Corrects CRIU's handling of event descriptors:
 *
 *   eventfd   CRIU restores only the low 32 bits of the counter, and not EFD_SEMAPHORE.
 *   epoll     Events that the program has received are reported again, and the settings for busy
 *             polling are lost; see epoll.c. Entries get other fd numbers; see epoll_numbers.c.
 *   timerfd   An absolute timer fires up to a second early, and again if it has already fired. A periodic
 *             timer that has expired is disarmed.
 *   inotify   Unread events are lost. The program gets IN_Q_OVERFLOW instead. Watch numbers are reused.
 *             It also gets that event if it continues from an older state, and so has missed changes.
 *   pipe      The owner and mode are lost, so a program that is not root cannot open its pipe in /dev/fd.
 *             See also pipe_ends.c.
 *   directory A position at the end can lie before some entries of the target's directory.
 *
 * The images show which descriptors need work.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "ckpt/criu/criu_fds.h"
#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/hooks.h"
#include "ckpt/events/events.h"
#include "ckpt/events/parts.h"
#include "ckpt/events/preload.h"
#include "ckpt/proc/fds.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"

#define NS_PER_S	  1000000000LL
#define TFD_IOC_SET_TICKS _IOW('T', 0, uint64_t) /* <linux/timerfd.h> conflicts with <sys/timerfd.h> */

enum eventfd_field { EVENTFD_FLAGS = 2, EVENTFD_COUNTER = 4 };

static struct protobuf_reader part(struct protobuf_reader entry, enum entry_field kind)
{
	return protobuf_get_field(entry, kind).bytes;
}

/*
 * `saved` has one object per file that needs it, under the file's ID. Sets it to `fresh` unless that is NULL.
 */
static json_t *saved_id(json_t *saved, uint64_t id, json_t *fresh)
{
	char key[32];

	snprintf(key, sizeof(key), "file-%llu", (unsigned long long)id);
	if (fresh)
		json_object_set_new(saved, key, fresh);
	return json_object_get(saved, key);
}

static json_t *saved_file(json_t *saved, struct protobuf_reader entry, json_t *fresh)
{
	return saved_id(saved, protobuf_get_field(entry, ENTRY_ID).value, fresh);
}

/* One number for an epoll or inotify instance, or 0. It has its own key, because the object of an inotify instance holds its unread events. */
static uint64_t saved_setting(json_t *saved, struct protobuf_reader entry, uint64_t fresh)
{
	char key[32];

	snprintf(key, sizeof(key), "setting-%llu",
		 (unsigned long long)protobuf_get_field(entry, ENTRY_ID).value);
	if (fresh)
		json_object_set_new(saved, key, json_integer((json_int_t)fresh));
	return (uint64_t)field_int(saved, key);
}

/* ---- timerfd ---- */

static int64_t timer_ns(struct protobuf_reader timer, enum timer_field s, enum timer_field ns)
{
	return (int64_t)(protobuf_get_field(timer, s).value * NS_PER_S + protobuf_get_field(timer, ns).value);
}

static struct timespec timespec_of(int64_t ns)
{
	return (struct timespec){ns / NS_PER_S, ns % NS_PER_S};
}

/* Returns true for an armed timer whose deadline is a time of day. The freeze must not postpone it. */
static bool follows_wall_clock(struct protobuf_reader timer)
{
	uint64_t clock = protobuf_get_field(timer, TIMER_CLOCK).value;

	return (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_ALARM) &&
	       protobuf_get_field(timer, TIMER_SET_FLAGS).value & TFD_TIMER_ABSTIME &&
	       timer_ns(timer, TIMER_S, TIMER_NS) > 0 &&
	       protobuf_get_field(timer, TIMER_S).value < UINT32_MAX;
}

static int save_deadline(json_t *saved, struct protobuf_reader entry, int fd)
{
	struct protobuf_reader timer = part(entry, ENTRY_TIMER);
	struct itimerspec now;
	int64_t left;

	if (timerfd_gettime(fd, &now) < 0)
		return -errno;
	left = now.it_value.tv_sec * NS_PER_S + now.it_value.tv_nsec;
	if (left > timer_ns(timer, TIMER_S, TIMER_NS)) /* the period in the images has ended since */
		left -= timer_ns(timer, TIMER_EACH_S, TIMER_EACH_NS);
	saved_file(saved, entry,
		   json_pack("{sI}", "deadline", (json_int_t)(clock_read_ns(CLOCK_REALTIME) + left)));
	return 0;
}

static int load_deadline(struct protobuf_reader timer, int fd, int64_t deadline)
{
	const struct itimerspec value = {.it_value = timespec_of(deadline),
					 .it_interval =
						 timespec_of(timer_ns(timer, TIMER_EACH_S, TIMER_EACH_NS))};
	uint64_t ticks = protobuf_get_field(timer, TIMER_TICKS).value;

	if (timerfd_settime(fd, (int)protobuf_get_field(timer, TIMER_SET_FLAGS).value, &value, nullptr) < 0)
		return -errno;
	return ticks && ioctl(fd, TFD_IOC_SET_TICKS, &ticks) < 0 ? -errno : 0;
}

/*
 * Makes an absolute timer relative, which CRIU restores correctly. A periodic timer that expired while CRIU
 * was reading it shows no remaining time, and gets the shortest.
 */
static bool patch_timer(json_t *saved, struct protobuf_reader entry, FILE *out)
{
	struct protobuf_reader timer = part(entry, ENTRY_TIMER);
	bool absolute = protobuf_get_field(timer, TIMER_SET_FLAGS).value &&
			!saved_file(saved, entry, nullptr);
	bool expired = protobuf_get_field(timer, TIMER_TICKS).value && !timer_ns(timer, TIMER_S, TIMER_NS) &&
		       timer_ns(timer, TIMER_EACH_S, TIMER_EACH_NS);

	fwrite(timer.at, 1, (size_t)(timer.end - timer.at), out);
	if (absolute)
		protobuf_write_varint_field_to_file(out, TIMER_SET_FLAGS, 0);
	if (expired)
		protobuf_write_varint_field_to_file(out, TIMER_NS, 1);
	return absolute || expired;
}

/* ---- eventfd ---- */

/* The source marks a semaphore with a flag that no eventfd can have. */
static enum entry_field mark_semaphore(void *saved, struct protobuf_reader entry, FILE *out)
{
	struct protobuf_reader counter = part(entry, ENTRY_EVENTFD);

	if (!counter.at || !saved_file(saved, entry, nullptr))
		return ENTRY_NONE;
	fwrite(counter.at, 1, (size_t)(counter.end - counter.at), out);
	protobuf_write_varint_field_to_file(out, EVENTFD_FLAGS,
					    protobuf_get_field(counter, EVENTFD_FLAGS).value | O_DIRECT);
	return ENTRY_EVENTFD;
}

/* Makes CRIU create the eventfd empty, and notes the count for load_one(). */
static bool patch_eventfd(json_t *saved, struct protobuf_reader entry, FILE *out)
{
	struct protobuf_reader counter = part(entry, ENTRY_EVENTFD);
	uint64_t flags = protobuf_get_field(counter, EVENTFD_FLAGS).value,
		 count = protobuf_get_field(counter, EVENTFD_COUNTER).value;

	if (!(flags & O_DIRECT) && count < EVENTFD_SEMAPHORE_MARK)
		return false;
	saved_file(saved, entry, json_pack("{sI}", "count", (json_int_t)count));
	fwrite(counter.at, 1, (size_t)(counter.end - counter.at), out);
	protobuf_write_varint_field_to_file(out, EVENTFD_FLAGS, flags & ~(uint64_t)O_DIRECT);
	protobuf_write_varint_field_to_file(out, EVENTFD_COUNTER,
					    flags & O_DIRECT ? EVENTFD_SEMAPHORE_MARK : 0);
	if (flags & O_DIRECT)
		criu_hooks_require(HOOK_EVENTFD);
	return true;
}

/* ---- pipes ---- */

#define PIPE_INODE 2
#define PIPE_MODE  (S_IFIFO | 0600)

static const char *pipe_key(uint32_t inode, char key[32])
{
	snprintf(key, 32, "pipe-%u", inode);
	return key;
}

void pipe_owner_save(const struct ckpt_process_fd *f, json_t *saved)
{
	const struct stat *st = &f->st;
	char key[32];

	if (strncmp(f->link, "pipe:", strlen("pipe:")) == 0 &&
	    (st->st_uid || st->st_gid || st->st_mode != PIPE_MODE))
		json_object_set_new(saved, pipe_key((uint32_t)st->st_ino, key),
				    json_pack("{sI sI si}", "uid", (json_int_t)st->st_uid, "gid",
					      (json_int_t)st->st_gid, "mode", (int)st->st_mode));
}

static json_t *saved_owner(json_t *saved, struct protobuf_reader entry)
{
	struct protobuf_reader pipe = part(entry, ENTRY_PIPE);
	char key[32];

	return pipe.at ? json_object_get(saved,
					 pipe_key((uint32_t)protobuf_get_field(pipe, PIPE_INODE).value, key))
		       : nullptr;
}

static int load_owner(json_t *owner, int fd)
{
	if (fchown(fd, (uid_t)field_int(owner, "uid"), (gid_t)field_int(owner, "gid")) < 0)
		return -errno;
	return fchmod(fd, (mode_t)field_int(owner, "mode") & 0777) < 0 ? -errno : 0;
}

/* ---- directories ---- */

static bool is_read_directory(struct protobuf_reader entry)
{
	const struct protobuf_reader file = part(entry, ENTRY_FILE);

	return S_ISDIR(protobuf_get_field(file, FILE_MODE).value) &&
	       protobuf_get_field(file, FILE_POSITION).value;
}

bool ckpt_events_directory_is_partly_read(int fd)
{
	const off_t position = lseek(fd, 0, SEEK_CUR);
	_close_ int again = position > 0 ? openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	struct dirent64 entry;

	return again >= 0 && lseek(again, position, SEEK_SET) >= 0 &&
	       getdents64(again, &entry, sizeof(entry)) > 0;
}

static void skip_to_end(int directory)
{
	struct dirent64 entries[64];

	while (getdents64(directory, entries, sizeof(entries)) > 0)
		;
}

/* ---- all descriptors ---- */

static bool may_need_saving(void *saved, struct protobuf_reader entry)
{
	return part(entry, ENTRY_INOTIFY).at || part(entry, ENTRY_EVENTFD).at ||
	       part(entry, ENTRY_EPOLL).at || follows_wall_clock(part(entry, ENTRY_TIMER)) ||
	       pipe_ends_may_need_saving(entry) || is_read_directory(entry);
}

static void save_inotify(json_t *saved, struct protobuf_reader entry, int fd)
{
	int unread = 0;

	saved_setting(saved, entry, inotify_next_watch(fd));
	if (ioctl(fd, FIONREAD, &unread) == 0 && unread)
		saved_file(saved, entry, json_pack("{si}", "unread", unread));
}

static void save_epoll(json_t *saved, struct protobuf_reader entry, pid_t pid, int fd)
{
	saved_setting(saved, entry, epoll_busy_polling(fd));
	saved_file(saved, entry, epoll_save_entries(part(entry, ENTRY_EPOLL), pid, fd));
}

static int save_one(void *saved, struct protobuf_reader entry, const struct ckpt_process_fd *f, int fd)
{
	if (part(entry, ENTRY_TIMER).at)
		return save_deadline(saved, entry, fd);
	if (pipe_ends_may_need_saving(entry))
		return pipe_ends_save(saved, entry, fd);
	if (part(entry, ENTRY_EPOLL).at)
		save_epoll(saved, entry, f->pid, fd);
	else if (part(entry, ENTRY_INOTIFY).at)
		save_inotify(saved, entry, fd);
	else if (is_read_directory(entry))
		saved_file(saved, entry,
			   ckpt_events_directory_is_partly_read(fd) ? nullptr
								    : json_pack("{sb}", "end", true));
	else if (fds_read_fdinfo_number(&(struct ckpt_process_fd){.pid = getpid(), .fd = fd},
					"eventfd-semaphore: %u") > 0)
		saved_file(saved, entry, json_pack("{sb}", "semaphore", true));
	return 0;
}

int notification_fds_save_state(int dir, json_t *saved)
{
	int err = criu_images_for_each_open_file(dir, may_need_saving, save_one, saved);

	return err || !json_object_size(saved) ? err
					       : criu_files_img_rewrite_entries(dir, mark_semaphore, saved);
}

struct loading {
	json_t *saved;
	int dir;
	bool is_stale;
};

static enum entry_field patch_one(void *arg, struct protobuf_reader entry, FILE *out)
{
	const struct loading *l = arg;
	json_t *saved = l->saved;
	enum entry_field stripped;

	if (part(entry, ENTRY_TIMER).at && patch_timer(saved, entry, out))
		return ENTRY_TIMER;
	if (part(entry, ENTRY_EVENTFD).at && patch_eventfd(saved, entry, out))
		return ENTRY_EVENTFD;
	if (part(entry, ENTRY_EPOLL).at &&
	    epoll_patch_entries(part(entry, ENTRY_EPOLL), saved_file(saved, entry, nullptr), out))
		return ENTRY_EPOLL;
	stripped = fasync_strip_from_image_entry(entry, out);
	if (stripped)
		saved_file(saved, entry, json_pack("{sb}", "async", true));
	return pipe_ends_patch_entry(l->dir, saved, entry, out) ?: stripped;
}

int notification_fds_patch_images(int dir, json_t *saved)
{
	return criu_files_img_rewrite_entries(dir, patch_one, &(struct loading){.saved = saved, .dir = dir});
}

/* The flags of a named pipe are in the entry of its path. */
static bool is_async(json_t *saved, struct protobuf_reader entry)
{
	struct protobuf_reader fifo = part(entry, ENTRY_FIFO);
	uint64_t id = fifo.at ? protobuf_get_field(fifo, FIFO_FILE).value
			      : protobuf_get_field(entry, ENTRY_ID).value;

	return fasync_is_set_in_image_entry(entry) || json_object_get(saved_id(saved, id, nullptr), "async");
}

static bool misses_events(const struct loading *l, struct protobuf_reader entry)
{
	constexpr unsigned int INOTIFY_WATCH = 5;

	return l->is_stale && protobuf_get_field(part(entry, ENTRY_INOTIFY), INOTIFY_WATCH).number;
}

static bool needs_loading(void *arg, struct protobuf_reader entry)
{
	const struct loading *l = arg;

	return is_async(l->saved, entry) || misses_events(l, entry) || saved_setting(l->saved, entry, 0) ||
	       saved_owner(l->saved, entry) || pipe_ends_saved_contents(l->saved, entry) ||
	       (saved_file(l->saved, entry, nullptr) && !part(entry, ENTRY_EPOLL).at);
}

static int load_inotify(const struct loading *l, struct protobuf_reader entry, int fd)
{
	const uint32_t next = (uint32_t)saved_setting(l->saved, entry, 0);
	const int err = saved_file(l->saved, entry, nullptr) || misses_events(l, entry)
				? inotify_inject_overflow_event(fd, l->dir)
				: 0;

	return err || !next ? err : inotify_set_next_watch(fd, next);
}

static int load_one(void *arg, struct protobuf_reader entry, const struct ckpt_process_fd *f, int fd)
{
	const struct loading *l = arg;
	json_t *file = saved_file(l->saved, entry, nullptr);
	int err = is_async(l->saved, entry) ? fasync_enable_with_fd_number(fd, f->fd) : 0;

	err = err ?: pipe_ends_restore_contents(l->dir, l->saved, entry, fd);
	if (!err && saved_owner(l->saved, entry))
		return load_owner(saved_owner(l->saved, entry), fd);
	if (!err && part(entry, ENTRY_INOTIFY).at)
		return load_inotify(l, entry, fd);
	if (part(entry, ENTRY_EPOLL).at)
		epoll_set_busy_polling(fd, saved_setting(l->saved, entry, 0));
	if (err || !file)
		return err;
	if (field_true(file, "end"))
		skip_to_end(fd);
	if (part(entry, ENTRY_TIMER).at)
		return load_deadline(part(entry, ENTRY_TIMER), fd, field_int(file, "deadline"));
	return part(entry, ENTRY_EVENTFD).at && eventfd_write(fd, (eventfd_t)field_int(file, "count")) < 0
		       ? -errno
		       : 0;
}

int notification_fds_restore_state(int dir, json_t *saved, bool is_stale)
{
	return criu_images_for_each_open_file(dir, needs_loading, load_one,
					      &(struct loading){saved, dir, is_stale});
}
