// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates POSIX message queues, which CRIU does not know. A queue can only be read by receiving its
 * messages, so they are sent again at once, in the same order.
 *
 * CRIU dumps an open queue as an external file, under a key. The target replaces the key with a description,
 * from which ckpt/preload/files/mqueue.c creates the queue. An unlinked queue has a temporary name meanwhile.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <mqueue.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/events/parts.h"
#include "ckpt/events/preload.h"
#include "ckpt/proc/mqueue_fd.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

#define UNLINKED_NAME ".netssi-unlinked-"
#define KEY_MAX	      64

static int queues = -1;	    /* mount of the application's queues */
static json_t *open_queues; /* {INODE: {"key": CRIU's key, "fd": our descriptor}} */

/* Unmounting is slow, so the mount is made before the freeze and kept until the worker exits. */
int mqueues_mount_filesystem(void)
{
	_close_ int context = fsopen("mqueue", FSOPEN_CLOEXEC);

	if (context >= 0 && fsconfig(context, FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) == 0)
		queues = fsmount(context, FSMOUNT_CLOEXEC, 0);
	return queues < 0 ? -errno : 0;
}

static const char *inode_text(ino_t inode, char text[KEY_MAX])
{
	snprintf(text, KEY_MAX, "%llu", (unsigned long long)inode);
	return text;
}

void mqueues_mark_fd_external(const struct ckpt_process_fd *f, json_t *external)
{
	char inode[KEY_MAX];
	struct stat own;

	if (!is_mqueue(f->pid, f->fd, &f->st) || fstat(queues, &own) < 0 || own.st_dev != f->st.st_dev ||
	    json_object_get(open_queues, inode_text(f->st.st_ino, inode)))
		return;
	open_queues = open_queues ?: json_object();
	json_object_set_new(open_queues, inode,
			    json_pack("{sO si}", "key", criu_external_list_add_fd(f, external), "fd",
				      mqueue_reopen(f->pid, f->fd)));
}

static int send_all(mqd_t queue, json_t *messages)
{
	for (size_t i = 0, len; i < json_array_size(messages); i++) {
		json_t *message = json_array_get(messages, i);
		_free_ unsigned char *text = saved_state_decode_bytes(json_object_get(message, "text"), &len);

		if (!text)
			return -EPROTO;
		if (mq_send(queue, (char *)text, len, (unsigned int)field_int(message, "priority")) < 0)
			return -errno;
	}
	return 0;
}

static int save_queue(int queue, const char *name, json_t *saved)
{
	char inode[KEY_MAX];
	_free_ char *text = nullptr;
	unsigned int priority;
	struct mq_attr attr;
	json_t *messages;
	struct stat st;
	ssize_t n;

	if (queue < 0 || fstat(queue, &st) < 0 || mq_getattr(queue, &attr) < 0)
		return -errno;
	text = must(malloc((size_t)attr.mq_msgsize)); /* the kernel limits it to 16 MiB */
	if (mqueue_notifies(queue))		      /* registered since the check */
		return -EBUSY;
	messages = json_array();
	while ((n = mq_receive(queue, text, (size_t)attr.mq_msgsize, &priority)) >= 0)
		json_array_append_new(messages,
				      json_pack("{so si}", "text", saved_state_encode_bytes(text, (size_t)n),
						"priority", (int)priority));
	saved_state_append_to_json_array(
		saved, "mqueues",
		json_pack(
			"{so si sI sI sI sI sO sb sO*}", "name", saved_state_encode_bytes(name, strlen(name)),
			"mode", (int)(st.st_mode & ALLPERMS), "uid", (json_int_t)st.st_uid, "gid",
			(json_int_t)st.st_gid, "capacity", (json_int_t)attr.mq_maxmsg, "size",
			(json_int_t)attr.mq_msgsize, "messages", messages, "unlinked", !st.st_nlink, "key",
			json_object_get(json_object_get(open_queues, inode_text(st.st_ino, inode)), "key")));
	n = send_all(queue, messages);
	json_decref(messages);
	return (int)n;
}

