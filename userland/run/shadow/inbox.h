/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps a shadow: runs the receiving end of the link, and behind it the receivers of a migration. */
#ifndef SSI_RUN_INBOX_H
#define SSI_RUN_INBOX_H

#include <jansson.h>

/* Returns a shadow_status, or NULL if this supervisor keeps no shadow. */
json_t *inbox_status(void);
/* Stops keeping the shadow, if there is one. */
void inbox_end(void);
void inbox_requester_gone(unsigned int conn);

#endif
