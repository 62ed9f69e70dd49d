// SPDX-License-Identifier: GPL-2.0
/*
 * Patches files.img. A new name may differ in length, so messages are re-encoded with all other fields
 * unchanged.
 */
#include "ckpt/criu/criu_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/criu/criu_image.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"

#define WIRE_BYTES 2

static char *join_path(struct protobuf_reader dir, struct protobuf_reader r)
{
	size_t len = strnlen((const char *)r.at ?: "", (size_t)(r.end - r.at));

	if (len && *r.at == '/')
		return must(strndup((const char *)r.at, len));
	if (dir.at && dir.end > dir.at && dir.end[-1] == '/')
		dir.end--;
	if (!len || !dir.at)
		return nullptr; /* includes abstract names, which begin with NUL */
	return must_format("%.*s/%.*s", (int)(dir.end - dir.at), dir.at, (int)len, r.at);
}

char *criu_files_img_socket_path(struct protobuf_reader sock)
{
	return join_path(protobuf_get_field(sock, UNIX_DIR).bytes, protobuf_get_field(sock, UNIX_NAME).bytes);
}

char *criu_files_img_entry_path(struct protobuf_reader entry)
{
	const struct protobuf_field file = protobuf_get_field(entry, ENTRY_FILE);

	return file.number ? join_path((struct protobuf_reader){},
				       protobuf_get_field(file.bytes, FILE_NAME).bytes)
			   : criu_files_img_socket_path(protobuf_get_field(entry, ENTRY_UNIX).bytes);
}

static void put_varint(FILE *f, uint64_t v)
{
	for (; v > 0x7f; v >>= 7)
		fputc((int)(v & 0x7f) | 0x80, f);
	fputc((int)v, f);
}

char *protobuf_copy_replacing_field(struct protobuf_reader m, unsigned int number, const void *value,
				    size_t len, size_t *size)
{
	const unsigned char *at = m.at;
	char *out = nullptr;
	FILE *f = must(open_memstream(&out, size));
	struct protobuf_field field;

	for (; protobuf_decode_next_field(&m, &field) > 0; at = m.at) {
		if (field.number != number) {
			fwrite(at, 1, (size_t)(m.at - at), f);
			continue;
		}
		if (!value)
			continue;
		put_varint(f, number << 3 | WIRE_BYTES);
		put_varint(f, len);
		fwrite(value, 1, len, f);
	}
	fclose(f);
	return out;
}

/* Returns a copy without the field, and frees `message`. */
static char *remove_field(char *message, unsigned int number, size_t *len)
{
	struct protobuf_reader m = {(unsigned char *)message, (unsigned char *)message + *len};
	char *out = message ? protobuf_copy_replacing_field(m, number, nullptr, 0, len) : nullptr;

	free(message);
	return out;
}

/* Stores the new name with its terminating NUL and drops the directory that the old name was relative to. */
static char *renamed_socket(struct protobuf_reader sock, const char *name, size_t *len)
{
	size_t size = 0;
	_free_ char *out = protobuf_copy_replacing_field(sock, UNIX_NAME, name, strlen(name) + 1, &size);

	sock = (struct protobuf_reader){(unsigned char *)out, (unsigned char *)out + size};
	return out ? protobuf_copy_replacing_field(sock, UNIX_DIR, nullptr, 0, len) : nullptr;
}

static char *changed_file(struct protobuf_reader file, const struct criu_files_img_path_change *c,
			  size_t *len)
{
	char *out =
		remove_field(protobuf_copy_replacing_field(file, FILE_NAME, c->name, strlen(c->name), len),
			     FILE_EXTERNAL, len);

	if (c->any_mode)
		out = remove_field(out, FILE_MODE, len);
	return c->any_size ? remove_field(out, FILE_SIZE, len) : out;
}

static int put_changed(FILE *f, struct protobuf_reader entry, const struct criu_files_img_path_change *c)
{
	struct protobuf_reader file = protobuf_get_field(entry, ENTRY_FILE).bytes;
	struct protobuf_reader sock = protobuf_get_field(entry, ENTRY_UNIX).bytes;
	size_t len = 0, size = 0;
	_free_ char *inner = file.at ? changed_file(file, c, &len) : renamed_socket(sock, c->name, &len);
	_free_ char *whole = inner ? protobuf_copy_replacing_field(entry, file.at ? ENTRY_FILE : ENTRY_UNIX,
								   inner, len, &size)
				   : nullptr;

	return whole ? criu_image_write_entry(f, whole, size) : -ENOMEM;
}

struct changes {
	struct protobuf_reader entries;
	struct criu_files_img_path_change (*to)(void *arg, uint64_t id);
	void *arg;
};

static int put_all(FILE *f, const void *arg)
{
	const struct changes *c = arg;
	struct protobuf_reader all = c->entries, entry;
	int err = criu_image_write_magic(f, CRIU_IMAGE_FILES);

	while (!err && (err = criu_image_next_entry(&all, &entry)) > 0) {
		const struct criu_files_img_path_change to =
			c->to(c->arg, protobuf_get_field(entry, ENTRY_ID).value);

		err = to.name ? put_changed(f, entry, &to)
			      : criu_image_write_entry(f, entry.at, (size_t)(entry.end - entry.at));
	}
	return err;
}

