// SPDX-License-Identifier: GPL-2.0
/* Preloaded into CRIU before netssi's library, to imitate a version that behaves differently. See criu.sh. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stddef.h>

/* The headers of these functions would conflict with the definitions below. */
char *getenv(const char *name);
char *strstr(const char *text, const char *part);
int memcmp(const void *a, const void *b, size_t size);

typedef long function(long, long, long, long, long, long, long);

static int is_altered(const char *name)
{
	return strstr(getenv("ALTERATION") ?: "", name) != NULL;
}

static function *next(const char *name)
{
	return (function *)dlsym(is_altered(name) ? dlopen("libc.so.6", RTLD_NOW) : RTLD_NEXT, name);
}

#define FORWARD(name)                                                     \
	long name(long a, long b, long c, long d, long e, long f, long g) \
	{                                                                 \
		static function *to;                                      \
		to = to ?: next(#name);                                   \
		return to(a, b, c, d, e, f, g);                           \
	}

FORWARD(bind)
FORWARD(connect)
FORWARD(epoll_ctl)
FORWARD(eventfd)
FORWARD(fdopendir)
FORWARD(getpgrp)
FORWARD(getsid)
FORWARD(listen)
FORWARD(memfd_create)
FORWARD(mmap64)
FORWARD(openat64)
FORWARD(ptrace)
FORWARD(setsid)
FORWARD(setsockopt)
FORWARD(shmget)
FORWARD(shutdown)
FORWARD(socketpair)
FORWARD(syscall)
FORWARD(umask)

/* The answer to the request for the version has the type 10, and begins with the major and minor numbers. */
long write(int fd, const void *data, size_t size)
{
	static const char answer[] = {8, 10, 16, 1, 10 << 3 | 2, 4, 8, 9, 16, 9};
	long (*real)(int, const void *, size_t) = dlsym(RTLD_NEXT, "write");

	if (size < sizeof(answer) || memcmp(data, answer, 5) != 0 || !is_altered("version"))
		return real(fd, data, size);
	return real(fd, answer, sizeof(answer)) < 0 ? -1 : (long)size;
}

static void __attribute__((constructor)) omit_completion(void)
{
	struct {
		void *name, *init, *exit;
		unsigned int version, max_hooks;
		void *hooks[10];
	} *plugin = dlsym(RTLD_DEFAULT, "CR_PLUGIN_DESC");

	if (plugin && is_altered("completion"))
		plugin->hooks[9] = NULL;
}
