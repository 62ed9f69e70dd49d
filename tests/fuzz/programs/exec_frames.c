// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the frames of netctl exec, with input in pieces of any size. Sending the parsed frames again must
 * reproduce the input, up to an incomplete last frame.
 */
#include "tests/fuzz/fuzz.h"
#include "userland/tools/exec/channel.h"

static void send_again(void *arg, const struct frame *f)
{
	channel_send(arg, f->type, f->data, f->len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct channel c, copy = {.fd = 0}; /* the copy is never pumped */
	struct fuzz_stream s;

	if (fuzz_open(&s, data, size, 8) < 0 || channel_open(&c, s.fd) < 0)
		return 0;
	c.unacknowledged = CHANNEL_WINDOW;
	while (fuzz_next(&s))
		fuzz_check(channel_pump(&c, send_again, &copy) == 0);
	fuzz_check(c.unacknowledged <= CHANNEL_WINDOW);
	fuzz_check(copy.out.len + c.in.len == size);
	fuzz_check(!copy.out.len || memcmp(copy.out.data, data, copy.out.len) == 0);
	buffer_free(&copy.out);
	fuzz_close(&s);
	channel_close(&c);
	return 0;
}
