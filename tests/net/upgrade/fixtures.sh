#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# parts
# The state, checkpoints and export that each release has stored open with the same contents. See tests/fixtures/README.md.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/systemd.sh"
. "$TEST_TOP/tests/fixtures/lib.sh"
# shellcheck disable=SC2046
if full; then parts $(releases_with state.tar.xz); else parts $(releases_with state.tar.xz | sed -n '1p; $p'); fi
[ ${#PARTS[@]} = 1 ] || fail "choose one part with PART="
RELEASE=${PARTS[0]}
FIXTURE=$FIXTURES/$RELEASE
tmpdir
systemd_up 2

is_described_by() { "$1" >"$TMP/now" && diff "$2" "$TMP/now" >"$TMP/difference"; }
# matches FUNCTION FILE
matches() { (wait_for "the contents of $2" 10 is_described_by "$@") || fail "$(cat "$TMP/difference")"; }

# The nodes keep their choice of CRIU, which depends on the host's kernel.
open_state()
{
	local node
	for node in n1 n2; do
		tar -xOf "$FIXTURE/state.tar.xz" ./$node.tar | on $node sh -ec 'systemctl stop netd; cd /; mv etc/netssi/netd.conf run
			tar --xattrs --xattrs-include="*" -x; cat run/netd.conf >>etc/netssi/netd.conf
			systemctl daemon-reload; systemctl start netd'
	done
	for node in n1 n2; do wait_for "$node is up" 20 same_value $node vips 'length == 2 and all(.state == "up")' true; done
}

# restore NAME ANSWER: sockets of every release get the current mark.
restore()
{
	on n1 netctl restore "/var/tmp/checkpoints/$1"
	is_listening
	assert_eq "$(answer)" "${2/mark=535349/mark=68}" "the answer of $1"
	if [ "$1" = plain ]; then
		assert_eq "$(on n1 cat /srv/plain/file)" saved
		! since 0.1 || wait_for "a health check with the program's environment" 10 on n1 test -e /run/health-kept
	fi
	end_program "$1"
}

step "the cluster has its members, configuration and services"
open_state
if since 0.3; then
	# The unpacked directories have other inodes than the recorded ones.
	wait_get n1 data 'map(select(.state == "foreign").app) | sort | join(" ")' 'db moved store'
	for app in db moved store; do on n1 netctl data accept $app; done
	services_are_running
fi
matches describe_cluster "$FIXTURE/cluster"
! since 0.3 || assert_match "$(answer)" '^answers=1 .* pid=1 ' "the service with an image"
on n2 curl -fsS http://127.0.0.1:9478/metrics | has '^netssi_loaded 1$'

step "the applications that were running have ended, and their data is found through its link"
wait_for "the record of the application is gone" 10 app_is_gone listener
wait_get n1 'ports :7500' length 0
assert_eq "$(on n1 ssi-run --name moved --data /srv/moved cat /etc/nodename /srv/moved/file </dev/null | xargs)" 'n2 current'
wait_get n1 data 'map(select(.dir == "/srv/moved") | "\(.node) \(.state)") | sort | join(", ")' 'n1 old, n2 current'

step "the checkpoints continue where the programs were"
! since 0.3 || on n1 netctl service stop boxed # it has the same port
# Like scripts/install, keep the ssi-init of the first release, and put the current one beside it.
since 0.1 || on n1 install -Dt /usr/local/libexec/netssi/upgraded /usr/local/libexec/netssi/ssi-init
on n1 tar -C / -xJ --no-overwrite-dir <"$FIXTURE/checkpoints.tar.xz"
on n1 setpriv --dump | has '^Capability bounding set:.*sys_resource' ||
	on n1 sh -c 'python3 -S - /var/tmp/checkpoints/*/*/manifest.json' <"$FIXTURES/unprivileged.py"
mapfile -t answers <"$FIXTURE/answers"
for line in "${answers[@]}"; do restore "${line%% *}" "${line#* }"; done

since 0.2 || exit 0
step "the export matches the stored configuration"
! since 0.3 || on n1 netctl service start boxed
cp "$FIXTURE/export" "$NETDIR/share"
case $RELEASE in
0.4) plan='would change: service add db would change: service add fast' ;; # the export lacks what `netctl rules` has set
*) plan=unchanged ;;
esac
assert_eq "$(on n1 netctl apply --dry-run /share/export | grep -v '^ ' | xargs)" "$plan"
describe_configuration >"$TMP/configuration"

if since 0.4; then
	step "a service returns to its stored previous definition"
	on n1 netctl service rollback fast
	wait_for "the first environment" 10 on n1 grep -q word=first /run/seen/fast
fi

full || exit 0
step "the export gives a new cluster the same configuration"
for service in $(get n1 services 'sort_by(.service == "db")[].service'); do on n1 netctl service del "$service"; done
on n2 netctl leave --accept old-copies
on n1 netctl leave --force
NETD_VERIFY=0 cluster_form 2
on n1 netctl apply /share/export
matches describe_configuration "$TMP/configuration"
