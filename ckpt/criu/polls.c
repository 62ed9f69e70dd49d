// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps threads waiting in poll(2) across a migration. After a stop, the kernel resumes poll() from the
 * thread's restart block. CRIU cannot save that block and makes the call fail with EINTR, which some
 * programs, such as Varnish's worker, treat as a request to exit. The images are therefore patched to
 * repeat the call with its original timeout. Sleeps and lock waits still get EINTR, because their callers
 * know the remaining time.
 *
 * A thread that was stopped earlier, by a pre-copy iteration or a debugger, is in restart_syscall() instead
 * of poll(). Its kernel stack reveals the original call, but not while the thread is stopped; then only an
 * earlier record can identify it.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/proc/fds.h"
#include "ckpt/criu/fixups.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#ifdef __x86_64__

#define POLL	   7
#define RESTART	   219
#define CALL_BYTES 2 /* length of the syscall instruction */
#define VARINT_MAX 10

enum core_field { CORE_X86 = 2, X86_REGS = 2 };
enum regs_field { REGS_AX = 11, REGS_CALL = 16, REGS_IP = 17, REGS_SP = 20 };

/* ---- finding threads in poll() ---- */

struct wait {
	pid_t tid;
	unsigned long long arg[3], sp, ip;
};

static struct waits {
	struct wait *list;
	size_t n, size; /* size is in bytes */
} known;

static bool is_known(const struct wait *w)
{
	for (size_t i = 0; i < known.n; i++)
		if (memcmp(&known.list[i], w, sizeof(*w)) == 0)
			return true;
	return false;
}

/* Works only while the thread is not stopped. The stack of a stopped thread shows only the stop. */
static bool restarts_poll(pid_t tid)
{
	char path[64], line[128] = "";
	FILE *f;
	bool polls = false;

	snprintf(path, sizeof(path), "/proc/%d/stack", tid);
	f = fopen(path, "re");
	while (f && !polls && fgets(line, sizeof(line), f))
		polls = strstr(line, " do_restart_poll+");
	if (f)
		fclose(f);
	return polls;
}

static void note_thread(struct waits *now, pid_t tid)
{
	struct wait w = {.tid = tid};
	char path[64];
	int call = -1;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/syscall", tid);
	f = fopen(path, "re");
	if (f && fscanf(f, "%d %llx %llx %llx %*s %*s %*s %llx %llx", &call, &w.arg[0], &w.arg[1], &w.arg[2],
			&w.sp, &w.ip) != 6)
		call = -1;
	if (f)
		fclose(f);
	if (call != POLL && (call != RESTART || !(is_known(&w) || restarts_poll(tid))))
		return;
	now->list = grow(now->list, &now->size, now->n * sizeof(w), sizeof(w));
	now->list[now->n++] = w;
}

void ckpt_polls_note(const pid_t *pids)
{
	struct waits now = {0};
	char path[64];
	struct dirent *e;

	for (const pid_t *p = pids; p && *p; p++) {
		DIR *d;

		snprintf(path, sizeof(path), "/proc/%d/task", *p);
		d = opendir(path);
		while (d && (e = readdir(d)))
			if (*e->d_name != '.')
				note_thread(&now, (pid_t)strtol(e->d_name, NULL, 10));
		if (d)
			closedir(d);
	}
	free(known.list);
	known = now;
}

int ckpt_polls_save(const pid_t *pids, const char *dir)
{
	json_t *out = json_object();
	char path[PATH_MAX], tid[16];
	int err;

	ckpt_polls_note(pids);
	for (size_t i = 0; i < known.n; i++) {
		snprintf(tid, sizeof(tid), "%d", fds_inner_pid(known.list[i].tid));
		json_object_set_new(out, tid, json_integer((json_int_t)known.list[i].sp));
	}
	snprintf(path, sizeof(path), "%s/" CKPT_POLLS_FILE, dir);
	err = json_dump_file(out, path, JSON_COMPACT) < 0 ? -EIO : 0;
	json_decref(out);
	return err;
}

