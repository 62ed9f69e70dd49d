#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a data directory stays with its application when other names use it or the same path.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
cluster_up
cluster_vip
long_lease
tmpdir

# create NODE TEXT: create $D with that content.
create() { on "$1" sh -c "mkdir $D; echo $2 >$D/file"; }

step "two services cannot have the same directory, and other names get it only while its service is stopped"
D=/srv/service
create n1 a
on n1 netctl service add a --data $D -- sleep 1000
assert_command 1 'belongs to service a' n1 netctl service add b --data $D -- sleep 1000
on n1 netctl service add a --no-wait --data $D -- false
wait_get n1 services '.[0].restarts >= 2' true 20
assert_command 125 'service a|application a uses' n1 ssi-run --name backup --data $D true
on n1 netctl service stop a
assert_eq "$(content n1 backup)" "n1 a"
assert_command 1 'belongs to service a' n1 netctl service add b --data $D -- sleep 1000
on n1 netctl service del a
on n1 netctl service add b --data $D -- sleep 1000
on n1 netctl service del b

step "many other names displace neither the first application nor a service from the record"
D=/srv/many
create n1 real
create n2 package
assert_eq "$(content n1 first)" "n1 real"
on n1 netctl service add kept --data $D -- sleep 1000
on n1 netctl service stop kept
for name in one two three four; do
	assert_eq "$(content n1 $name)" "n1 real"
done
assert_eq "$(content n2 first)" "n1 real"
assert_eq "$(get n1 data 'any(.[].earlier_apps[]?; . == "kept")')" true

step "a name that has borrowed a directory is not sent there from a node with another application's"
D=/srv/same
create n1 shop
create n2 wiki
assert_eq "$(content n1 shop), $(content n2 wiki)" "n1 shop, n2 wiki"
assert_eq "$(content n1 dump), $(content n1 shop)" "n1 shop, n1 shop"
assert_command 125 'belongs to application wiki.*netctl data forget dump' n2 ssi-run --name dump --data $D true
ended dump n2
on n1 netctl data forget dump
assert_eq "$(content n2 dump)" "n2 wiki"

step "a revert takes all directories of the last start, although another name has used one of them since"
D=/srv/tables
create n1 old
on n1 mkdir /srv/log
on n1 ssi-run --detach --name db --data $D --data /srv/log sleep 1000
on n1 netctl migrate db n2
stop db
assert_eq "$(content n2 reader)" "n2 old"
revert db
assert_eq "$(get n1 data 'map(select(.app != "db" and .app != "reader" or .state != "current" | not).node) | join(" ")')" "n1 n1"

step "a link of release 0.2 is not followed to a directory that arrived later"
D=/srv/linked
create n2 later
on n2 mkdir $D.before
on n1 sh -c "mkdir $D.moved; ln -s n2:$D $D; touch -h -d '1 hour ago' $D"
assert_command 125 "another directory may have replaced.*$D.before" n1 ssi-run --name early --data $D true
assert_eq "$(content n2 late)" "n2 later"
wait_copies "n2 current 1, n2 replaced null"
D=/srv/fresh
create n2 arrived
on n2 mkdir $D.before
on n1 ln -s n2:$D $D
assert_eq "$(content n1 fresh)" "n2 arrived"
