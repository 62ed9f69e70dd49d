// SPDX-License-Identifier: GPL-2.0
#include "userland/run/init/confine.h"

#include <errno.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define PRCTL_SET_MDWE 65
#define HEX_DIGITS     "0123456789abcdef"

static struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};

static unsigned long long permitted_capabilities(void)
{
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {};

	syscall(SYS_capget, &header, sets);
	return (unsigned long long)sets[1].permitted << 32 | sets[0].permitted;
}

static int set_capabilities(unsigned long long held, unsigned long long inheritable)
{
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {
		{(__u32)held, (__u32)held, (__u32)inheritable},
		{(__u32)(held >> 32), (__u32)(held >> 32), (__u32)(inheritable >> 32)}};

	return (int)syscall(SYS_capset, &header, sets);
}

/* Ambient capabilities survive execve(), and must be permitted and inheritable. */
static int raise_ambient(unsigned long long mask)
{
	if (set_capabilities(permitted_capabilities(), mask) < 0)
		return -1;
	for (int cap = 0; cap < 64; cap++)
		if (mask >> cap & 1 && prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, cap, 0, 0) < 0)
			return -1;
	return 0;
}

static int limit_bounding_set(unsigned long long kept)
{
	for (int cap = 0; cap < 64; cap++)
		if (!(kept >> cap & 1) && prctl(PR_CAPBSET_READ, cap, 0, 0, 0) > 0 &&
		    prctl(PR_CAPBSET_DROP, cap, 0, 0, 0) < 0)
			return -1;
	return 0;
}

static unsigned char hex_value(char digit)
{
	return (unsigned char)(strchr(HEX_DIGITS, digit) - HEX_DIGITS);
}

/* The earlier filters already apply, so this makes no system call but the one that systemd makes. */
static int load_filters(const char *text)
{
	static struct sock_filter code[BPF_MAXINSNS];

	while (*text == ' ') {
		const size_t size = strspn(++text, HEX_DIGITS) / 2;
		struct sock_fprog filter = {(unsigned short)(size / sizeof(*code)), code};

		errno = E2BIG;
		if (size > sizeof(code))
			return -1;
		for (size_t i = 0; i < size; i++, text += 2)
			((unsigned char *)code)[i] =
				(unsigned char)(hex_value(text[0]) << 4 | hex_value(text[1]));
		if (syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &filter) < 0)
			return -1;
	}
	errno = EPROTO;
	return *text ? -1 : 0;
}

/* A filter needs no_new_privs or CAP_SYS_ADMIN. execve() then recomputes the capabilities. */
int confine_process(const char *text, unsigned long long ambient)
{
	enum { BOUNDING, SECUREBITS, NO_NEW_PRIVS, MDWE, WORDS };
	unsigned long long word[WORDS] = {~0ULL}, held;
	char *rest = (char *)text;

	for (int i = 0; text && i < WORDS; i++)
		word[i] = strtoull(rest, &rest, 16);
	held = (getuid() ? 0 : word[BOUNDING]) | ambient |
	       (text && !word[NO_NEW_PRIVS] ? 1 << CAP_SYS_ADMIN : 0);
	if (raise_ambient(ambient) < 0 || limit_bounding_set(word[BOUNDING]) < 0 ||
	    (word[SECUREBITS] && prctl(PR_SET_SECUREBITS, word[SECUREBITS], 0, 0, 0) < 0) ||
	    set_capabilities(held & permitted_capabilities(), ambient) < 0 ||
	    (word[NO_NEW_PRIVS] && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0))
		return -1;
	if (word[MDWE] && prctl(PRCTL_SET_MDWE, 1, 0, 0, 0) < 0 &&
	    errno != EINVAL) /* a filter replaces it before Linux 6.3 */
		return -1;
	return text ? load_filters(rest) : 0;
}
