// SPDX-License-Identifier: GPL-2.0
/* Protocol versions of the release after the next, for compatibility tests. */
#include "userland/netd/membership/rules/member_version.h"

const unsigned int member_protocol = MEMBER_PROTOCOL + 2;
const unsigned int member_protocol_min = MEMBER_PROTOCOL + 1;
