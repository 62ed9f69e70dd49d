#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# The text that an unprivileged program chooses cannot control the operator's terminal or forge a row, and JSON has its exact value.
# runs in: check
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 1
cluster_vip 1
tmpdir
cat >"$NETDIR/share/server" <<'END'
import socket, sys, time
with open("/proc/self/comm", "wb") as name:
    name.write(sys.argv[1].encode().decode("unicode_escape").encode("latin-1"))
listener = socket.create_server(("", int(sys.argv[2])))
sys.stdout.buffer.write((b"\x01" * 999 + b"\n") * 300 + "GET\t/bär\033[7m\u009b\u202e\r!\n".encode())
sys.stdout.flush()
time.sleep(1000)
END
chmod 644 "$NETDIR/share/server"
TEXT=$'\e[7m\xc2\x9b\xe2\x80\xae\nrow' SHOWN='\x1b[7m\u009b\u202e\nrow'
# harmless CMD...: the command's output is in $TMP/out.
harmless()
{
	on n1 "$@" >"$TMP/out" 2>&1 || :
	! LC_ALL=C grep -aP '\x1b\[7m|\xc2\x9b|\xe2\x80\xae|^\s*row' "$TMP/out" | cat -v | grep . || fail "$* passes on foreign text"
}

on n1 netctl service add web --user nobody --health-interval 1s --health '! head -n 1 /share/text' -- \
	python3 /share/server '\x1b[7m\xc2\x9b\xe2\x80\xae\nrow' 7000
on n1 ssi-run --detach --name app python3 /share/server 'cut\xc3' 7001 "$TEXT"
wait_get n1 "ports :7000" '.[0].comm' "$TEXT" 20
wait_get n1 "ports :7001" '.[0].comm' 'cut?' 20

step "tables, prose and errors show escapes"
for command in ports ps "explain 10.77.0.250 $VIP:7000"; do
	harmless netctl $command
	has -F "$SHOWN" <"$TMP/out" || fail "netctl $command lacks the name: $(cat -v "$TMP/out")"
done
printf %s "$TEXT" >"$NETDIR/share/text"
shows_health() { on n1 netctl service show web | has -F '\x1b[7m\u009b\u202e'; }
wait_for "the output of the health check" 5 shows_health
for command in "service show web" apps services status history "ports -j" "ps -j" "top --interval 1s"; do harmless netctl $command; done
harmless netctl apply "/$TEXT"
has -F "$SHOWN" <"$TMP/out"
cluster log n1 | LC_ALL=C lacks -aP '\x1b|\xc2\x9b|\xe2\x80\xae'
on n1 netctl ports --color | has $'^\e\\[1m'

step "logs keep tabs and UTF-8, also among lines that grow sixfold in JSON"
for name in web app; do
	wait_for "the output of $name" 10 log_has n1 $name '^GET'
	on n1 netctl logs $name --lines 1000 | has -xF $'GET\t/bär''\x1b[7m\u009b\u202e\r!'
	get n1 "logs $name" '.[0].lines[]' | has -xF $'GET\t/bär\e[7m\xc2\x9b\xe2\x80\xae\r!'
done
