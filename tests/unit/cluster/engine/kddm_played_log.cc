// SPDX-License-Identifier: GPL-2.0
#include "kddm_played_log.h"

#include <cstring>

void *raft_copy(const void *data, size_t len)
{
	void *copy = raft_malloc(len ? len : 1);

	memcpy(copy, data, len);
	return copy;
}

std::string conf_bytes(const raft_configuration *c)
{
	raft_buffer b;
	std::string s;

	raft_configuration_encode(c, &b);
	s.assign(static_cast<char *>(b.base), b.len);
	raft_free(b.base);
	return s;
}

void conf_from(const std::string &bytes, raft_configuration *c)
{
	std::string copy = bytes;
	raft_buffer b = {copy.data(), copy.size()};

	raft_configuration_init(c);
	raft_configuration_decode(&b, c);
}

raft_snapshot *snapshot_from(const Snapshot &s)
{
	auto *out = static_cast<raft_snapshot *>(raft_calloc(1, sizeof(raft_snapshot)));

	out->index = s.index;
	out->term = s.term;
	out->configuration_index = s.conf_index;
	conf_from(s.conf, &out->configuration);
	out->bufs = static_cast<raft_buffer *>(raft_malloc(sizeof(raft_buffer)));
	out->n_bufs = 1;
	out->bufs[0] = {raft_copy(s.data.data(), s.data.size()), s.data.size()};
	return out;
}

int load_from(const PlayedLog &d, raft_term *term, raft_id *vote, raft_snapshot **snapshot, raft_index *start,
	      raft_entry **entries, size_t *n)
{
	*term = d.term;
	*vote = d.vote;
	*snapshot = d.snapshot.index ? snapshot_from(d.snapshot) : nullptr;
	*start = d.first;
	*n = d.log.size();
	*entries = *n ? static_cast<raft_entry *>(raft_calloc(*n, sizeof(raft_entry))) : nullptr;
	for (size_t i = 0; i < *n; i++) {
		const Entry &e = d.log[i];

		(*entries)[i].term = e.term;
		(*entries)[i].type = e.type;
		(*entries)[i].buf = {raft_copy(e.data.data(), e.data.size()), e.data.size()};
		(*entries)[i].batch = (*entries)[i].buf.base;
	}
	return 0;
}

/* These definitions override libraft's at link time. */
extern "C" {

int raft_uv_init(raft_io *io, uv_loop_s *, const char *, raft_uv_transport *)
{
	memset(io, 0, sizeof(*io));
	io->version = 2;
	play_disk(io);
	return 0;
}
void raft_uv_close(raft_io *)
{
}
void raft_uv_set_segment_size(raft_io *, size_t)
{
}
void raft_uv_set_disk_retry(raft_io *, unsigned)
{
}
void raft_uv_set_auto_recovery(raft_io *, bool)
{
}
void raft_uv_set_tracer(raft_io *, raft_tracer *)
{
}

} // extern "C"
