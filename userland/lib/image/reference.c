// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/image/reference.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define REGISTRY    "docker://"
#define STORAGE	    "containers-storage:"
#define HUB	    "docker.io/"
#define DIGEST_ROOM 80 /* for "@sha256:..." */
#define LENGTH_MAX  (IMAGE_REFERENCE_MAX - DIGEST_ROOM)
#define NAME_BYTES  "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:@[]"

static const char *after(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : nullptr;
}

/* Returns the path in a reference to a file or directory, or NULL. */
static const char *path_of(const char *reference)
{
	return after(reference, "oci:") ?: after(reference, "oci-archive:") ?: after(reference, "docker-archive:") ?: after(reference, "dir:");
}

static const char *last_component(const char *name)
{
	const char *slash = strrchr(name, '/');

	return slash ? slash + 1 : name;
}

/* A digest selects the image, and skopeo rejects a name that also has a tag. */
static void drop_tag_before_digest(char *reference)
{
	char *last = reference + (last_component(reference) - reference), *digest = strchr(last, '@');

	if (digest)
		memmove(last + strcspn(last, ":@"), digest, strlen(digest) + 1);
}

static bool complete_name(const char *transport, const char *name, char *out)
{
	size_t first = strcspn(name, "/");
	bool has_host = name[first] && (strcspn(name, ".:") < first || after(name, "localhost/"));
	const char *on_hub = has_host ? after(name, HUB) : name, *last = last_component(name);

	if (name[strspn(name, NAME_BYTES)] || strchr("-./:@", *name) || strchr(":@", *last) ||
	    strstr(name, "//"))
		return false;
	if (snprintf(out, LENGTH_MAX, "%s%s%s%s%s", transport, on_hub ? HUB : "",
		     on_hub && !strchr(on_hub, '/') ? "library/" : "", on_hub ?: name,
		     strpbrk(last, ":@") ? "" : ":latest") >= LENGTH_MAX)
		return false;
	drop_tag_before_digest(out);
	return true;
}

static bool complete_path(const char *given, const char *path, char *out)
{
	char cwd[PATH_MAX] = "";

	if (!*path || (*path != '/' && !getcwd(cwd, sizeof(cwd))))
		return false;
	return snprintf(out, LENGTH_MAX, "%.*s%s%s%s", (int)(path - given), given, cwd,
			*cwd && cwd[1] ? "/" : "", after(path, "./") ?: path) < LENGTH_MAX;
}

bool image_reference_complete(const char *given, char out[IMAGE_REFERENCE_MAX])
{
	for (const char *c = given; *c; c++)
		if ((unsigned char)*c < ' ' || *c == 0x7f)
			return false;
	if (path_of(given))
		return complete_path(given, path_of(given), out);
	if (after(given, STORAGE) || after(given, "docker-daemon:"))
		return snprintf(out, LENGTH_MAX, "%s", given) < LENGTH_MAX;
	if (after(given, "localhost/")) /* the name that `podman build` gives */
		return complete_name(STORAGE, given, out);
	return complete_name(REGISTRY, after(given, REGISTRY) ?: given, out);
}

bool image_reference_is_registry(const char *reference)
{
	return after(reference, REGISTRY);
}

bool image_reference_is_path(const char *reference)
{
	return path_of(reference);
}

void image_reference_pin(const char *reference, const char *digest, char out[IMAGE_REFERENCE_MAX])
{
	const char *last = last_component(reference);

	if (image_reference_is_registry(reference))
		snprintf(out, IMAGE_REFERENCE_MAX, "%.*s@%s", (int)(last - reference + strcspn(last, ":@")),
			 reference, digest);
	else
		snprintf(out, IMAGE_REFERENCE_MAX, "%s", reference);
}

/* A layout or an archive may hold several images, and the name after the path then tells them apart. */
void image_reference_name(const char *reference, char *out, size_t size)
{
	const char *path = path_of(reference), *inside = path ? strchr(path, ':') : nullptr;
	const char *name =
		last_component(inside && strcmp(inside, ":latest") ? inside + 1 : strchr(reference, ':') + 1);

	snprintf(out, size, "%.*s", (int)strcspn(name, path && !inside ? ":@." : ":@"), name);
}
