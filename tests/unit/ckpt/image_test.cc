/* SPDX-License-Identifier: GPL-2.0 */
/* Tests image references and the translation of paths in an image's root. */
#include <gtest/gtest.h>
#include <string>

extern "C" {
#include "userland/lib/image/reference.h"
#include "userland/lib/image/root.h"
}

static std::string complete(const char *given)
{
	char out[IMAGE_REFERENCE_MAX];

	return image_reference_complete(given, out) ? out : "invalid";
}

static std::string name_of(const char *given)
{
	char out[64];

	image_reference_name(complete(given).c_str(), out, sizeof(out));
	return out;
}

TEST(ImageReference, ShortNamesAreCompleted)
{
	EXPECT_EQ("docker://docker.io/library/redis:latest", complete("redis"));
	EXPECT_EQ("docker://docker.io/library/redis:8", complete("redis:8"));
	EXPECT_EQ("docker://docker.io/library/redis:8", complete("docker://docker.io/redis:8"));
	EXPECT_EQ("docker://docker.io/team/app@sha256:0", complete("team/app@sha256:0"));
	EXPECT_EQ("docker://localhost:5000/app:latest", complete("localhost:5000/app"));
	EXPECT_EQ("containers-storage:localhost/app:latest", complete("localhost/app"));
	EXPECT_EQ("oci:/layout:tag", complete("oci:/layout:tag"));
	for (const char *bad : {"", "-x", "/app", "app/", "a b", "oci:", "https://a/b", "oci:/a\nb"})
		EXPECT_EQ("invalid", complete(bad)) << bad;
}

TEST(ImageReference, PinningReplacesTheTag)
{
	char out[IMAGE_REFERENCE_MAX];

	image_reference_pin("docker://host:5000/app:2", "sha256:0", out);
	EXPECT_STREQ("docker://host:5000/app@sha256:0", out);
}

TEST(ImageReference, DefaultName)
{
	EXPECT_EQ("redis", name_of("redis:8"));
	EXPECT_EQ("app", name_of("quay.io/team/app@sha256:0"));
	EXPECT_EQ("app", name_of("docker-archive:/tmp/app.tar"));
	EXPECT_EQ("web", name_of("oci:/tmp/layout:web"));
}

TEST(ImageRoot, PathsLeadToTheirStorage)
{
	struct image_mount mounts[] = {{"/srv/volume", "/data", image_mount::IMAGE_VOLUME},
				       {"/srv/local", "/data/local", image_mount::IMAGE_BIND}};
	char out[PATH_MAX];

	EXPECT_EQ(nullptr, image_inner(IMAGE_ROOT "/etc"));
	image_root = {"/image", "/layer", mounts, 2};
	EXPECT_STREQ("/", image_inner(IMAGE_ROOT));
	EXPECT_EQ(nullptr, image_inner(IMAGE_ROOT "s"));
	EXPECT_STREQ("/layer/database", image_node_path(IMAGE_ROOT "/database", out));
	EXPECT_STREQ("/srv/volume/a", image_node_path(IMAGE_ROOT "/data/a", out));
	EXPECT_STREQ("/srv/local/a", image_node_path(IMAGE_ROOT "/data/local/a", out));
	EXPECT_STREQ("/dev/shm/a", image_node_path(IMAGE_ROOT "/dev/shm/a", out));
	EXPECT_TRUE(image_migrates(IMAGE_ROOT "/data/a"));
	EXPECT_FALSE(image_migrates(IMAGE_ROOT "/data/local/a"));
	EXPECT_FALSE(image_in_overlay(IMAGE_ROOT "/data/a"));
	image_root = {};
}
