#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 300
# runs in: check, check-full
# A rollout proves the new definition, and a rollback finds the last one that worked.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
tmpdir
cluster_up
cluster_vip
long_lease

refused() { assert_fails 1 "${@:2}" 2>"$TMP/err"; has -e "$1" "$TMP/err"; }
secret() { get n1 "service show $1 --secrets" '.[0].definition.env.SECRET'; }
broken() { refused 'service rollback' on n1 netctl service add "$1" --health false -- sh -c "exit $2"; }
on n1 netctl service add old --env SECRET=older -- sleep 1d
on n1 netctl service add old --env SECRET=old -- sh -c 'test ! -e /share/broken && exec sleep 1d'

step "a server that hangs after its first health check replaces one instance"
web()
{
	on n1 netctl service add web --share --instances 3 --min-healthy 500ms --health-interval 1h --health-timeout 2s \
		--health-failures 1 --health 'if [ -e /dev/shm/checked ]; then $LATER; fi; touch /dev/shm/checked' \
		--env "LATER=$1" -- count-server 7000
}
web true
refused 'failed its health checks' web 'sleep 1h'
assert_eq "$(get n1 'service show web' '.[0].instances | map(select(.outdated)) | length')" 2
web :

step "failed changes, also with a stop between them, keep the last working definition"
on n1 netctl service add db --env SECRET=one -- sleep 1d
broken db 1
broken db 2
on n2 netctl service stop db
on n2 netctl service add db -- false
on n3 netctl service rollback db
assert_eq "$(secret db)" one
on n3 netctl service start db

step "the trial finds a wrong directory or program, and the rollback reports the running instance"
before=$(get n1 'apps db' '.[0].pid')
refused 'not restarted: .*--workdir /nowhere' on n1 netctl service add db --workdir /nowhere -- sleep 1d
refused 'db is unchanged: .*/srv/none' on n1 netctl service add db --data /srv/none -- sleep 1d
refused "not restarted: .*cannot run 'sleep'" on n1 netctl service add db --env PATH=/srv -- sleep 1d
refused "not restarted: .*cannot run './sleep'" on n1 netctl service add db --workdir /etc -- ./sleep 1d
assert_eq "$(on n1 netctl -j service rollback db | jq -r '.[0].state') $(get n1 'apps db' '.[0].pid')" "running $before"
on n1 netctl service add db --runtime-directory /run/new --workdir /run/new -- sleep 1d
on n1 netctl service add db --workdir /usr -- bin/sleep 1d
full || exit 0

step "the trial looks into an image"
images_begin busybox
box() { on n1 netctl service add box --nodes n1 --init --image oci:/share/layout:busybox "$@"; }
box -- sleep 1d
refused "not restarted: .*cannot run 'python3': the image" box -- python3
refused "not restarted: .*/nowhere" box --mount /nowhere:/mnt -- sleep 1d
printf '#!/bin/sh\nexec sleep 2d\n' | on n1 sh -c 'mkdir /srv/tools; cat >/srv/tools/run; chmod +x /srv/tools/run'
box --mount /srv/tools:/mnt:ro --workdir /mnt -- ./run

step "a definition that has run for a minute has worked, even if it fails later"
wait_get n1 'service show old' 'now - (.[0].instances[0].since | sub("\\.[0-9]*"; "") | fromdate) > 63' true 70
touch "$NETDIR/share/broken"
on n1 netctl signal old KILL
wait_get n1 'service show old' '.[0].restarts > 1' true
broken old 1
rm "$NETDIR/share/broken"
on n1 netctl service rollback old
assert_eq "$(secret old)" old

step "a definition has not failed because another service or the cluster was stopped"
for pair in 'service stop db:service start db' 'shutdown:shutdown --cancel'; do
	for value in earlier later; do on n1 netctl service add api --after db --env SECRET=$value -- sleep 1d; done
	on n1 sh -c "netctl ${pair%:*}"
	for status in 1 2; do on n1 netctl service add api --no-wait --after db -- sh -c "exit $status"; done
	on n1 netctl service rollback api --no-wait
	assert_eq "$(secret api)" later
	on n1 sh -c "netctl ${pair#*:}"
done

step "such a stop does not excuse a definition that has never run"
on n1 netctl service start api
refused 'not restarted' on n1 netctl service add api --after db -- /nowhere
on n1 netctl service stop db
on n1 netctl service add api --no-wait --after db -- false
on n1 netctl service rollback api --no-wait
assert_eq "$(secret api)" later
