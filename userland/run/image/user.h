/* SPDX-License-Identifier: GPL-2.0 */
/* Looks up users in an image's /etc/passwd and /etc/group, which are untrusted. */
#ifndef SSI_RUN_IMAGE_USER_H
#define SSI_RUN_IMAGE_USER_H

#include <sys/types.h>

struct image_user {
	uid_t uid;
	gid_t gid;
	char groups[1024];   /* GIDs, separated by commas */
	char home[256];	     /* "" if the image has no entry for the user */
	bool unnamed_user;   /* the image has no entry for the given number */
	gid_t unnamed_group; /* the given group, or else such a user's number, if it has no entry; or 0 */
};

/* `spec` is USER[:GROUP], with names or numbers, or "" for root. Returns false if a name is unknown. */
bool image_user_find(int root, const char *spec, struct image_user *out);

#endif
