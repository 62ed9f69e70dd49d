// SPDX-License-Identifier: GPL-2.0
/* Makes iconv_open() load the bundle's conversion modules, because the host's belong to another glibc. */
#include <dlfcn.h>
#include <iconv.h>
#include <stdlib.h>
#include <string.h>

/* glibc reads the variable only once. It is restored at once, because applications inherit the environment. */
__attribute__((visibility("default"))) iconv_t iconv_open(const char *to, const char *from)
{
	typeof(iconv_open) *real = dlsym(RTLD_NEXT, "iconv_open");
	const char *own = getenv("GCONV_PATH");
	iconv_t converter;

	own = own ? strdupa(own) : nullptr;
	setenv("GCONV_PATH", "/usr/lib/netssi/gconv", 1);
	converter = real(to, from);
	if (own)
		setenv("GCONV_PATH", own, 1);
	else
		unsetenv("GCONV_PATH");
	return converter;
}
