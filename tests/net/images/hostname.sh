#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# An application, here without an image, keeps its host name, and that name resolves on every node.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
inside() { on n1 netctl enter "$1" -- sh -c "$2" </dev/null 2>&1 | xargs; }
name_is() { [ "$(inside "$1" 'hostname; cat /etc/hostname')" = "$2 $2" ]; }
resolves() { [[ "$(inside "$1" "getent hosts $2") " = "$3 "* ]]; }
starts() { [ "$(on n1 netctl logs app | grep -c '^started on broker$')" = "$1" ]; }

step "--hostname lasts through a migration, a restart and a checkpoint"
assert_fails 125 on n1 ssi-run --hostname 'two words' true
on n1 ssi-run --detach --name app --hostname broker --health '! test -e /run/unhealthy' --health-interval 100ms --health-failures 1 \
	sh -c 'rm -f /run/unhealthy; echo started on $(hostname); exec sleep 1d'
wait_get n1 "apps app" '.[0].health' ok
on n1 netctl migrate app n2
assert name_is app broker
assert resolves app broker '127.0.1.1 broker'
assert_eq "$(on n2 sh -c 'hostname; cat /etc/hostname; grep broker /etc/hosts || :' | xargs)" "n2 n2"
on n2 touch /run/unhealthy
wait_for "the restart" 20 starts 2
on n2 netctl checkpoint app /share/checkpoint
assert_eq "$(on n1 sh -c 'cat /share/checkpoint/*/manifest.json' | jq .netssi)" 5 "the format, which release 0.2 rejects"
on n1 netctl restore /share/checkpoint
assert name_is app broker

step "a service keeps the name of its first node"
on n2 sh -c 'printf "127.0.0.1 localhost\n127.0.1.1 n2.example n2 # n3\n10.77.0.1 n1\n" >/etc/hosts'
on n1 netctl service add queue --node n1 -- sleep 1d
on n1 netctl migrate queue n2
assert name_is queue n1
on n1 netctl service restart queue
assert_eq "$(get n1 'apps queue' '.[0].node')" n2
assert name_is queue n1
assert resolves queue n1 '127.0.1.1 n1.example n1'
full || exit 0

step "changes of the node's /etc/hosts reach the program, and an entry for the first node stays in effect"
on n2 sh -c 'echo 192.0.2.7 appended >>/etc/hosts'
wait_for "the new line" 10 resolves queue appended '192.0.2.7 appended'
on n2 sed -i 's/appended/replaced/; s/127.0.1.1/10.77.0.2/; s/^10.77.0.1 n1/10.77.0.9 other/' /etc/hosts
wait_for "the entry in the new file" 10 eval 'resolves queue replaced "192.0.2.7 replaced" && resolves queue n1 "127.0.1.1 n1.example n1"'
on n2 sh -c 'echo 10.77.0.1 n1 >>/etc/hosts'
wait_for "the node's entry" 10 resolves queue n1 '10.77.0.1 n1'

step "a name that DNS resolves keeps its address, also if the answer is slow, and a migration does not wait for ever"
on n2 sh -c 'echo "nameserver 127.0.0.1" >/etc/resolv.conf'
on n2 ssi-run --detach --name dns --listen localhost python3 -c 'import os, time
from socket import *
s = socket(AF_INET, SOCK_DGRAM)
s.bind(("127.0.0.1", 53))
while True:
    query, client = s.recvfrom(512)
    while os.path.exists("/run/slow"): time.sleep(0.05)
    if os.path.exists("/run/late"): time.sleep(1)
    is_a = query[-4:-2] == b"\0\1"
    answer = bytes.fromhex("c00c 0001 0001 00000000 0004 c0000208") * is_a
    s.sendto(query[:2] + bytes([0x81, 0x80, 0, 1, 0, is_a, 0, 0, 0, 0]) + query[12:] + answer, client)'
wait_for "the name server" 10 on n2 getent hosts shop
on n2 ssi-run --detach --name shop --hostname shop sleep 1d
assert resolves shop shop '192.0.2.8 shop'
on n2 sh -c 'sed -i "/ n1$/d" /etc/hosts; touch /run/late'
on n1 ssi-run --detach --name patient sh -c 'while :; do grep -h "127.0.1.1.n1.example" /etc/hosts; sleep 0.05; done'
on n1 netctl migrate patient n2
assert resolves patient n1 '192.0.2.8 n1'
on n1 netctl logs patient | lacks 127.0.1.1
on n2 mv /run/late /run/slow
on n1 ssi-run --detach --name mover sleep 1d
on n1 netctl migrate mover n2
assert resolves mover n1 '127.0.1.1 n1.example n1'
on n2 rm /run/slow
wait_for "the answer" 10 resolves mover n1 '192.0.2.8 n1'
on n2 netctl signal dns KILL

step "an export has the name"
on n1 netctl export | sed -n 's/--node n1/--node n2/p' >"$NETDIR/share/export"
on n1 netctl service del queue
on n1 netctl -f /share/export
assert name_is queue n1

step "a program gets the name that its data has had, wherever it is started"
on n2 mkdir /srv/mail
on n2 ssi-run --detach --name mail --data /srv/mail sleep 1d
on n1 netctl migrate mail n1
on n1 netctl signal mail KILL
for node in n1 n2; do
	wait_get n1 apps 'map(select(.app == "mail")) | length' 0
	assert_eq "$(on $node ssi-run --name mail --data /srv/mail sh -c 'hostname; cat /etc/nodename' </dev/null | xargs)" "n2 n1"
done
