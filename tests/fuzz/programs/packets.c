// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the frames in which another node tunnels loopback packets. Encoding an accepted frame again must
 * reproduce the input.
 */
#include "tests/fuzz/fuzz.h"
#include "userland/streams/protocol/channel_message.h"
#include "userland/streams/protocol/datagram.h"
#include "userland/streams/protocol/fragments.h"
#include "userland/streams/protocol/packet_frame.h"

static void check_datagram(const struct packet_frame *f)
{
	char answer[DATAGRAM_REFUSAL];
	struct datagram d, is;

	if (datagram_read(f->data, f->len, &d) < 0 || d.refusal)
		return;
	fuzz_check(datagram_read(answer, datagram_refuse(f->data, f->len, answer), &is) == 0 && is.refusal);
}

static void check_packet(const struct packet_frame *f)
{
	char again[PACKET_SHORT];
	struct packet p, is;

	if (packet_read(f->data, f->len, &p) < 0)
		return;
	fuzz_check(packet_read(again, packet_write(&p, again), &is) == 0);
	fuzz_check(memcmp(&is.pair, &p.pair, sizeof(p.pair)) == 0);
	fuzz_check(is.seq == p.seq && is.ack == p.ack && is.flags == p.flags);
}

static void check_probe(const struct packet_frame *f)
{
	char again[PACKET_SHORT];
	struct datagram_probe probe, is;

	if (datagram_read_probe(f->data, f->len, &probe) < 0)
		return;
	fuzz_check(datagram_read_probe(again, datagram_write_probe(&probe, again), &is) == 0);
	fuzz_check(is.kind == probe.kind && memcmp(&is.at, &probe.at, sizeof(is.at)) == 0);
}

static void check_channel_message(const struct packet_frame *f)
{
	char again[CHANNEL_MESSAGE_MAX];
	struct channel_message m, is;

	if (channel_message_read(f->data, f->len, &m) < 0)
		return;
	fuzz_check(channel_message_read(again, channel_message_write(&m, again), &is) == 0);
	fuzz_check(is.kind == m.kind && is.id == m.id && is.slot == m.slot && is.number == m.number);
	fuzz_check(is.copy_len == m.copy_len && memcmp(is.copy, m.copy, m.copy_len) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static char again[PACKET_FRAME_MAX];
	const char *at = (const char *)data;
	struct fragments fragments = {};
	struct packet_frame f;
	int n;

	while ((n = packet_frame_read(at, size, &f)) > 0) {
		fuzz_check((size_t)n <= size && f.len <= PACKET_MAX && f.data + f.len == at + n);
		fuzz_check(packet_frame_write(again, &f) == (size_t)n && memcmp(again, at, (size_t)n) == 0);
		check_packet(&f);
		check_datagram(&f);
		check_probe(&f);
		check_channel_message(&f);
		fuzz_check(fragments_join(&fragments, memcpy(again, f.data, f.len), f.len) <= PACKET_MAX);
		at += n;
		size -= (size_t)n;
	}
	fragments_free(&fragments);
	return 0;
}
