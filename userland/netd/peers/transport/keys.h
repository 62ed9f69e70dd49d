/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The cluster key and its derived keys. The key is 32 random bytes, and each use has its own subkey
 * (HKDF-SHA256 with a label). The key's name, used on the wire and in logs, is 16 hex digits that reveal
 * nothing about the key.
 *
 * A keyring holds the current key and, after a rotation, the previous key for as long as returning nodes
 * may use it. It is stored in the key file (64 hex digits, the file that administrators copy) and in
 * STATE_DIR/keyring (everything else, as JSON). Both have mode 0600 and are written to a temporary name,
 * fsynced and renamed. All calls run on the event loop thread.
 */
#ifndef SSI_KEYS_H
#define SSI_KEYS_H

#include <stddef.h>
#include <stdint.h>

#define KEYS_BYTES     32
#define KEYS_NAME_SIZE 17				/* including the NUL */
#define KEYS_WRAP_SIZE (2 * (12 + KEYS_BYTES + 16) + 1) /* nonce, key and tag, in hex */

struct keyring {
	char path[200], state_dir[200];
	bool has_key;
	uint8_t key[KEYS_BYTES];
	char name[KEYS_NAME_SIZE];
	unsigned int generation; /* incremented by each rotation; 0: unknown (installed manually) */
	uint8_t old[KEYS_BYTES];
	char old_name[KEYS_NAME_SIZE];
	uint64_t old_until_ms; /* expiry of the old key (Unix time); 0: no old key */
};

void keys_derive(const uint8_t secret[KEYS_BYTES], const char *label, uint8_t *out, size_t len);
void keys_name(const uint8_t secret[KEYS_BYTES], char out[KEYS_NAME_SIZE]);
int keys_random(uint8_t key[KEYS_BYTES]);

/*
 * Encrypt or decrypt `key` with the key `under` (AES-256-GCM). Unwrapping returns -EKEYREJECTED if a
 * different key was used.
 */
int keys_wrap(const uint8_t under[KEYS_BYTES], const uint8_t key[KEYS_BYTES], char out[KEYS_WRAP_SIZE]);
int keys_unwrap(const uint8_t under[KEYS_BYTES], const char *text, uint8_t key[KEYS_BYTES]);

/* Write a file atomically with mode 0600. The data is on disk when this returns. */
[[nodiscard]] int keys_file_write(const char *path, const char *text);

/* Returns 1 if loaded, 0 if there is no key file, or a negative errno after logging the error. */
int keyring_load(struct keyring *k);
/* Store the initial key, or a key received when joining. No old key is kept. */
int keyring_store(struct keyring *k, const uint8_t key[KEYS_BYTES], unsigned int generation);
/*
 * Switch to the next key; the current key stays valid until `old_until_ms`. On failure the keyring is
 * unchanged.
 */
[[nodiscard]] int keyring_rotate(struct keyring *k, const uint8_t key[KEYS_BYTES], unsigned int generation,
				 uint64_t old_until_ms);
void keyring_delete(struct keyring *k);
/* Discard the old key if it has expired. Returns true if this call discarded it. */
bool keyring_expire(struct keyring *k, uint64_t now_ms);
/* Look up the current or the old key by name; *old tells which. Returns 0 or -ENOKEY. */
int keyring_find(const struct keyring *k, const char *name, uint8_t key[KEYS_BYTES], bool *old);

#endif
