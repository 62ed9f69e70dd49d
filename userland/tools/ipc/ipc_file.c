// SPDX-License-Identifier: GPL-2.0
#include "ipc_file.h"

#include <limits.h>
#include <string.h>
#include <zlib.h>

const uint8_t *ipc_file_message(const struct ipc_file *f, size_t *offset, struct ipc_message *m)
{
	const uint8_t *text;

	if (f->len - *offset < sizeof(*m))
		return nullptr;
	memcpy(m, f->contents + *offset, sizeof(*m));
	if (m->type < 1 || m->len > f->len - *offset - sizeof(*m))
		return nullptr;
	text = f->contents + *offset + sizeof(*m);
	*offset += sizeof(*m) + m->len;
	return text;
}

static bool contents_valid(const struct ipc_file *f)
{
	struct ipc_message m;
	size_t offset = 0;

	switch (f->header.kind) {
	case IPC_KIND_SHM:
		return f->len && f->len == f->header.size;
	case IPC_KIND_SEM:
		return f->len && f->header.size <= INT_MAX && f->len == f->header.size * sizeof(uint16_t);
	case IPC_KIND_MSG:
		while (ipc_file_message(f, &offset, &m))
			;
		return offset == f->len;
	}
	return false;
}

const char *ipc_file_parse(struct ipc_file *f, const uint8_t *data, size_t len)
{
	uint32_t crc;

	if (len < sizeof(IPC_MAGIC) || memcmp(data, IPC_MAGIC, sizeof(IPC_MAGIC)))
		return "was not written by `netctl ipc save`";
	if (len < sizeof(f->header) + sizeof(crc))
		return "is truncated";
	len -= sizeof(crc);
	memcpy(&crc, data + len, sizeof(crc));
	if (crc != crc32_z(0, data, len))
		return "is damaged or truncated: its checksum does not match";
	memcpy(&f->header, data, sizeof(f->header));
	f->contents = data + sizeof(f->header);
	f->len = len - sizeof(f->header);
	if (f->header.id < 0 || f->header.mode > 0777 || !contents_valid(f))
		return "does not describe a valid object";
	return nullptr;
}

/* Works on a copy, so that the checksum matches the written bytes even if a program is changing them. */
void ipc_write(struct ipc_writer *w, const void *data, size_t len)
{
	uint8_t copy[65536];

	for (size_t at = 0, n; at < len && !ferror(w->out); at += n) {
		n = len - at < sizeof(copy) ? len - at : sizeof(copy);
		memcpy(copy, (const uint8_t *)data + at, n);
		w->crc = (uint32_t)crc32_z(w->crc, copy, n);
		fwrite(copy, 1, n, w->out);
	}
}

void ipc_write_end(struct ipc_writer *w)
{
	fwrite(&w->crc, sizeof(w->crc), 1, w->out);
}
