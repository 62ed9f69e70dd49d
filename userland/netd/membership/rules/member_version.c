// SPDX-License-Identifier: GPL-2.0
/* The supported protocol versions. They are in a separate file so that tests can link other values. */
#include "member_version.h"

const unsigned int member_protocol = MEMBER_PROTOCOL;
const unsigned int member_protocol_min = MEMBER_PROTOCOL_MIN;
