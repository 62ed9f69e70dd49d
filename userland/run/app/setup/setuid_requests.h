/* SPDX-License-Identifier: GPL-2.0 */
/* Performs those chmod() calls of an image's processes that set the setuid or setgid bit; see lib/image/setuid_calls.h. */
#ifndef SSI_RUN_SETUID_REQUESTS_H
#define SSI_RUN_SETUID_REQUESTS_H

/* Call before the namespaces are created. Does nothing unless `image_root` has a writable mount. Returns 0 or -errno. */
int setuid_requests_open(const char *app);
void setuid_requests_close(void);

#endif
