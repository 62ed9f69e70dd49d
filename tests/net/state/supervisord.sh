#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that supervisorctl reaches Debian's supervisord after a migration. supervisord binds its socket to
# a temporary name, links it to the configured one and removes the first.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer supervisor
cluster_up
cluster_vip
long_lease

cat >"$NETDIR/share/supervisord.conf" <<'END'
[supervisord]
nodaemon=true
logfile=/dev/null
logfile_maxbytes=0
[unix_http_server]
file=/var/run/supervisor.sock
chmod=0700
[rpcinterface:supervisor]
supervisor.rpcinterface_factory=supervisor.rpcinterface:make_main_rpcinterface
[supervisorctl]
serverurl=unix:///var/run/supervisor.sock
[program:sleeper]
command=sleep 1000000
stdout_logfile=NONE
stderr_logfile=NONE
END
control() { on "$1" timeout 30 supervisorctl -c /share/supervisord.conf "${@:2}"; }
runs() { control "$1" status sleeper | has RUNNING; }

on n1 ssi-run --detach --name supervisord supervisord -c /share/supervisord.conf
wait_for "supervisord has started its program" 30 runs n1
pid=$(control n1 pid sleeper)
for node in n2 n3 n1 n2; do
	step "migrate to $node"
	on n1 netctl migrate supervisord $node
	assert_eq "$(control $node pid sleeper)" "$pid" "on the current node"
	assert_eq "$(control n1 pid sleeper)" "$pid" "on the home node"
done
control n1 restart sleeper
runs n2