/* ---- patching the images ---- */

struct reg {
	uint64_t value;
	unsigned char *at; /* start of the encoded value, which ends before `end` */
	const unsigned char *end;
};

/* Overwrites the varint in place, keeping its encoded length. */
static void set_register(const struct reg *r, uint64_t value)
{
	for (unsigned char *at = r->at; at < r->end; at++, value >>= 7)
		*at = (unsigned char)((value & 0x7f) | (at + 1 < r->end ? 0x80 : 0));
}

/* Returns a nested message. */
static struct rpc_reader nested_message(struct rpc_reader r, unsigned int field)
{
	struct rpc_field f;

	while (rpc_next(&r, &f) > 0)
		if (f.number == field && f.bytes.at)
			return f.bytes;
	return (struct rpc_reader){0};
}

/*
 * If the registers show a poll() that CRIU would fail with a spurious EINTR, rewinds them to repeat the
 * call and returns true.
 */
static bool rewind_poll(struct rpc_reader r, json_t *waits, const char *tid)
{
	struct reg reg[REGS_SP + 1] = {0};
	struct rpc_field f;
	unsigned char *at = (unsigned char *)r.at;
	json_t *sp = json_object_get(waits, tid);

	while (rpc_next(&r, &f) > 0) {
		/* The tag takes one byte for field numbers below 16, and two bytes below 2048. */
		if (f.number <= REGS_SP)
			reg[f.number] = (struct reg){f.value, at + (f.number < 16 ? 1 : 2), r.at};
		at = (unsigned char *)r.at;
	}
	if (reg[REGS_AX].value != (uint64_t)-EINTR || reg[REGS_AX].end - reg[REGS_AX].at != VARINT_MAX ||
	    (reg[REGS_CALL].value != POLL && (reg[REGS_CALL].value != RESTART || !sp ||
					      (uint64_t)json_integer_value(sp) != reg[REGS_SP].value)))
		return false;
	set_register(&reg[REGS_AX], POLL);
	set_register(&reg[REGS_IP], reg[REGS_IP].value - CALL_BYTES);
	return true;
}

static void patch_core_image(int dir, const char *name, const char *tid, json_t *waits)
{
	_free_ unsigned char *data = NULL;
	struct rpc_reader core, regs;

	if (criu_image_only(dir, name, CRIU_IMAGE_CORE, &data, &core) < 0)
		return;
	regs = nested_message(nested_message(core, CORE_X86), X86_REGS);
	if (regs.at && rewind_poll(regs, waits, tid))
		criu_image_replace_only(dir, name, CRIU_IMAGE_CORE, core.at, (size_t)(core.end - core.at));
}

void ckpt_polls_patch(const char *images)
{
	int fd = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC), tid, end;
	DIR *d = fd < 0 ? NULL : fdopendir(fd);
	char path[PATH_MAX], number[16];
	struct dirent *e;
	json_t *waits;

	snprintf(path, sizeof(path), "%s/" CKPT_POLLS_FILE, images);
	waits = json_load_file(path, 0, NULL);
	while (d && (e = readdir(d))) {
		if (sscanf(e->d_name, "core-%d.img%n", &tid, &end) != 1 || e->d_name[end])
			continue;
		snprintf(number, sizeof(number), "%d", tid);
		patch_core_image(fd, e->d_name, number, waits);
	}
	if (d)
		closedir(d);
	json_decref(waits);
}

#else /* on other architectures, poll() returns EINTR */

void ckpt_polls_note(const pid_t *pids)
{
	(void)pids;
}

int ckpt_polls_save(const pid_t *pids, const char *dir)
{
	(void)pids;
	(void)dir;
	return 0;
}

void ckpt_polls_patch(const char *images)
{
	(void)images;
}

#endif
