// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/acls.h"

#include <endian.h>
#include <errno.h>
#include <linux/limits.h>
#include <linux/posix_acl_xattr.h>
#include <sys/xattr.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

static const struct {
	const char *key, *attribute;
} kinds[] = {{"access", "system.posix_acl_access"}, {"default", "system.posix_acl_default"}};

struct acl {
	struct posix_acl_xattr_header header;
	struct posix_acl_xattr_entry entries[XATTR_SIZE_MAX / sizeof(struct posix_acl_xattr_entry) - 1];
};

static json_t *read_entries(const char *path, const char *attribute)
{
	_free_ struct acl *acl = getxattr(path, attribute, nullptr, 0) > 0 ? must(malloc(sizeof(*acl)))
									   : nullptr;
	const ssize_t size = acl ? getxattr(path, attribute, acl, sizeof(*acl)) : 0;
	json_t *entries = size > 0 ? json_array() : nullptr;

	for (size_t i = 0; entries && i < (size_t)size / sizeof(*acl->entries); i++)
		json_array_append_new(entries, json_pack("[iiI]", le16toh(acl->entries[i].e_tag),
							 le16toh(acl->entries[i].e_perm),
							 (json_int_t)le32toh(acl->entries[i].e_id)));
	return entries;
}

json_t *acls_read(const char *path)
{
	json_auto_t *acls = json_object();

	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
		json_object_set_new(acls, kinds[i].key, read_entries(path, kinds[i].attribute));
	return json_object_size(acls) ? json_incref(acls) : nullptr;
}

static int write_entries(const char *path, const char *attribute, json_t *entries)
{
	_free_ struct acl *acl = must(malloc(sizeof(*acl)));
	const size_t n = json_array_size(entries);
	int tag, permissions;
	json_int_t id;

	acl->header.a_version = htole32(POSIX_ACL_XATTR_VERSION);
	for (size_t i = 0; i < n; i++) {
		if (i == ARRAY_SIZE(acl->entries) ||
		    json_unpack(json_array_get(entries, i), "[iiI]", &tag, &permissions, &id) < 0)
			return -EPROTO;
		acl->entries[i] = (struct posix_acl_xattr_entry){
			htole16((__u16)tag), htole16((__u16)permissions), htole32((__u32)id)};
	}
	return setxattr(path, attribute, acl, sizeof(acl->header) + n * sizeof(*acl->entries), 0) < 0 ? -errno
												      : 0;
}

int acls_apply(int fd, json_t *acls)
{
	int err = 0;

	for (size_t i = 0; !err && i < ARRAY_SIZE(kinds); i++) {
		json_t *entries = json_object_get(acls, kinds[i].key);

		if (entries)
			err = write_entries(fd_path(fd).text, kinds[i].attribute, entries);
		else
			removexattr(fd_path(fd).text, kinds[i].attribute);
	}
	return err;
}
