#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that an application's memory is encrypted on the network during a migration. As a control, the
# same capture must reveal the memory in a cleartext cluster.
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir

# Count how many of 100 samples of the secret appear in the capture.
cat >"$TMP/seen" <<'EOF2'
import sys
secret, frames = open(sys.argv[1], 'rb').read(), open(sys.argv[2], 'rb').read()
print(sum(frames.count(secret[i * 640:][:16]) > 0 for i in range(100)))
EOF2

# seen_with NETD-OPTION: migrate a server that holds a secret. Set `seen` to the number of samples found in
# the capture and `sent` to its size.
seen_with()
{
	export NETD_ARGS=$1
	cluster_up 2 >&2
	on n1 netctl init >&2
	if [ "$1" ]; then on n2 netctl join 10.77.0.1; else on n1 netctl token | on n2 netctl join 10.77.0.1 --token-file -; fi >&2
	expose >&2
	head -c 48000 /dev/urandom | base64 -w 0 >"$TMP/secret"
	redis n1 >&2
	wait_for "an answer" 10 answers
	on n1 redis-cli -x set secret <"$TMP/secret" >&2
	cluster capture start >&2
	on n1 netctl migrate redis-server n2 >&2
	[ "$(on n2 redis-cli get secret)" = "$(cat "$TMP/secret")" ] || fail "the secret was not migrated"
	cluster capture stop >&2
	seen=$(python3 "$TMP/seen" "$TMP/secret" "$NETDIR/capture.pcap")
	sent=$(stat -c %s "$NETDIR/capture.pcap")
	cluster down >&2
	unset CLUSTER
}

step "a cleartext cluster exposes the secret"
seen_with --insecure
echo "$seen of 100 pieces seen in $sent bytes"
[ "$seen" -ge 90 ] || fail "the capture does not show what is sent"

step "an encrypted cluster does not"
seen_with ''
echo "$seen of 100 pieces seen in $sent bytes"
[ "$sent" -ge 64000 ] || fail "nothing was captured"
assert_eq "$seen" 0 "pieces of the secret in the capture"