static int save_named(json_t *saved)
{
	int fd = openat(queues, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *d = fd < 0 ? nullptr : fdopendir(fd);
	int err = d ? 0 : -errno;
	struct dirent *e;

	while (!err && d && (e = readdir(d))) {
		_close_ int queue = -1;

		if (e->d_type != DT_REG)
			continue;
		queue = openat(queues, e->d_name, O_RDWR | O_NONBLOCK | O_CLOEXEC);
		err = save_queue(queue, e->d_name, saved);
	}
	if (d)
		closedir(d);
	return err;
}

int mqueues_save_queues(json_t *saved)
{
	int err = queues < 0 ? 0 : save_named(saved);
	const char *inode;
	json_t *q;

	json_object_foreach(open_queues, inode, q)
	{
		int queue = (int)field_int(q, "fd");
		char name[KEY_MAX];
		struct stat st;

		snprintf(name, sizeof(name), UNLINKED_NAME "%s", inode);
		if (!err && (fstat(queue, &st) < 0 || !st.st_nlink))
			err = save_queue(queue, name, saved);
	}
	return err;
}

/* ---- restore ---- */

static bool name_of(json_t *q, char path[NAME_MAX + 2])
{
	size_t len;
	_free_ unsigned char *name = saved_state_decode_bytes(json_object_get(q, "name"), &len);

	return name && len <= NAME_MAX && snprintf(path, NAME_MAX + 2, "/%.*s", (int)len, name) > 1;
}

static enum entry_field describe_queue(void *by_key, struct protobuf_reader entry, FILE *out)
{
	struct protobuf_reader file = protobuf_get_field(entry, ENTRY_FILE).bytes,
			       key = protobuf_get_field(file, FILE_NAME).bytes;
	json_t *q = key.at ? json_object_getn(by_key, (const char *)key.at, (size_t)(key.end - key.at))
			   : nullptr;
	char name[NAME_MAX + 2], path[NAME_MAX + 2 * KEY_MAX];
	struct protobuf_writer more;

	if (!q || !name_of(q, name))
		return ENTRY_NONE;
	/* CRIU drops the first character, which is normally a slash. */
	snprintf(path, sizeof(path), "?" MQUEUE_PREFIX "%ld:%ld:%o:%s", (long)field_int(q, "capacity"),
		 (long)field_int(q, "size"), (unsigned int)field_int(q, "mode"), name);
	more = (struct protobuf_writer){0};
	protobuf_put_string_field(&more, FILE_NAME, path);
	protobuf_put_varint_field(&more, FILE_EXTERNAL, 0);
	fwrite(file.at, 1, (size_t)(file.end - file.at), out);
	fwrite(more.data, 1, more.len, out);
	return ENTRY_FILE;
}

int mqueues_patch_images(int dir, json_t *saved)
{
	json_t *all = json_object_get(saved, "mqueues"), *by_key = json_object();
	int err;

	for (size_t i = 0; i < json_array_size(all); i++)
		json_object_set(by_key, field_string(json_array_get(all, i), "key"), json_array_get(all, i));
	err = json_object_size(by_key) ? criu_files_img_rewrite_entries(dir, describe_queue, by_key) : 0;
	json_decref(by_key);
	return err;
}

static int load_queue(json_t *q)
{
	struct mq_attr attr = {.mq_maxmsg = field_int(q, "capacity"), .mq_msgsize = field_int(q, "size")};
	char name[NAME_MAX + 2];
	_close_ int queue = -1;

	if (!name_of(q, name))
		return -EPROTO;
	queue = mq_open(name, O_WRONLY | O_CREAT | O_NONBLOCK | O_CLOEXEC, 0, &attr);
	if (queue < 0 || fchown(queue, (uid_t)field_int(q, "uid"), (gid_t)field_int(q, "gid")) < 0 ||
	    fchmod(queue, (mode_t)field_int(q, "mode")) < 0 ||
	    (field_true(q, "unlinked") && mq_unlink(name) < 0))
		return -errno;
	return send_all(queue, json_object_get(q, "messages"));
}

int mqueues_restore_queues(json_t *saved)
{
	const struct rlimit unlimited = {RLIM_INFINITY, RLIM_INFINITY};
	json_t *all = json_object_get(saved, "mqueues");
	int err = 0;

	if (all) /* the queues of all users now count towards the worker's limit */
		setrlimit(RLIMIT_MSGQUEUE, &unlimited);
	for (size_t i = 0; !err && i < json_array_size(all); i++)
		err = load_queue(json_array_get(all, i));
	return err;
}
