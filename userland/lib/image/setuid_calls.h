/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps an image from leaving setuid and setgid files in the node's directories, where they would take effect.
 *
 * ssi-init installs a seccomp filter (call_filter.h) that refuses to create a file with these bits. Entry points
 * often set them on directories, which a filter cannot tell from files. It therefore passes such a chmod() to the supervisor
 * (run/app/setup/setuid_requests.c). A restore installs a new filter (ckpt/preload/tasks/call_filter.h).
 */
#ifndef SSI_IMAGE_SETUID_CALLS_H
#define SSI_IMAGE_SETUID_CALLS_H

#include <linux/audit.h>
#include <sys/syscall.h>

/* The supervisor's socket, which receives the listener of each filter. Without it, the image can write only to its layer. */
#define SETUID_SOCKET_ENV "SSI_SETUID_SOCKET"
#define SETUID_SOCKET \
	"/run/netssi/image/setuid" /* its mount in the application's namespace, outside the root */

enum setuid_call_kind {
	CALL_CHMOD,
	CALL_FCHMOD,
	CALL_FCHMODAT,
	CALL_FCHMODAT2,
	CALL_CREATES, /* always uses the mode */
	CALL_OPENS,   /* its flags precede the mode */
	CALL_OPAQUE,  /* its mode is in memory, and programs fall back to another call */
};

struct setuid_call {
	unsigned int arch, number;
	enum setuid_call_kind kind;
	unsigned int mode; /* the index of that argument */
};

constexpr unsigned int SETUID_X32_BIT = 0x40000000; /* of a system call's number */

/* The rows of an architecture are adjacent. A 64-bit program can also make the calls of the 32-bit architecture. */
static const struct setuid_call setuid_calls[] = {
#ifdef __x86_64__
#define NATIVE AUDIT_ARCH_X86_64
#define NARROW AUDIT_ARCH_I386
	{NATIVE, SYS_chmod, CALL_CHMOD, 1},
	{NATIVE, SYS_creat, CALL_CREATES, 1},
	{NATIVE, SYS_mknod, CALL_CREATES, 1},
	{NATIVE, SYS_open, CALL_OPENS, 2},
#else
#define NATIVE AUDIT_ARCH_AARCH64
#define NARROW AUDIT_ARCH_ARM
#endif
	{NATIVE, SYS_fchmod, CALL_FCHMOD, 1},
	{NATIVE, SYS_fchmodat, CALL_FCHMODAT, 2},
	{NATIVE, 452, CALL_FCHMODAT2, 2},
	{NATIVE, SYS_mknodat, CALL_CREATES, 2},
	{NATIVE, SYS_openat, CALL_OPENS, 3},
	{NATIVE, SYS_openat2, CALL_OPAQUE},
	{NARROW, 15, CALL_CHMOD, 1},
	{NARROW, 94, CALL_FCHMOD, 1},
	{NARROW, NARROW == AUDIT_ARCH_I386 ? 306 : 333, CALL_FCHMODAT, 2},
	{NARROW, 452, CALL_FCHMODAT2, 2},
	{NARROW, 8, CALL_CREATES, 1},					  /* creat */
	{NARROW, 14, CALL_CREATES, 1},					  /* mknod */
	{NARROW, NARROW == AUDIT_ARCH_I386 ? 297 : 324, CALL_CREATES, 2}, /* mknodat */
	{NARROW, 5, CALL_OPENS, 2},					  /* open */
	{NARROW, NARROW == AUDIT_ARCH_I386 ? 295 : 322, CALL_OPENS, 3},	  /* openat */
	{NARROW, 437, CALL_OPAQUE},					  /* openat2 */
#undef NATIVE
#undef NARROW
};

#endif
