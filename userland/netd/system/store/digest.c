// SPDX-License-Identifier: GPL-2.0
/* Computes and caches SHA-256 digests of files. */
#include "digest.h"

#include <errno.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "userland/netd/system/loop/behind.h"
#include "userland/lib/util/cleanup.h"

#define SUM_BYTES (DIGEST_SIZE / 2)
#define CHUNK	  (256 * 1024)

/*
 * Cache key: a file with the same values has the same content. Compared with memcmp(), so it must have no
 * padding.
 */
struct state {
	uint64_t dev, ino;
	int64_t size, changed_s, changed_ns;
};

/* ---- set-associative cache with LRU replacement ---- */

#define CACHE_SETS 2048
#define WAYS	   8

struct known {
	struct state file;
	unsigned char sum[SUM_BYTES];
};

static struct known known[CACHE_SETS][WAYS];
static pthread_mutex_t known_lock = PTHREAD_MUTEX_INITIALIZER;

static struct known *cache_set(const struct state *s)
{
	return known[((s->ino ^ s->dev << 32) * 0x9e3779b97f4a7c15ULL >> 32) % CACHE_SETS];
}

/* Moves `k` to the front of the set, shifting the other entries and overwriting entry `i`. */
static void put_first(struct known *place, int i, const struct known *k)
{
	struct known first = *k;

	memmove(place + 1, place, (size_t)i * sizeof(*place));
	place[0] = first;
}

static bool cache_lookup(const struct state *s, unsigned char sum[SUM_BYTES])
{
	struct known *place = cache_set(s);
	int i = 0;

	pthread_mutex_lock(&known_lock);
	while (i < WAYS && memcmp(&place[i].file, s, sizeof(*s)) != 0)
		i++;
	if (i < WAYS) {
		memcpy(sum, place[i].sum, SUM_BYTES);
		put_first(place, i, &place[i]);
	}
	pthread_mutex_unlock(&known_lock);
	return i < WAYS;
}

/* Replaces an outdated entry for the same file, or else the least recently used one. */
static void cache_store(const struct state *s, const unsigned char sum[SUM_BYTES])
{
	struct known *place = cache_set(s), k = {.file = *s};
	int i = 0;

	memcpy(k.sum, sum, SUM_BYTES);
	pthread_mutex_lock(&known_lock);
	while (i < WAYS - 1 && (place[i].file.ino != s->ino || place[i].file.dev != s->dev))
		i++;
	put_first(place, i, &k);
	pthread_mutex_unlock(&known_lock);
}

/* ---- reading files ---- */

static int read_state(int fd, struct state *s)
{
	struct stat st;

	if (fstat(fd, &st) < 0)
		return -errno;
	*s = (struct state){.dev = st.st_dev,
			    .ino = st.st_ino,
			    .size = st.st_size,
			    .changed_s = st.st_ctim.tv_sec,
			    .changed_ns = st.st_ctim.tv_nsec};
	return S_ISREG(st.st_mode) ? 0 : -EINVAL;
}

/*
 * Returns true if the ctime is over a second old. Timestamps are coarse, so a second change soon after the
 * first may not update it.
 */
static bool is_settled(const struct state *s)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return now.tv_sec - s->changed_s > 1 ||
	       (now.tv_sec - s->changed_s == 1 && now.tv_nsec > s->changed_ns);
}

static void free_md(EVP_MD_CTX **md)
{
	EVP_MD_CTX_free(*md);
}

/* Uses pread() instead of mmap(), because a concurrent truncation would raise SIGBUS. */
static int read_sum(int fd, unsigned char sum[SUM_BYTES])
{
	_low_priority_ struct low_priority behind = low_priority_begin();
	_cleanup_(free_md) EVP_MD_CTX *md = must(EVP_MD_CTX_new());
	_free_ char *chunk = must(malloc(CHUNK));
	off_t at = 0;
	ssize_t n;

	if (!EVP_DigestInit_ex(md, EVP_sha256(), nullptr))
		return -EIO;
	while ((n = pread(fd, chunk, CHUNK, at)) > 0 || (n < 0 && errno == EINTR)) {
		if (n > 0 && !EVP_DigestUpdate(md, chunk, (size_t)n))
			return -EIO;
		at += n > 0 ? n : 0;
	}
	if (n < 0)
		return -errno;
	return EVP_DigestFinal_ex(md, sum, nullptr) ? 0 : -EIO;
}

static void write_text(const unsigned char sum[SUM_BYTES], char out[DIGEST_SIZE])
{
	static const char hex[] = "0123456789abcdef";

	for (int i = 0; i < SUM_BYTES; i++) {
		out[2 * i] = hex[sum[i] >> 4];
		out[2 * i + 1] = hex[sum[i] & 15];
	}
	out[DIGEST_SIZE - 1] = '\0';
}

int digest_of(int fd, char out[DIGEST_SIZE])
{
	unsigned char sum[SUM_BYTES];
	struct state s = {};
	int err = read_state(fd, &s);

	if (!err && !cache_lookup(&s, sum)) {
		bool settled = is_settled(&s);

		err = read_sum(fd, sum);
		if (!err && settled) /* if the file changed meanwhile, this key never matches again */
			cache_store(&s, sum);
	}
	out[0] = '\0';
	if (!err)
		write_text(sum, out);
	return err;
}

/* ---- incremental digests ---- */

struct digest_sum {
	EVP_MD_CTX *md;
	bool failed;
};

struct digest_sum *digest_begin(void)
{
	struct digest_sum *d = must(calloc(1, sizeof(*d)));

	d->md = must(EVP_MD_CTX_new());
	d->failed = !EVP_DigestInit_ex(d->md, EVP_sha256(), nullptr);
	return d;
}

void digest_add(struct digest_sum *d, const void *data, size_t size)
{
	d->failed = d->failed || !EVP_DigestUpdate(d->md, data, size);
}

int digest_end(struct digest_sum *d, char out[DIGEST_SIZE])
{
	unsigned char sum[SUM_BYTES];
	bool failed = d->failed || !EVP_DigestFinal_ex(d->md, sum, nullptr);

	EVP_MD_CTX_free(d->md);
	free(d);
	out[0] = '\0';
	if (!failed)
		write_text(sum, out);
	return failed ? -EIO : 0;
}

bool digest_is_valid(const char *text)
{
	return strspn(text, "0123456789abcdef") == DIGEST_SIZE - 1 && !text[DIGEST_SIZE - 1];
}
