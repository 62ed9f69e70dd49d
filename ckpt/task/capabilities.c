// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the capabilities of threads that AppArmor confines. CRIU reads them with capget(), from whose result AppArmor
 * removes all that the profile forbids. The thread would lack them after a change of its profile, so the target replaces
 * the sets in CRIU's image with those of the snapshot.
 */
#include <errno.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/task/state.h"
#include "ckpt/task/tasks.h"
#include "userland/lib/util/system/dirs.h"

enum core_field { CORE_THREAD = 5, THREAD_CREDS = 10 };
enum creds_field { CREDS_PERMITTED = 10, CREDS_EFFECTIVE = 11, CREDS_PROFILE = 15 };

/* A set is a repeated field of two words. */
static void put_set(FILE *to, enum creds_field field, __u64 set)
{
	protobuf_write_varint_field_to_file(to, field, (uint32_t)set);
	protobuf_write_varint_field_to_file(to, field, set >> 32);
}

/* Returns the new message, which the caller frees. */
static char *with_sets(struct protobuf_reader creds, const struct task_thread *thread, size_t *len)
{
	char *text = nullptr;
	FILE *to = must(open_memstream(&text, len));
	struct protobuf_field f;

	for (const unsigned char *at = creds.at; protobuf_decode_next_field(&creds, &f) > 0; at = creds.at)
		if (f.number != CREDS_PERMITTED && f.number != CREDS_EFFECTIVE)
			fwrite(at, (size_t)(creds.at - at), 1, to);
	put_set(to, CREDS_PERMITTED, thread->value[ATTR_CAP_PERMITTED]);
	put_set(to, CREDS_EFFECTIVE, thread->value[ATTR_CAP_EFFECTIVE]);
	return must(fclose(to) == 0 ? text : nullptr);
}

/* `saved` is loaded for the first confined thread. The comparison after the restore reports a thread that is skipped. */
static int patch_core(int dir, const char *name, pid_t tid, struct task_snapshot *saved)
{
	_free_ unsigned char *data = nullptr;
	_free_ char *creds = nullptr, *thread = nullptr, *whole = nullptr;
	struct protobuf_reader core, old_thread, old_creds;
	const struct task_thread *was;
	size_t len = 0;
	int err = criu_image_load_single_entry(dir, name, CRIU_IMAGE_CORE, &data, &core);

	if (err)
		return err;
	old_thread = protobuf_get_field(core, CORE_THREAD).bytes;
	old_creds = protobuf_get_field(old_thread, THREAD_CREDS).bytes;
	if (!protobuf_get_field(old_creds, CREDS_PROFILE).number)
		return 0;
	err = saved->threads ? 0 : task_snapshot_load_from_images(saved, dir);
	was = err ? nullptr : task_snapshot_find_thread(saved, tid);
	if (!was || was->value[ATTR_CAP_PERMITTED] == TASK_UNKNOWN ||
	    was->value[ATTR_CAP_EFFECTIVE] == TASK_UNKNOWN)
		return err;
	creds = with_sets(old_creds, was, &len);
	if (len == (size_t)(old_creds.end - old_creds.at) && !memcmp(creds, old_creds.at, len))
		return 0; /* readdir() may list a replaced image again */
	thread = must(protobuf_copy_replacing_field(old_thread, THREAD_CREDS, creds, len, &len));
	whole = must(protobuf_copy_replacing_field(core, CORE_THREAD, thread, len, &len));
	return criu_image_replace_file_with_one_entry(dir, name, CRIU_IMAGE_CORE, whole, len);
}

int ckpt_tasks_patch_apparmor_caps(const char *images)
{
	_tasks_ saved = {0};
	int err = 0, tid;

	dir_each(e, opendir(images))
		if (!err && sscanf(e.name, "core-%d.img", &tid) == 1)
			err = patch_core(e.dir, e.name, tid, &saved);
	return err;
}
