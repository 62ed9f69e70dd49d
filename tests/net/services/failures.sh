#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Services that fail, hang, wait or are defined wrongly, and what the commands report about them.
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up
cluster_vip
long_lease

show() { get "${3:-n1}" "service show $1" ".[0].$2"; }
wait_show() { wait_get n1 "service show $1" ".[0] | $2" "$3" 20; }

# rejected STATUS REGEX WORD...
rejected()
{
	assert_fails "$1" on n1 netctl service add "${@:3}" 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "$2"
}

step "a wrong definition changes nothing"
rejected 2 'no command given' x
rejected 2 'put -- before the command' x sleep 5
rejected 2 'unknown option --bogus' x --bogus -- true
rejected 2 'needs a value' x --health -- true
rejected 2 'job cannot be used' x --job -- true
rejected 2 'name cannot be used' x --name y -- true
rejected 2 'instances requires --share' x --instances 2 -- true
rejected 2 'use 1 to 1000' x --share --instances 65537 -- true
rejected 2 'absolute path' x --data relative -- true
rejected 2 'share cannot be combined with --data' x --share --data /srv/x -- true
rejected 2 'put the options after the name' --env A=b x -- true
rejected 2 'variable is not set' x --env UNSET -- true
rejected 2 'no such variable yet' x --keep-env UNSET -- true
rejected 2 'exceed 7.5 KiB' x --env "A=$(printf %08000d 0)" -- true
rejected 1 'n9' x --nodes n9 -- true
on n2 ssi-run --detach --name taken sleep 1d
rejected 1 'already running on n2' taken -- true
assert_fails 1 on n1 netctl service stop taken
assert_eq "$(get n1 services length)" 0

step "a repeated command fails while the service does"
assert_fails 1 on n1 netctl service add broken -- /no/such/program
assert_fails 1 on n1 netctl service add broken -- /no/such/program
on n1 netctl service del broken

step "a service that fails on one node starts on another"
on n1 sh -c 'cp /bin/sleep /usr/local/bin/rare'
rejected 1 "could not start on n2: cannot run 'rare'" rare --node n2 --nodes n1,n2 -- rare 1d
wait_show rare '"\(.state) \(.nodes[0]) \(.restarts)"' 'running n1 3'

step "the environment reaches the program, but not the programs that the supervisor runs as root"
on n1 netctl service add lost --node n1 --env PATH=/usr/bin --env HOME=/srv -- sleep 3d
on n1 netctl migrate lost n2
assert_eq "$(on n1 netctl enter lost printenv PATH HOME </dev/null | xargs)" '/usr/bin /srv'
on n1 netctl service del lost

step "a service that fails its health checks is restarted"
on n1 netctl service add hung --node n3 --health 'test ! -e /run/hung' --health-interval 100ms -- \
	sh -c 'rm -f /run/hung; exec sleep 1d'
on n3 touch /run/hung
wait_show hung '"\(.state) \(.restarts)"' 'running 1'
assert_match "$(show hung 'instances[0].last_exit.text')" '^failed its health checks on n3'

step "a restart of netd restarts nothing, and an exit meanwhile is repaired"
on n1 netctl service add brief --node n3 -- sleep 2d
pid=$(get n1 'apps hung' '.[0].pid')
cluster netd n3 stop
on n3 pkill -xf 'sleep 2d'
cluster netd n3 start
wait_show brief '"\(.state) \(.restarts)"' 'running 1'
assert_eq "$(get n1 'apps hung' '.[0].pid')" "$pid"

step "a frozen service can be stopped, and a checkpoint may not stop a service"
assert_fails 1 on n1 netctl checkpoint brief /var/brief
on n1 netctl freeze brief
on n2 netctl service stop brief
assert_fails 1 on n1 netctl service reload brief

step "a service leaves alone an application that has its name"
on n2 ssi-run --detach --name brief sleep 1d
assert_fails 1 on n1 netctl service start brief
assert_match "$(show brief reason)" 'another application with its name is running on n2'
on n1 netctl signal brief TERM
wait_show brief .state running

step "a restart stops nothing while the only node is drained, and a start waits"
on n1 netctl service add bound --nodes n2 --move never -- sleep 1d
on n1 netctl drain n2 || :
assert_fails 1 on n1 netctl service restart bound 2>"$TMP/err"
has 'keeps running and was not restarted: node n2 is drained' "$TMP/err"
assert_eq "$(show bound state)" running
on n1 netctl service stop bound
assert_fails 1 on n1 netctl service start bound
assert_eq "$(show bound state)" waiting
on n1 netctl resume n2
wait_show bound .state running

step "a file from export recreates the services"
on n1 sh -c 'echo "KEY=hunter 2" >/root/env'
on n1 netctl service add odd --stopped --env-file /root/env -- sh -c $'echo "it\'s" # one\necho two' ''
on n1 netctl export >"$TMP/plain"
on n1 netctl export --secrets >"$TMP/full"
assert_eq "$(on n3 netctl -f - <"$TMP/plain")" unchanged
on n1 netctl service del odd
assert_fails 2 on n3 netctl -f - <"$TMP/plain"
assert_eq "$(on n3 netctl -f - <"$TMP/full")" 'changed: service add odd'
assert_eq "$(on n3 netctl export --secrets)" "$(cat "$TMP/full")"

step "the group netssi sees no secrets and changes nothing"
on n1 sh -c 'getent group netssi || groupadd netssi'
restart_netd n1
viewer() { on n1 setpriv --reuid nobody --regid netssi --clear-groups netctl "$@"; }
viewer service show odd | has -x '  --env KEY'
assert_eq "$(viewer export)" "$(cat "$TMP/plain")"
assert_fails 1 viewer service show odd --secrets
assert_fails 1 viewer export --secrets
assert_fails 1 viewer service start odd
assert_eq "$(on n1 netctl --complete service start o)" odd
assert_eq "$(on n1 netctl --complete service add later --after o)" odd
