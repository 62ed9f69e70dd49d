// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates the POSIX message queues that no process has open, which CRIU does not see. A queue can only be read
 * by receiving its messages, so they are sent again at once, in the same order.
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
#include "userland/lib/util/cleanup.h"

/* Unmounting is slow, so the mount is made before the freeze and kept until the worker exits. */
int mqueues_mount(void)
{
	_close_ int context = fsopen("mqueue", FSOPEN_CLOEXEC);
	int mount = -1;

	if (context >= 0 && fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0) == 0)
		mount = fsmount(context, FSMOUNT_CLOEXEC, 0);
	return mount < 0 ? -errno : mount;
}

static int send_all(mqd_t queue, json_t *messages)
{
	for (size_t i = 0, len; i < json_array_size(messages); i++) {
		json_t *message = json_array_get(messages, i);
		_free_ unsigned char *text = saved_to_bytes(json_object_get(message, "text"), &len);

		if (!text)
			return -EPROTO;
		if (mq_send(queue, (char *)text, len, (unsigned int)saved_int(message, "priority")) < 0)
			return -errno;
	}
	return 0;
}

static int save_queue(int mount, const char *name, json_t *saved)
{
	_close_ int queue = openat(mount, name, O_RDWR | O_NONBLOCK | O_CLOEXEC);
	_free_ char *text = NULL;
	unsigned int priority;
	struct mq_attr attr;
	json_t *messages;
	struct stat st;
	ssize_t n;

	if (queue < 0 || fstat(queue, &st) < 0 || mq_getattr(queue, &attr) < 0 ||
	    !(text = malloc((size_t)attr.mq_msgsize)))
		return -errno;
	messages = json_array();
	while ((n = mq_receive(queue, text, (size_t)attr.mq_msgsize, &priority)) >= 0)
		json_array_append_new(messages,
				      json_pack("{so si}", "text", saved_from_bytes(text, (size_t)n),
						"priority", (int)priority));
	saved_append(saved, "mqueues",
		     json_pack("{so si sI sI sI sI sO}", "name", saved_from_bytes(name, strlen(name)), "mode",
			       (int)(st.st_mode & ALLPERMS), "uid", (json_int_t)st.st_uid, "gid",
			       (json_int_t)st.st_gid, "capacity", (json_int_t)attr.mq_maxmsg, "size",
			       (json_int_t)attr.mq_msgsize, "messages", messages));
	n = send_all(queue, messages);
	json_decref(messages);
	return (int)n;
}

int mqueues_save(int mount, json_t *saved)
{
	int fd = openat(mount, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *d = fd < 0 ? NULL : fdopendir(fd);
	int err = d ? 0 : -errno;
	struct dirent *e;

	while (!err && d && (e = readdir(d)))
		if (e->d_type == DT_REG)
			err = save_queue(mount, e->d_name, saved);
	if (d)
		closedir(d);
	return err;
}

static int load_queue(json_t *q)
{
	struct mq_attr attr = {.mq_maxmsg = saved_int(q, "capacity"), .mq_msgsize = saved_int(q, "size")};
	size_t len;
	_free_ unsigned char *name = saved_to_bytes(json_object_get(q, "name"), &len);
	char path[NAME_MAX + 2];
	_close_ int queue = -1;

	if (!name || len > NAME_MAX)
		return -EPROTO;
	snprintf(path, sizeof(path), "/%.*s", (int)len, name);
	queue = mq_open(path, O_WRONLY | O_CREAT | O_EXCL | O_NONBLOCK | O_CLOEXEC, 0, &attr);
	if (queue < 0 || fchown(queue, (uid_t)saved_int(q, "uid"), (gid_t)saved_int(q, "gid")) < 0 ||
	    fchmod(queue, (mode_t)saved_int(q, "mode")) < 0)
		return -errno;
	return send_all(queue, json_object_get(q, "messages"));
}

int mqueues_load(json_t *saved)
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
