// SPDX-License-Identifier: GPL-2.0
/*
 * OpenSSL and GnuTLS find their configuration and modules with secure_getenv(), which this file replaces. The
 * environment itself stays unchanged, because applications inherit it and must follow the host's policy.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>

static bool has_prefix(const char *name, const char *prefix)
{
	return !strncmp(name, prefix, strlen(prefix));
}

__attribute__((visibility("default"))) char *secure_getenv(const char *name)
{
	if (!strcmp(name, "OPENSSL_CONF") || !strcmp(name, "GNUTLS_SYSTEM_PRIORITY_FILE"))
		return (char *)"/dev/null";
	if (has_prefix(name, "OPENSSL_") || has_prefix(name, "GNUTLS_") || getauxval(AT_SECURE))
		return nullptr;
	return getenv(name);
}
