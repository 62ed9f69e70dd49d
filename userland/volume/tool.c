// SPDX-License-Identifier: GPL-2.0
#include <stdarg.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "userland/lib/util/system/child.h"
#include "volume.h"

static char last_line[256]; /* of the last program's output */

int fail(const char *fmt, ...)
{
	static bool has_failed;
	va_list ap;

	va_start(ap, fmt);
	if (!has_failed) {
		vprintf(fmt, ap);
		putchar('\n');
	}
	va_end(ap);
	has_failed = true;
	return -1;
}

static void read_last_line(FILE *f)
{
	char line[sizeof(last_line)];

	for (*last_line = '\0'; fgets(line, sizeof(line), f);)
		sscanf(line, " %255[^\n]", last_line);
}

static FILE *capture(const char *const *argv, int *status)
{
	FILE *output = must(fdopen(memfd_create("output", MFD_CLOEXEC), "r"));

	*status = child_run(argv, (const int[]){CHILD_INHERITS, fileno(output), fileno(output)}, 3);
	rewind(output);
	return output;
}

FILE *tool_output(const char *const *argv)
{
	return capture(argv, &(int){0});
}

int tool_status(const char *const *argv)
{
	int status;
	_fclose_ FILE *output = capture(argv, &status);

	if (status < 0) {
		snprintf(last_line, sizeof(last_line), "%s", strerror(-status));
		return 127;
	}
	read_last_line(output);
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128;
}

const char *tool_last_line(void)
{
	return last_line;
}

int tool_run(const char *const *argv)
{
	return tool_status(argv) ? fail("%s failed: %s", *argv, last_line) : 0;
}

int replace_symlink(const char *target, const char *path)
{
	unlink(path);
	return symlink(target, path) < 0 ? fail("cannot create %s: %m", path) : 0;
}

bool read_first_block(const char *path, uint8_t block[FS_BLOCK])
{
	_close_ int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	uint8_t aligned[FS_BLOCK] __attribute__((aligned(FS_BLOCK))) = {0};

	fcntl(fd, F_SETFL, O_DIRECT);
	if (read(fd, aligned, sizeof(aligned)) < 0)
		return false;
	memcpy(block, aligned, sizeof(aligned));
	return true;
}

bool file_contains(const char *path, const char *text)
{
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
	char content[4096] = "";

	return read(fd, content, sizeof(content) - 1) > 0 && strstr(content, text);
}
