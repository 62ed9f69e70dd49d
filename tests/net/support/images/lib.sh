# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for the tests of ssi-run --image. build.sh has those that build the images.
#
#   images_begin NAME...   after cluster_up, build these images as $IMAGES:NAME. $SHARE is /share on the nodes.
#   registry_begin         start a registry at $REGISTRY on n1, for user:secret; needs the layer docker-registry
#   podman ARG...          `podman run` on n1; needs the layers podman, crun and netavark
#   migrate APP NODE       migrate, and print the result as JSON
#   inside APP CMD...      run CMD in the application
#   stop APP               terminate the application and wait until it has exited
#   nothing_left NODE...   succeed if the nodes have no layer, and no mount or loop device of an image
#   $AS_SERVER             options that keep a server's root user where other users cannot be migrated
. "$TEST_TOP/tests/net/support/images/build.sh"
need skopeo umoci mkfs.erofs

# shellcheck disable=SC2034
IMAGES=oci:/share/layout AS_SERVER=() REGISTRY=127.0.0.1:5000

images_begin()
{
	local name capabilities
	SHARE=${NETDIR:-${VMDIR:-$TEST_O/vm}}/share
	rm -rf "$SHARE/layout"
	for name; do
		"image_$name" "$SHARE"
	done
	capabilities=$(on n1 sed -n 's/^CapEff:\t//p' /proc/self/status)
	# Earlier releases need CAP_SYS_RESOURCE to read the limits of another user's process.
	# shellcheck disable=SC2034
	((0x$capabilities >> 24 & 1)) || AS_SERVER=(--env SERVER_UID=0)
}

registry_begin()
{
	# shellcheck disable=SC2016
	perl -e 'print "user:", crypt("secret", q($2b$04$abcdefghijklmnopqrstuu)), "\n"' >"$SHARE/htpasswd"
	cat >"$SHARE/registry.yml" <<END
version: 0.1
storage: {filesystem: {rootdirectory: /tmp/registry}}
http: {addr: "$REGISTRY"}
auth: {htpasswd: {realm: test, path: /share/htpasswd}}
END
	on n1 sh -c "mkdir -p /etc/containers; printf '[[registry]]\nlocation = \"$REGISTRY\"\ninsecure = true\n' >/etc/containers/registries.conf
		setsid docker-registry serve /share/registry.yml >/tmp/registry.log 2>&1 </dev/null &"
	wait_for "the registry" 60 on n1 nc -z 127.0.0.1 5000
}

podman()
{
	on n1 podman --root /run/podman --storage-driver vfs --cgroup-manager cgroupfs --events-backend none \
		run -q --rm --network host --cgroups disabled --ulimit host "$@" </dev/null 2> >(cat >&2) | cat
}

migrate() { on n1 netctl migrate "$1" "$2" -j | jq -c '.[0]'; }
inside() { on n1 netctl enter "$@" </dev/null; }
runs_on() { wait_get n1 "apps $1" '.[0] | "\(.node) \(.state)"' "$2 running" 20; }
is_gone() { same_value n1 apps "map(select(.app == \"$1\")) | length" 0; }
logged() { on n1 netctl logs "$1" | has -e "$2"; }

stop()
{
	on n1 netctl signal "$1" "${2:-TERM}" >/dev/null
	wait_for "$1 exits" 20 is_gone "$1"
}

# Namespace nodes share their loop devices with all other clusters, so only the node's own files count.
nothing_left()
{
	local node
	for node; do
		# shellcheck disable=SC2016
		prints_nothing on "$node" sh -c 'ls -A /var/lib/netssi/layers; grep -l /run/netssi/root /proc/[0-9]*/mountinfo
			for file in /var/lib/netssi-files/*/netssi-image; do losetup -j $file; done; :' 2>/dev/null || return 1
	done
}
