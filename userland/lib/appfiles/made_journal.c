// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/made_journal.h"

#include <sys/param.h>
#include <sys/vfs.h>

#include "userland/lib/appfiles/made_mark.h"
#include "userland/lib/util/cleanup.h"

#ifndef AT_HANDLE_FID
#define AT_HANDLE_FID AT_REMOVEDIR
#endif

static char *put_hex(char *to, const unsigned char *bytes, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		*to++ = "0123456789abcdef"[bytes[i] >> 4];
		*to++ = "0123456789abcdef"[bytes[i] & 15];
	}
	*to = '\0';
	return to;
}

void created_file_key_from_handle(char key[CREATED_KEY_SIZE], const void *fsid, const struct file_handle *h)
{
	put_hex(put_hex(key, fsid, sizeof(fsid_t)), h->f_handle, MIN(h->handle_bytes, MAX_HANDLE_SZ));
}

/* Overlayfs has handles only with AT_HANDLE_FID, which Linux before 6.5 rejects. */
bool created_file_key_from_fd(char key[CREATED_KEY_SIZE], int fd)
{
	_free_ struct file_handle *h = must(calloc(1, sizeof(*h) + MAX_HANDLE_SZ));
	struct statfs fs;
	int mount;

	if (fstatfs(fd, &fs) < 0)
		return false;
	h->handle_bytes = MAX_HANDLE_SZ;
	if (name_to_handle_at(fd, "", h, &mount, AT_EMPTY_PATH | AT_HANDLE_FID) < 0 &&
	    name_to_handle_at(fd, "", h, &mount, AT_EMPTY_PATH) < 0)
		return false;
	created_file_key_from_handle(key, &fs.f_fsid, h);
	return true;
}

static bool journal_has(int fd, const char *app)
{
	char path[PATH_MAX], key[CREATED_KEY_SIZE];
	_fclose_ FILE *journal = nullptr;
	_free_ char *text = nullptr;
	size_t size = 0;

	snprintf(path, sizeof(path), MADE_JOURNALS "/%s", app);
	journal = fopen(path, "re");
	if (!journal || getdelim(&text, &size, '\0', journal) <= 0 || !created_file_key_from_fd(key, fd))
		return false;
	snprintf(path, sizeof(path), " \"%s\"]\n", key);
	return strstr(text, path);
}

bool made_is_leftover(int fd, const char *app, bool of_unit)
{
	return fd >= 0 && (made_app_is_fd(fd, app) ||
			   (!made_app_is_other(fd, app) && (of_unit || journal_has(fd, app))));
}
