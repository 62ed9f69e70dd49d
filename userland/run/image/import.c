// SPDX-License-Identifier: GPL-2.0
#include "userland/run/image/import.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>

#include "ckpt/root/mount.h"
#include "userland/lib/image/layers.h"
#include "userland/lib/image/store.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/system/installed.h"
#include "userland/run/image/login.h"

#define SHA256_TEXT  65
#define DIGEST	     "sha256:"
#define NOT_FOUND    127
#define ERROR_TAIL   600	/* bytes of a tool's messages that are shown */
#define RESERVE	     (32 << 20) /* stays free, because netd's Raft log is on the same disk */
#define WATCH_MS     50
#define CONTENT	     "content"
#define SKOPEO_FATAL "level=fatal msg=\""
/* With a fixed UUID and time, nodes that import the same image get the same file. */
#define REPRODUCIBLE "-T0", "--mkfs-time", "-U", "6e657473-7369-4000-8000-000000000000"

struct import {
	const char *reference;
	char digest[sizeof(DIGEST) + SHA256_TEXT];
	struct image_scratch scratch;
	char work[sizeof(IMAGE_LAYERS) +
		  64]; /* the part of the scratch directory that the tools can write to */
	char error[ERROR_TAIL + 256];
};

struct tool {
	const char *argv[12];
	int output;    /* becomes its stdout */
	bool confined; /* it handles the image's files, and may write only to the scratch directory */
};

/* ---- running the tools ---- */

static volatile sig_atomic_t interrupted;

static void on_signal(int sig)
{
	interrupted = true;
}

/* Leaves `dir` as the only writable place, and /dev/null as the only device. */
static int confine(const char *dir)
{
	struct mount_attr all = {.attr_set = MOUNT_ATTR_RDONLY | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOSUID};
	struct mount_attr own = {.attr_clr = MOUNT_ATTR_RDONLY, .attr_set = MOUNT_ATTR_NOEXEC};
	struct mount_attr null = {.attr_clr = MOUNT_ATTR_NODEV};

	return unshare(CLONE_NEWNS) || mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) ||
	       mount(dir, dir, nullptr, MS_BIND, nullptr) ||
	       mount("/dev/null", "/dev/null", nullptr, MS_BIND, nullptr) ||
	       mount_setattr(AT_FDCWD, "/", AT_RECURSIVE, &all, sizeof(all)) ||
	       mount_setattr(AT_FDCWD, "/dev/null", 0, &null, sizeof(null)) ||
	       mount_setattr(AT_FDCWD, dir, 0, &own, sizeof(own)) || chdir(dir) || setenv("TMPDIR", dir, 1);
}

[[noreturn]] static void exec_tool(const struct import *im, const struct tool *t, int errors)
{
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	dup2(open("/dev/null", O_RDONLY), 0);
	dup2(t->output, 1);
	dup2(errors, 2);
	umask(022);
	image_login_select(im->reference);
	if (!t->confined || confine(im->work) == 0)
		execvp(installed_tool(t->argv[0]), (char *const *)t->argv);
	dprintf(2, "%s", strerror(errno));
	_exit(errno == ENOENT ? NOT_FOUND : 1);
}

static int out_of_space(struct import *im)
{
	snprintf(im->error, sizeof(im->error),
		 "the disk is full; free space in " IMAGE_LAYERS " and " IMAGE_STORE
		 ", for example with `netctl image del`");
	return -1;
}

static int failed(struct import *im, const char *what, int err)
{
	snprintf(im->error, sizeof(im->error), "%s: %s", what, strerror(-err));
	return err == -ENOSPC || err == -EDQUOT ? out_of_space(im) : -1;
}

static void read_tail(int errors, char tail[ERROR_TAIL + 1])
{
	off_t end = lseek(errors, 0, SEEK_CUR);
	ssize_t n = pread(errors, tail, ERROR_TAIL, end > ERROR_TAIL ? end - ERROR_TAIL : 0);

	tail[n > 0 ? n : 0] = '\0';
}

/* Removes the backslashes that skopeo's logger puts before quotation marks and backslashes. */
static char *unquote(char *text)
{
	char *to = text;

	for (const char *from = text; *from; from++) {
		from += *from == '\\' && (from[1] == '"' || from[1] == '\\');
		*to++ = *from;
	}
	*to = '\0';
	return text;
}

