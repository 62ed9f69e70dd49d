// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the data that another node sends about connections split across nodes. The first byte selects either
 * the saved connection state that accompanies the images, or frames, which are applied to both directions
 * of one proxy endpoint.
 */
#include "tests/fuzz/fuzz.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/protocol/frame.h"
#include "userland/streams/protocol/saved_state.h"

/* Encoding an accepted caller record again must reproduce the input. */
static void call(const struct frame *f)
{
	char text[CALLER_MAX];
	struct greeting g;
	struct caller c;

	if (greeting_read(f->data, f->len, &g) == 0)
		fuzz_check(strlen(g.name) < sizeof(g.name) && strlen(g.server) < sizeof(g.server));
	if (caller_read(f->data, f->len, &c) == 0)
		fuzz_check(caller_write(text, &c) == f->len && memcmp(text, f->data, f->len) == 0);
}

static void act(struct flow_in *in, struct flow_out *out, const struct frame *f)
{
	if (f->kind == FRAME_DATA_IS)
		flow_in_add(in, f->data, f->len);
	else if (f->kind == FRAME_END)
		flow_in_end(in);
	else if (f->kind == FRAME_TAKEN)
		flow_out_acked(out, f->value);
	else if (f->kind == FRAME_START)
		flow_in_resume(in, f->value);
	else if (f->kind == FRAME_QUIESCED)
		flow_out_resume(out, f->value);
	else if (f->kind == FRAME_CLOSED)
		flow_out_close(out);
	else if (f->kind == FRAME_CALL)
		call(f);
	else if (f->kind == FRAME_GONE)
		flow_in_delivered(in, in->waits.len / 2);
}

static void frames(const char *at, size_t len)
{
	struct flow_in in = {0};
	struct flow_out out = {0};
	struct frame f;
	const char *data;
	int n;

	flow_out_add(&out, "0123456789", 10);
	out.end = true;
	while ((n = frame_read(at, len, &f)) > 0) {
		fuzz_check((size_t)n <= len && f.len <= FRAME_DATA);
		act(&in, &out, &f);
		flow_out_next(&out, &data, FRAME_DATA);
		fuzz_check(in.waits.len <= FLOW_WINDOW && out.kept.len <= 10 && out.sent <= out.kept.len);
		fuzz_check(out.base + out.kept.len == 10);
		at += n;
		len -= (size_t)n;
	}
	bytes_free(&in.waits);
	bytes_free(&out.kept);
}

/* Encoding an accepted saved state again must give the same length, unless it has the first format. */
static void saved_state(const char *data, size_t len)
{
	struct bytes text = {0};
	struct saved_state p;

	if (saved_state_read(data, len, &p) == 0) {
		fuzz_check(saved_state_write(&text, &p) == 0 && (text.len == len || data[7] == '1'));
		fuzz_check(p.unread.len <= p.in.base);
	}
	saved_state_free(&p);
	bytes_free(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size && *data % 2)
		frames((const char *)data + 1, size - 1);
	else if (size)
		saved_state((const char *)data + 1, size - 1);
	return 0;
}
