#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 600
# Runs the commands of the guides for services, shadows, load balancing and data directories.
# tests/vm/operation/guides.sh has those that need a volume, or a server with its own user.
. "${TEST_TOP:?}/tests/net/support/units.sh"
. "$TEST_TOP/tests/net/support/guides.sh"
add_file /usr/local/bin/report 755 <<<$'#!/bin/sh\ncat /etc/nodename >>/share/reports; exit 3'
add_file /usr/local/bin/simulate 755 <<<'#!/bin/sh'
add_file /usr/local/bin/api 755 <<<$'#!/bin/sh\necho "token $TOKEN"; exec sleep 1d'
add_file /root/api.env 600 <<<TOKEN=secret
systemd_cluster 3
delete() { on n1 netctl service del "$1"; }

run_guide run-a-service 'Run a service' 's/add redis/& --node n1/'
service_is redis 'running n3'
on n1 netctl migrate redis n2
run_guide run-a-service 'Limit the freeze' 's/200ms/20s/' # the tests share the CPUs
service_is redis 'running n3'
delete redis

on n1 systemctl start redis-server
run_guide run-a-service 'Convert a systemd service'
service_is redis 'running n1'
remove_service redis redis-server

run_guide run-a-service 'Start one service after another'
on n1 netctl service stop db | has 'started again: api'
run_guide run-a-service 'Pass secrets'
has_token() { on n1 netctl logs api | has 'token secret'; }
wait_for "the variable" 10 has_token
run_guide run-a-service 'Find out why a service is not running'
delete api
delete db

on n1 mkdir /srv/run7
run_guide shadows 'Keep memory through a failover' 's|\./simulate|simulate|'
delete cache

run_guide load-balance 'Load-balance a port'
service_is web 'running n1,n2,n3'
run_guide load-balance 'Manage backends'
wait_get n1 'ports :80' 'map(select(.proto == "tcp").node) | unique | length' 2 20
run_guide run-a-service 'Change a service'
on client curl -fsS -o /dev/null "http://$VIP/"
delete web

run_guide migrate-a-database 'Example: Redis'
cli set key old
on n1 netctl migrate db n3
cli set key new
run_guide run-a-service 'Run a periodic task' 's/add report/& --node n3/; s/1h/0.2/'
has_repeated_on() { [ "$(on n1 grep -c "$1" /share/reports)" -ge 2 ]; }
wait_for "two runs of the task" 10 has_repeated_on n3
on n1 netctl logs report | has 'failed: 3'
cluster kill n3
wait_get n1 nodes '.[] | select(.node == "n3").state' dead 60
wait_for "the failover of the task" 10 has_repeated_on 'n[12]'
delete report
run_guide migrate-a-database 'Return to an old copy'
service_is db 'running n2'
wait_for "an answer" 10 answers
assert_eq "$(cli get key)" old
cluster start n3
wait_get n1 nodes '.[] | select(.node == "n3").state' up 60
on n1 netctl migrate db n1
run_guide migrate-a-database 'Migrate a large database' 's/500ms/20s/'
on n1 netctl service stop db
on n2 sh -c 'cp -a /var/lib/db /var/lib/backup; rm -r /var/lib/db; mv /var/lib/backup /var/lib/db'
run_guide migrate-a-database 'Replace the directory'
on n1 netctl service start db
run_guide migrate-a-database 'Delete old copies'
assert_eq "$(get n1 data 'map(select(.state == "old")) | length')" 0