int criu_files_img_change_paths(int dir, struct criu_files_img_path_change (*to)(void *arg, uint64_t id),
				void *arg)
{
	_free_ unsigned char *data = nullptr;
	struct changes c = {.to = to, .arg = arg};
	size_t size = 0;
	int err = criu_image_read_whole_file(dir, CRIU_FILES_NAME, &data, &size);

	c.entries = (struct protobuf_reader){data, data + size};
	err = err ?: criu_image_check_and_skip_magic(&c.entries, CRIU_IMAGE_FILES);
	if (!err && linkat(dir, CRIU_FILES_NAME, dir, CRIU_FILES_ORIGINAL, 0) < 0)
		err = -errno;
	return err ?: criu_image_replace_file(dir, CRIU_FILES_NAME, put_all, &c);
}

/* ---- appending fields ---- */

struct additions {
	struct protobuf_reader entries;
	const struct criu_files_img_extra_fields *more;
};

/* Returns false if the entry needs no change. */
static bool get_extra_fields(const struct additions *a, struct protobuf_reader entry,
			     struct protobuf_writer *out)
{
	struct protobuf_reader file = protobuf_get_field(entry, a->more->of).bytes;

	out->len = 0;
	out->failed = false;
	if (file.at)
		a->more->put(a->more->arg, a->entries, file, out);
	return out->len;
}

static int put_more(FILE *f, struct protobuf_reader entry, unsigned int of,
		    const struct protobuf_writer *more)
{
	struct protobuf_reader file = protobuf_get_field(entry, of).bytes;
	size_t had = (size_t)(file.end - file.at), size = 0;
	_free_ char *inner = more->failed ? nullptr : must(malloc(had + more->len)), *whole = nullptr;

	if (!inner)
		return -EMSGSIZE;
	memcpy(inner, file.at, had);
	memcpy(inner + had, more->data, more->len);
	whole = protobuf_copy_replacing_field(entry, of, inner, had + more->len, &size);
	return whole ? criu_image_write_entry(f, whole, size) : -ENOMEM;
}

static int put_additions(FILE *f, const void *arg)
{
	const struct additions *a = arg;
	struct protobuf_reader all = a->entries, entry;
	int err = criu_image_write_magic(f, CRIU_IMAGE_FILES);
	struct protobuf_writer more;

	while (!err && (err = criu_image_next_entry(&all, &entry)) > 0)
		err = get_extra_fields(a, entry, &more)
			      ? put_more(f, entry, a->more->of, &more)
			      : criu_image_write_entry(f, entry.at, (size_t)(entry.end - entry.at));
	return err;
}

int criu_files_img_append_fields(const char *images, const struct criu_files_img_extra_fields *more)
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_free_ unsigned char *data = nullptr;
	struct additions a = {.more = more};
	struct protobuf_reader rest, entry;
	size_t size = 0;
	int err = dir < 0 ? -errno : criu_image_read_whole_file(dir, CRIU_FILES_NAME, &data, &size);
	struct protobuf_writer first;
	bool any = false;

	a.entries = (struct protobuf_reader){data, data + size};
	err = err ?: criu_image_check_and_skip_magic(&a.entries, CRIU_IMAGE_FILES);
	rest = a.entries;
	while (!err && !any && criu_image_next_entry(&rest, &entry) > 0)
		any = get_extra_fields(&a, entry, &first);
	return any ? criu_image_replace_file(dir, CRIU_FILES_NAME, put_additions, &a) : err;
}

/* ---- replacing the message of a file type ---- */

void protobuf_write_varint_field_to_file(FILE *out, unsigned int field, uint64_t value)
{
	put_varint(out, field << 3);
	put_varint(out, value);
}

struct rewriting {
	struct protobuf_reader entries;
	enum entry_field (*put)(void *arg, struct protobuf_reader entry, FILE *out);
	void *arg;
	FILE *scratch; /* a memory stream on `text` and `len` */
	char *text;
	size_t len;
};

static enum entry_field rewrite_entry(struct rewriting *r, struct protobuf_reader entry)
{
	enum entry_field type;

	rewind(r->scratch);
	type = r->put(r->arg, entry, r->scratch);
	fflush(r->scratch);
	return type;
}

static int put_rewritten(FILE *f, const void *arg)
{
	struct rewriting *r = (struct rewriting *)arg;
	struct protobuf_reader entry;
	int err = criu_image_write_magic(f, CRIU_IMAGE_FILES);

	while (!err && (err = criu_image_next_entry(&r->entries, &entry)) > 0) {
		enum entry_field type = rewrite_entry(r, entry);
		size_t size = (size_t)(entry.end - entry.at);
		_free_ char *whole = type ? protobuf_copy_replacing_field(entry, type, r->text, r->len, &size)
					  : nullptr;

		if (ferror(r->scratch) || (type && !whole))
			return -ENOMEM;
		err = criu_image_write_entry(f, type ? (const void *)whole : entry.at, size);
	}
	return err;
}

int criu_files_img_rewrite_entries(
	int dir, enum entry_field (*put)(void *arg, struct protobuf_reader entry, FILE *out), void *arg)
{
	struct rewriting r = {.put = put, .arg = arg};
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader rest, entry;
	size_t size = 0;
	int err = criu_image_read_whole_file(dir, CRIU_FILES_NAME, &data, &size);
	bool any = false;

	r.entries = (struct protobuf_reader){data, data + size};
	err = err ?: criu_image_check_and_skip_magic(&r.entries, CRIU_IMAGE_FILES);
	if (err)
		return err;
	r.scratch = must(open_memstream(&r.text, &r.len));
	for (rest = r.entries; !any && criu_image_next_entry(&rest, &entry) > 0;)
		any = rewrite_entry(&r, entry) != ENTRY_NONE;
	err = any ? criu_image_replace_file(dir, CRIU_FILES_NAME, put_rewritten, &r) : 0;
	fclose(r.scratch);
	free(r.text);
	return err;
}
