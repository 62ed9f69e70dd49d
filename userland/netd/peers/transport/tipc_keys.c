// SPDX-License-Identifier: GPL-2.0
/* Installs the TIPC key derived from the cluster key; see tipc_keys.h. */
#include "tipc_keys.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "keys.h"
#include "tipc_genl.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"

#define EXCHANGE_SYSCTL "/proc/sys/net/tipc/key_exchange_enabled"

/* Disable the kernel's key exchange, which would send new keys to any node that has the previous one. */
static void stop_exchange(void)
{
	_close_ int fd = open(EXCHANGE_SYSCTL, O_WRONLY | O_CLOEXEC);

	if (fd < 0 || write(fd, "0\n", 2) != 2)
		log_debug("%s: %s", EXCHANGE_SYSCTL, strerror(errno));
}

static void fingerprint_path(const char *run_dir, char out[256])
{
	snprintf(out, 256, "%s/tipc", run_dir);
}

/* Read the fingerprint of the installed key, or "" if there is none. */
static void load_fingerprint(const char *run_dir, char out[KEYS_NAME_SIZE])
{
	char path[256];
	_close_ int fd = -1;
	ssize_t n;

	fingerprint_path(run_dir, path);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	n = fd < 0 ? 0 : read(fd, out, KEYS_NAME_SIZE - 1);
	out[n > 0 ? n : 0] = 0;
	out[strcspn(out, "\n")] = 0;
}

static int save_fingerprint(const char *run_dir, const char *name)
{
	char path[256], line[KEYS_NAME_SIZE + 2];

	fingerprint_path(run_dir, path);
	snprintf(line, sizeof(line), "%s\n", name);
	return keys_file_write(path, line);
}

/*
 * Sets *fresh if the kernel had no identity. It then has no key either, whatever RUN_DIR says, because the
 * module was reloaded.
 */
static int set_identity(bool *fresh)
{
	uint8_t id[TIPC_ID_BYTES];
	int r;

	if (getrandom(id, sizeof(id), 0) != sizeof(id))
		return -errno;
	r = tipc_id_set(id);
	*fresh = !r;
	return r == -EPERM ? 0 : r; /* an identity was already set in this boot */
}

int tipc_keys_set(const char *run_dir, const uint8_t secret[32])
{
	char name[KEYS_NAME_SIZE], set[KEYS_NAME_SIZE];
	uint8_t key[TIPC_KEY_BYTES];
	bool fresh = false;
	int r = set_identity(&fresh);

	if (r < 0)
		return r;
	keys_name(secret, name);
	load_fingerprint(run_dir, set);
	if (!fresh && !strcmp(name, set))
		return 0;
	stop_exchange();
	keys_derive(secret, "netssi tipc 1", key, sizeof(key));
	r = tipc_key_set(key);
	explicit_bzero(key, sizeof(key));
	return r < 0 ? r : save_fingerprint(run_dir, name);
}

void tipc_keys_forget(const char *run_dir, const uint8_t secret[32])
{
	char name[KEYS_NAME_SIZE], set[KEYS_NAME_SIZE];

	keys_name(secret, name);
	load_fingerprint(run_dir, set);
	if (set[0] && strcmp(name, set))
		tipc_keys_drop(run_dir);
}

int tipc_keys_drop(const char *run_dir)
{
	char path[256];

	fingerprint_path(run_dir, path);
	if (access(path, F_OK) < 0)
		return 0; /* netd did not set the keys */
	unlink(path);
	return tipc_key_flush();
}
