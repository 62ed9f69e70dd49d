// SPDX-License-Identifier: GPL-2.0
/* The output of the host's getent, which comes from directory servers and DNS. */
#include <assert.h>
#include <grp.h>
#include <netdb.h>
#include <nss.h>
#include <pwd.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "userland/bundle/getent.h"

NSS_DECLARE_MODULE_FUNCTIONS(netssi)
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static char *output;

char *getent_query(const char *database, const char *key)
{
	return strdup(output);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const size_t len = size ? 8 + data[0] * 3 : 8;
	char *buf = malloc(len);
	gid_t *groups = malloc(sizeof(*groups));
	long used = 1, room = 1;
	struct hostent host;
	struct passwd pw;
	struct group gr;
	int err, h_err;

	output = strndup((const char *)data, size);
	if (_nss_netssi_getpwnam_r("7", &pw, buf, len, &err) == NSS_STATUS_SUCCESS)
		assert(!strcmp(pw.pw_name, "7"));
	_nss_netssi_getgrgid_r(7, &gr, buf, len, &err);
	_nss_netssi_initgroups_dyn("u", 7, &used, &room, &groups, 5, &err);
	assert(used <= room && used <= 5);
	if (_nss_netssi_gethostbyname2_r("h", size % 2 ? AF_INET : AF_INET6, &host, buf + 1, len - 1, &err,
					 &h_err) == NSS_STATUS_SUCCESS)
		assert(host.h_addr_list[0]);
	free(output);
	free(groups);
	free(buf);
	return 0;
}
