// SPDX-License-Identifier: GPL-2.0
/*
 * Private replacements for the functions that glibc 2.34 lacks. The programs that CRIU runs, and a script that
 * wraps CRIU, inherit LD_PRELOAD. With the bundle, they load this library into the host's older glibc.
 */
#include <stdarg.h>
#include <stdio.h>
#include <sys/pidfd.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The headers select the C23 variants, which differ only in that they accept the prefix 0b. */
#define C23_STRTO(type, name)                                                   \
	type c99_##name(const char *text, char **end, int base) __asm__(#name); \
	type __isoc23_##name(const char *text, char **end, int base);           \
	type __isoc23_##name(const char *text, char **end, int base)            \
	{                                                                       \
		return c99_##name(text, end, base);                             \
	}

#define C23_SCANF(input, name)                                                                   \
	int c99_v##name(input from, const char *format, va_list ap) __asm__("__isoc99_v" #name); \
	int __isoc23_##name(input from, const char *format, ...);                                \
	int __isoc23_##name(input from, const char *format, ...)                                 \
	{                                                                                        \
		va_list ap;                                                                      \
		int n;                                                                           \
		va_start(ap, format);                                                            \
		n = c99_v##name(from, format, ap);                                               \
		va_end(ap);                                                                      \
		return n;                                                                        \
	}

C23_STRTO(long, strtol)
C23_STRTO(long long, strtoll)
C23_STRTO(unsigned long, strtoul)
C23_STRTO(unsigned long long, strtoull)
C23_SCANF(const char *, sscanf)
C23_SCANF(FILE *, fscanf)

int pidfd_open(pid_t pid, unsigned int flags)
{
	return (int)syscall(SYS_pidfd_open, pid, flags);
}

int pidfd_getfd(int pidfd, int fd, unsigned int flags)
{
	return (int)syscall(SYS_pidfd_getfd, pidfd, fd, flags);
}
