// SPDX-License-Identifier: GPL-2.0
/* Fuzz both ends of a shadow's link with what the other node sends. */
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include "ckpt/shadow/link.h"
#include "tests/fuzz/fuzz.h"
#include "userland/lib/util/cleanup.h"

#define STEPS 64

static int receivers[CHANNELS] = {-1, -1, -1};

static int connect_to(int *other)
{
	int ends[2];

	fuzz_check(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
	close_fd(other);
	*other = ends[0];
	return ends[1];
}

static void start(const char *epoch, int streams[CHANNELS])
{
	for (int i = 0; i < CHANNELS; i++)
		streams[i] = connect_to(&receivers[i]);
}

static void committed(int64_t frozen_boot_ms)
{
}

static void offered(void)
{
}

static bool has_memory(void)
{
	return true;
}

static void broken(const char *why)
{
	fuzz_check(why != NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct link_inbox_hooks in_hooks = {start, committed, NULL, has_memory, offered};
	static const struct link_outbox_hooks out_hooks = {NULL, broken};
	_close_ int always = open("/dev/null", O_RDONLY), journal = memfd_create("journal", 0), to_in = -1,
		    to_out = -1;
	struct link_outbox *out = link_outbox_new("{}", -1, -1, &out_hooks);
	struct link_inbox *in = link_inbox_new(journal, &in_hooks);
	char error[CKPT_ERROR_MAX];

	link_inbox_connect(in, connect_to(&to_in));
	link_outbox_connect(out, connect_to(&to_out));
	link_outbox_run(out, always, error);
	fuzz_check(write(to_in, data, size) >= 0 && write(to_out, data, size) >= 0);
	link_outbox_run(out, always, error);
	for (int i = 0; i < STEPS && !link_inbox_run(in, always, error); i++)
		;
	if (!link_inbox_take(in, error))
		link_inbox_run(in, always, error);
	link_inbox_free(in);
	link_outbox_free(out);
	return 0;
}
