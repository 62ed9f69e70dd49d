#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# nodes: 2
# layer: dovecot-imapd postgresql
# `netctl shutdown --poweroff` stops a client, then PostgreSQL on its volume, and then the machines. After the next boot both
# services start automatically, and PostgreSQL needs no crash recovery.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/vm/volumes/lib.sh"
data=/var/lib/postgresql/17/main
psql="/usr/lib/postgresql/17/bin/psql -XAtq -p 5433 -h $VIP -U postgres"
is_off() { cluster status | has "^$1.*off"; }

printf '%s\n' 'local all all trust' 'host all all all trust' >"$VMDIR/share/hba"
for node in n1 n2; do on $node systemctl stop postgresql@17-main dovecot; done
NODES=2 volumes_up 20000
on n1 netctl volume create db --size 128M --from $data
on n1 netctl service add db --user postgres --volume db:$data --directory /run/postgresql --stop-signal INT \
	--type notify --start-timeout 10m -- /usr/lib/postgresql/17/bin/postgres -c config_file=/etc/postgresql/17/main/postgresql.conf \
	-c hba_file=/share/hba -c port=5433 -c external_pid_file= -c ssl=off -c shared_buffers=16MB -c 'listen_addresses=*'
on client sh -c "$psql -c 'create table events (at serial, event text)'"
# The client would exit if the database were not ready at its start or at its stop.
on n1 netctl service add api --after db --health 'test -e /run/recorded' -- sh -ec '
	record() { $0 -c "insert into events (event) values ('\''$1'\'')"; }
	trap "record stop; exit" TERM; record start; touch /run/recorded; sleep 1d & wait' "$psql"
wait_healthy db

step "the shutdown powers both nodes off"
on n2 netctl shutdown --poweroff | has 'powering off n.,n.'
for node in n1 n2; do wait_for "$node is off" 60 slowly is_off $node; done

step "the next boot starts both services"
for node in n1 n2; do power_on $node; done
wait_for "both services" 60 slowly same_value n1 services 'map("\(.state) \(.restarts)") | join(" ")' 'running 0 running 0'
assert_eq "$(on client sh -c "$psql -c 'select event from events order by at'" | xargs)" 'start stop start'
on n1 netctl logs db >"$TMP/log"
assert_eq "$(grep -c 'database system was shut down at' "$TMP/log")" 2
assert_fails 1 grep 'recovery' "$TMP/log"
wait_healthy db