/* The messages can contain names from the image, which need not be UTF-8. */
static int tool_failed(struct import *im, const char *tool, int errors)
{
	char tail[ERROR_TAIL + 1], *text;
	json_t *clean;

	read_tail(errors, tail);
	for (size_t len = strlen(tail); len && tail[len - 1] == '\n';)
		tail[--len] = '\0';
	text = strstr(tail, SKOPEO_FATAL);
	if (text) {
		text += strlen(SKOPEO_FATAL);
		*(strrchr(text, '"') ?: text + strlen(text)) = '\0';
	}
	clean = jsonline_string(text ? unquote(text) : tail, ERROR_TAIL);
	snprintf(im->error, sizeof(im->error), "%s failed: %s", tool, json_string_value(clean));
	json_decref(clean);
	return -1;
}

static bool is_disk_full(const struct import *im, int errors)
{
	char tail[ERROR_TAIL + 1];
	struct statvfs fs;

	read_tail(errors, tail);
	return strcasestr(tail, "no space left") || strcasestr(tail, "quota exceeded") ||
	       (statvfs(im->work, &fs) == 0 && fs.f_blocks && fs.f_bfree * fs.f_frsize < RESERVE);
}

/* mkfs.erofs 1.8 hangs after a failed write, so a tool is killed if the disk is full. */
static int wait_for_tool(const struct import *im, pid_t pid, int errors, bool *full)
{
	_close_ int exited = pidfd_open(pid, 0);
	int status = -1;

	do {
		poll(&(struct pollfd){.fd = exited, .events = POLLIN}, 1, WATCH_MS);
		*full = *full || is_disk_full(im, errors);
		if (*full || interrupted)
			kill(pid, SIGKILL);
	} while (waitpid(pid, &status, WNOHANG) == 0);
	*full = *full || is_disk_full(im, errors);
	return status;
}

/* Returns 0, or -1 with a message in im->error, like all functions below. */
static int run_tool(struct import *im, const struct tool *t)
{
	_close_ int errors = memfd_create("errors", MFD_CLOEXEC);
	pid_t pid = errors < 0 ? -1 : fork();
	bool full = false;
	int status;

	if (pid < 0)
		return failed(im, t->argv[0], -errno);
	if (pid == 0)
		exec_tool(im, t, errors);
	status = wait_for_tool(im, pid, errors, &full);
	if (interrupted || full)
		return failed(im, t->argv[0], full ? -ENOSPC : -ECANCELED);
	if (!WIFEXITED(status) || WEXITSTATUS(status) != NOT_FOUND)
		return status ? tool_failed(im, t->argv[0], errors) : 0;
	snprintf(im->error, sizeof(im->error), "%s is not installed; run: %s skopeo umoci erofs-utils",
		 t->argv[0], install_command());
	return -1;
}

static int sha256_of(struct import *im, int fd, char text[SHA256_TEXT])
{
	EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	unsigned char buf[1 << 16];
	bool ok = ctx && EVP_DigestInit(ctx, EVP_sha256());
	ssize_t n = 0;

	for (off_t at = 0; ok && (n = pread(fd, buf, sizeof(buf), at)) > 0; at += n)
		ok = EVP_DigestUpdate(ctx, buf, (size_t)n);
	ok = ok && n == 0 && EVP_DigestFinal(ctx, buf, nullptr);
	EVP_MD_CTX_free(ctx);
	for (int i = 0; ok && i < SHA256_TEXT / 2; i++)
		sprintf(text + 2 * i, "%02x", buf[i]);
	return ok ? 0 : failed(im, "cannot compute a digest", -EIO);
}

/* ---- the steps ---- */

/* skopeo extracts an archive even to inspect it. For a container store, it must write that store's locks. */
static int read_digest(struct import *im)
{
	_close_ int manifest = memfd_create("manifest", MFD_CLOEXEC);
	const struct tool inspect = {{"skopeo", "--tmpdir", im->work, "inspect", "--raw", im->reference},
				     manifest,
				     image_reference_is_path(im->reference)};

	strcpy(im->digest, DIGEST);
	return run_tool(im, &inspect) ?: sha256_of(im, manifest, im->digest + strlen(DIGEST));
}

/* umoci reads only gzip layers. skopeo shows its progress on stdout, which belongs to the application. */
static int pull(struct import *im)
{
	char pinned[IMAGE_REFERENCE_MAX], layout[PATH_MAX];
	const struct tool copy = {{"skopeo", "--tmpdir", im->work, "copy", "--remove-signatures",
				   "--dest-compress-format=gzip", pinned, layout},
				  2,
				  image_reference_is_path(im->reference)};

	log_notice("importing %s", im->reference);
	image_reference_pin(im->reference, im->digest, pinned);
	snprintf(layout, sizeof(layout), "oci:%s/layout:image", im->work);
	return run_tool(im, &copy);
}

