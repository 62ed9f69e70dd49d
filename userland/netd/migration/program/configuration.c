// SPDX-License-Identifier: GPL-2.0
/*
 * Two files agree if they have the same digest or the same "essence". That leaves out what differs between the nodes of
 * an ordinary cluster: keys, the host name, and the version of a package's unmodified file.
 */
#include "configuration.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/system/store/digest.h"

#define DPKG_STATUS "/var/lib/dpkg/status" /* has a line " PATH MD5" for each configuration file */

constexpr size_t TEXT_MAX = 256 << 10;

static bool is_as_packaged(const char *path, const char *text, size_t size)
{
	_fclose_ FILE *status = fopen(DPKG_STATUS, "re");
	_free_ char *wanted = must_format(" %s %032d", path, 0), *line = nullptr;
	unsigned char md5[16];
	size_t room = 0;

	if (!status || !EVP_Q_digest(nullptr, "MD5", nullptr, text, size, md5, nullptr))
		return false;
	for (size_t i = 0; i < sizeof(md5); i++)
		snprintf(wanted + strlen(path) + 2 + 2 * i, 3, "%02x", md5[i]);
	while (getline(&line, &room, status) > 0)
		if (!strncmp(line, wanted, strlen(wanted)))
			return true;
	return false;
}

static json_t *digest_without_host_name(const char *text, const char *end)
{
	char name[HOST_NAME_MAX + 1] = "", digest[DIGEST_SIZE];
	struct digest_sum *sum = digest_begin();
	size_t len;

	gethostname(name, sizeof(name));
	len = strcspn(name, ".");
	for (const char *at; len && (at = memmem(text, (size_t)(end - text), name, len)); text = at + len)
		digest_add(sum, text, (size_t)(at - text));
	digest_add(sum, text, (size_t)(end - text));
	return digest_end(sum, digest) ? nullptr : json_string(digest);
}

static json_t *essence_of(const char *path, int fd)
{
	_free_ char *text = must(calloc(1, TEXT_MAX + 1));
	const ssize_t size = pread(fd, text, TEXT_MAX, 0);

	if (size < 0 || size == TEXT_MAX)
		return nullptr;
	if (strstr(text, "-----BEGIN "))
		return json_string("key");
	return is_as_packaged(path, text, (size_t)size) ? json_string("packaged")
							: digest_without_host_name(text, text + size);
}

bool move_configuration_describe(const char *path, json_t *file)
{
	_close_ int at = open(path, O_PATH | O_CLOEXEC), fd = -1;
	char digest[DIGEST_SIZE];
	struct stat st;

	if (fstat(at, &st) == 0 && S_ISREG(st.st_mode))
		fd = open(fd_path(at).text, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (digest_of(fd, digest) < 0)
		return false;
	json_object_set_new(file, "digest", json_string(digest));
	json_object_set_new(file, "essence", essence_of(path, fd));
	return true;
}

static bool agree_in(json_t *a, json_t *b, const char *field)
{
	return json_equal(json_object_get(a, field), json_object_get(b, field));
}

void move_configuration_check(json_t *notes, const char *path, json_t *file)
{
	json_auto_t *here = json_object();

	if (!json_object_get(file, "digest"))
		return;
	if (!move_configuration_describe(path, here) ||
	    !(agree_in(file, here, "digest") || agree_in(file, here, "essence")))
		move_check_add(notes, KIND_FILE_DIFFERS, path, "copy the file to the target node",
			       "the service keeps reading this file, which is different or missing on the "
			       "target node");
}
