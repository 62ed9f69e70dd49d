/* SPDX-License-Identifier: GPL-2.0 */
/* The request and response of an HTTP or HTTPS health probe. */
#ifndef SSI_RUN_HEALTH_HTTP_H
#define SSI_RUN_HEALTH_HTTP_H

#include <stdint.h>

struct health_http {
	int fd; /* connected, blocking socket */
	bool tls;
	int port;
	const char *path;
	int64_t deadline_ms; /* monotonic time at which the supervisor kills the probe */
};

/* Returns NULL if the status is from 200 to 399, and otherwise the reason for the failure. */
const char *health_http(const struct health_http *request);

#endif
