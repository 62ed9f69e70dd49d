#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that the exported files of releases 0.3 to 0.5 restart no running service that has an image,
# although its health check comes from the image and its file now contains another image.
. "${TEST_TOP:?}/tests/net/support/releases.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
start_with_release release-0.3
need_release release-0.4
need_release released
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin busybox

# archive SECONDS: writes an image with a HEALTHCHECK, whose command sleeps that long.
archive()
{
	rm -rf "$TMP/archive" "$SHARE/checked.tar"
	mkdir "$TMP/archive"
	skopeo copy -q "oci:$SHARE/layout:busybox" "docker-archive:$SHARE/checked.tar"
	tar -C "$TMP/archive" -xf "$SHARE/checked.tar"
	jq --arg time "$1" '.config = {Cmd: ["sleep", $time], Healthcheck: {Test: ["CMD", "ls", "/"], Interval: 200000000}}' \
		"$TMP/archive/$(jq -r '.[0].Config' "$TMP/archive/manifest.json")" >"$TMP/archive/config.json"
	jq '.[0].Config = "config.json"' "$TMP/archive/manifest.json" >"$TMP/manifest.json"
	mv -f "$TMP/manifest.json" "$TMP/archive"
	(cd "$TMP/archive" && tar -cf "$SHARE/checked.tar" -- *)
}
add()
{
	on n1 netctl service add "$1" --node n1 --image docker-archive:/share/checked.tar "${@:2}"
	wait_get n1 "apps $1" '.[0].health' ok 20
}
pids() { get n1 apps 'map("\(.app) \(.pid)") | sort | join(" ")'; }
unchanged()
{
	local file
	for file in of-0.3 of-0.4 of-0.5; do
		assert_eq "$(on "$1" netctl apply --dry-run /share/$file)" unchanged "the plan of $file on $1"
		assert_eq "$(on "$1" netctl -f /share/$file)" unchanged "$file on $1"
	done
	assert_eq "$(pids)" "$before"
}

step "the earlier releases start services"
archive 86400
add older
on n1 netctl export >"$SHARE/of-0.3"
for node in n1 n2; do upgrade $node release-0.4; done
add last
add pulling --pull always
on n1 netctl export >"$SHARE/of-0.4"
for node in n1 n2; do upgrade $node released; done
add previous
add previous-pulling --pull always
on n1 netctl export >"$SHARE/of-0.5"
before=$(pids)
archive 86401

step "no file is a change during or after the upgrade"
upgrade n2
for node in n2 n1; do unchanged $node; done
upgrade n1
unchanged n1
