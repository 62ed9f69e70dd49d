/* SPDX-License-Identifier: GPL-2.0 */
/*
 * netssi's hooks depend on CRIU's internals (ckpt/preload/README.md), so a newer CRIU could lose state unnoticed. It dumps
 * and restores only if netd.conf names its version.
 */
#ifndef SSI_TESTED_CRIU_H
#define SSI_TESTED_CRIU_H

#define CRIU_NEWEST_TESTED "4.3" /* packaging/bundle/assemble reads this line */
#define CRIU_CONSENT_KEY   "untested_criu"

/* Formats that take the version. */
#define CRIU_UNTESTED_REASON "CRIU %s is newer than the tested " CRIU_NEWEST_TESTED
#define CRIU_UNTESTED_REMEDY \
	"install CRIU " CRIU_NEWEST_TESTED ", upgrade netssi, or set " CRIU_CONSENT_KEY " = %s in netd.conf"

constexpr int CRIU_VERSION_SIZE = 32;

bool criu_version_is_untested(const char *version);
/* Returns true if the version is tested, or netd.conf allows it. The file is read at each call. */
bool criu_version_is_permitted(const char *version);

#endif
