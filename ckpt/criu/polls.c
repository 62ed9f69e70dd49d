// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps threads waiting in poll(2) when the images come from an older release, which does not record blocked
 * calls (ckpt/events/calls/blocked_calls.c). CRIU makes the call fail with EINTR, which some programs, such as
 * Varnish's worker, treat as a request to exit. The images are therefore patched to repeat the call with its
 * original timeout. A thread that was stopped before is in restart_syscall(), and only the stack pointer in
 * CKPT_POLLS_FILE identifies its call.
 */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/criu/fixups.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"

#ifdef __x86_64__

#define POLL	   7
#define RESTART	   219
#define CALL_BYTES 2 /* length of the syscall instruction */
#define VARINT_MAX 10

enum core_field { CORE_X86 = 2, X86_REGS = 2 };
enum regs_field { REGS_AX = 11, REGS_CALL = 16, REGS_IP = 17, REGS_SP = 20 };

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
static struct protobuf_reader nested_message(struct protobuf_reader r, unsigned int field)
{
	struct protobuf_field f;

	while (protobuf_decode_next_field(&r, &f) > 0)
		if (f.number == field && f.bytes.at)
			return f.bytes;
	return (struct protobuf_reader){0};
}

/*
 * If the registers show a poll() that CRIU would fail with a spurious EINTR, rewinds them to repeat the
 * call and returns true.
 */
static bool rewind_poll(struct protobuf_reader r, json_t *waits, const char *tid)
{
	struct reg reg[REGS_SP + 1] = {0};
	struct protobuf_field f;
	unsigned char *at = (unsigned char *)r.at;
	json_t *sp = json_object_get(waits, tid);

	while (protobuf_decode_next_field(&r, &f) > 0) {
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
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader core, regs;

	if (criu_image_load_single_entry(dir, name, CRIU_IMAGE_CORE, &data, &core) < 0)
		return;
	regs = nested_message(nested_message(core, CORE_X86), X86_REGS);
	if (regs.at && rewind_poll(regs, waits, tid))
		criu_image_replace_file_with_one_entry(dir, name, CRIU_IMAGE_CORE, core.at,
						       (size_t)(core.end - core.at));
}

void ckpt_patch_interrupted_polls_in_images(const char *images)
{
	int tid, end;
	char path[PATH_MAX], number[16];
	json_t *waits;

	snprintf(path, sizeof(path), "%s/" CKPT_POLLS_FILE, images);
	waits = json_load_file(path, 0, nullptr);
	dir_each(e, opendir(images)) {
		if (sscanf(e.name, "core-%d.img%n", &tid, &end) != 1 || e.name[end])
			continue;
		snprintf(number, sizeof(number), "%d", tid);
		patch_core_image(e.dir, e.name, number, waits);
	}
	json_decref(waits);
}

#else /* on other architectures, poll() returns EINTR */

void ckpt_patch_interrupted_polls_in_images(const char *images)
{
}

#endif