/* The copy in the layout is in the OCI format, which has no HEALTHCHECK. Schema 1 has no original. */
static int read_config(struct import *im, int to)
{
	char pinned[IMAGE_REFERENCE_MAX];
	const struct tool original = {{"skopeo", "--tmpdir", im->work, "inspect", "--config", "--raw",
				       pinned},
				      to,
				      image_reference_is_path(im->reference)};
	const struct tool copy = {{"skopeo", "inspect", "--config", "--raw", "oci:layout:image"}, to, true};

	image_reference_pin(im->reference, im->digest, pinned);
	return run_tool(im, &original) ?: lseek(to, 0, SEEK_END) ? 0 : run_tool(im, &copy);
}

static int unpack(struct import *im)
{
	const struct timespec epoch[2] = {0};
	_close_ int dir = open(im->work, O_PATH | O_CLOEXEC);
	_close_ int config = mkdirat(dir, CONTENT, 0700) < 0 ? -1
							     : openat(dir, CONTENT "/" ROOT_CONFIG,
								      O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	const struct tool umoci = {
		{"umoci", "raw", "unpack", "--image", "layout:image", CONTENT "/" ROOT_FILES}, 2, true};
	struct stat st;

	if (config < 0)
		return failed(im, im->work, -errno);
	if (read_config(im, config) < 0 || run_tool(im, &umoci) < 0)
		return -1;
	if (fstatat(dir, CONTENT "/" ROOT_FILES, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISDIR(st.st_mode))
		return failed(im, "the image's root", -ENOTDIR);
	futimens(config, epoch);
	utimensat(dir, CONTENT, epoch, 0);
	return 0;
}

static int store(struct import *im)
{
	_close_ int file = image_store_create();
	const struct tool mkfs = {
		{"mkfs.erofs", "--quiet", "-zlz4", REPRODUCIBLE, "/proc/self/fd/1", CONTENT}, file, true};
	char sha256[SHA256_TEXT];
	int err;

	if (file < 0)
		return failed(im, IMAGE_STORE, file);
	if (run_tool(im, &mkfs) < 0 || sha256_of(im, file, sha256) < 0)
		return -1;
	err = image_store_add(file, sha256, im->reference, im->digest);
	return err < 0 ? failed(im, IMAGE_STORE, err) : 0;
}

static int claim_work(struct import *im)
{
	int err;

	image_scratch_name(&im->scratch);
	snprintf(im->work, sizeof(im->work), "%s/import", im->scratch.dir);
	err = image_scratch_claim(&im->scratch, "") ?: mkdir(im->work, 0700) < 0 ? -errno : 0;
	return err < 0 ? failed(im, IMAGE_LAYERS, err) : 0;
}

/* Imports the image unless its digest is `known`. */
static int update(struct import *im, const char *known)
{
	static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
	struct sigaction before[3];
	int err;

	for (int i = 0; i < 3; i++)
		if (sigaction(signals[i], nullptr, &before[i]) == 0 && before[i].sa_handler != SIG_IGN)
			signal(signals[i], on_signal);
	err = claim_work(im) ?: read_digest(im);
	if (!err && strcmp(im->digest, known) != 0)
		err = pull(im) ?: unpack(im) ?: store(im);
	image_scratch_release(&im->scratch);
	image_scratch_sweep();
	for (int i = 0; i < 3; i++)
		sigaction(signals[i], &before[i], nullptr);
	return err;
}

/* Starts that wait for the lock find the image that the first one has imported. */
static json_t *find_or_lock(const char *reference, bool compares, int *lock)
{
	json_t *stored = compares ? nullptr : image_store_find(reference);

	if (stored)
		return stored;
	*lock = image_store_lock(reference);
	return image_store_find(reference);
}

json_t *image_import(const char *reference, enum image_pull pull)
{
	struct import im = {.reference = reference, .scratch.lock = -1, .error = "it was removed meanwhile"};
	bool compares = pull == PULL_ALWAYS ||
			(pull == PULL_DEFAULT && !image_reference_is_registry(reference));
	_close_ int lock = -1;
	json_t *stored = find_or_lock(reference, compares, &lock);
	int err;

	if (!stored && pull == PULL_NEVER)
		log_err("%s is not stored on this node; omit --pull never", reference);
	if (stored ? !compares : pull == PULL_NEVER)
		return stored;
	err = update(&im, field_text(stored, "digest"));
	const char *remedy = stored && !interrupted ? "; --pull never takes the stored copy" : "";

	json_decref(stored);
	stored = err < 0 ? nullptr : image_store_find(reference);
	if (!stored)
		log_err("cannot import %s: %s%s", reference, im.error, remedy);
	return stored;
}
