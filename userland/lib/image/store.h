/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The images on this node. Each is one EROFS file, IMAGE_STORE/SHA256/IMAGE_FILE, in netd's file store
 * (netd/system/store/file_store.h), so migrations and checkpoints transfer it like an executable.
 *
 * An import also names the image: IMAGE_STORE/images has a description and a hard link for each reference.
 * The link keeps netd from removing the image when it is unused. A description is
 * {"reference","digest","file"}, where "digest" is that of the manifest.
 */
#ifndef SSI_IMAGE_STORE_H
#define SSI_IMAGE_STORE_H

#include <jansson.h>

#define IMAGE_STORE "/var/lib/netssi-files"
#define IMAGE_FILE  "netssi-image"

/* Returns a new reference to the description of a stored image, or NULL. */
json_t *image_store_find(const char *reference);
/*
 * Waits until no other process imports `reference`. Returns an fd that holds the lock, or -1 if there is no
 * lock, which only costs time.
 */
int image_store_lock(const char *reference);
/* Opens a new file without a name for image_store_add(). Returns the fd or -errno. */
int image_store_create(void);
/* Stores and names the file `fd`, whose content has the hexadecimal digest `sha256`. Returns 0 or -errno. */
int image_store_add(int fd, const char *sha256, const char *reference, const char *digest);
/*
 * Returns a new array of all images. Each has a description's fields, and "id", "bytes", "named" and "apps".
 * "reference" and "digest" are absent if the image has no name here and is unused.
 */
json_t *image_store_list(void);
/* Removes an entry of that list, and the file if it has no other name. Returns 0 or -errno. */
int image_store_remove(json_t *image);

#endif
