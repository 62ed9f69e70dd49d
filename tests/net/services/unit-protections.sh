#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 900
# A unit's address and device filters hold as they do under systemd, wherever the service runs. A protection that netssi
# cannot apply is refused until --omit names it.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
. "$TEST_TOP/tests/net/support/shadow.sh"
add_file /usr/local/bin/guarded 755 <<'END'
#!/usr/bin/python3 -S
"""Answers each line on port 7000 with what it may do. With an argument, it only appends that to /share/commands."""
import os, socket, socketserver, sys

def attempt(action):
    try:
        action()
        return "allowed"
    except PermissionError:
        return "denied"

def report():
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        client = attempt(lambda: udp.sendto(b"", ("10.77.0.250", 9)))
    return f"client {client}, device {attempt(lambda: open('/srv/tun', 'rb').close())}"

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for _ in self.rfile:
            self.wfile.write(report().encode() + b"\n")

if sys.argv[1:]:
    sys.exit(print(sys.argv[1], os.getuid(), os.access("/usr", os.W_OK), report(), file=open("/share/commands", "a")))
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
END
systemd_cluster "$(by_size 2 3 3)"
commands=$NETDIR/share/commands
CONFINED='client denied, device denied'
ask() { echo | on "$1" socat -t 5 - "tcp:$2:7000,connect-timeout=0.5"; }
reports() { [ "$(ask "$1" "$2")" = "$3" ]; }
on_all() { for node in "${nodes[@]}"; do on "$node" sh -ec "$1; systemctl daemon-reload"; done; }
add() { on n1 netctl service add demo --unit demo --no-data --node n1 "$@"; }
refuses() { assert_command 1 "$1" n1 netctl service add demo --unit demo "${@:2}"; }

# assert_confined NODE [ADDRESS]: the node reaches the server, and the client does not.
assert_confined()
{
	wait_for "the server on $1" 20 reports "$1" "${2:-127.0.0.1}" "$CONFINED"
	assert_fails 1 ask client $VIP
	assert_fails 1 ask client "10.77.0.${1#n}"
}

on_all 'cp -a /dev/net/tun /srv/' # PrivateDevices= does not hide it there

step "the filters of the unit and its slice hold for all commands, as under systemd"
on_all 'printf "%s\n" [Slice] IPAddressDeny=any >/etc/systemd/system/closed.slice'
write_unit demo ExecStart=/usr/local/bin/guarded Slice=closed.slice IPAddressAllow=localhost DevicePolicy=closed ProtectSystem=yes \
	'ExecStartPre=guarded pre' 'ExecStartPre=+guarded plus' 'ExecStartPre=!guarded bang' 'ExecStartPost=!guarded post'
on n1 systemctl start demo
wait_for "the unit" 20 reports n1 127.0.0.1 "$CONFINED"
mv "$commands" "$TMP/systemd"
add --health tcp:7000
diff "$TMP/systemd" "$commands"
on n1 netctl service show demo | has 'the filters IPAddressAllow= IPAddressDeny= DevicePolicy=$'
assert_confined n1

step "they hold after a migration, which keeps a localhost connection"
coproc LOCAL { on n1 socat - tcp:127.0.0.1:7000; }
talk() { echo >&"${LOCAL[1]}" && read -r -t 20 line <&"${LOCAL[0]}" && assert_eq "$line" "$CONFINED"; }
talk
on n1 netctl migrate demo n2
talk
on n2 systemctl daemon-reload
assert_confined n2

step "a protection that cannot be applied is refused, also if the unit gets it later"
on_all 'echo PrivateNetwork=yes >>/usr/lib/systemd/system/demo.service'
refuses 'cannot apply these protections: PrivateNetwork=.*--omit PrivateNetwork$'
assert_command 1 'cannot apply the protection PrivateNetwork=' n1 netctl service restart demo
full || exit 0
assert status_matches n1 'PrivateNetwork=, so the next start fails'
assert_confined n2

step "--omit leaves out exactly what it names"
add --omit PrivateNetwork,IPAddressDeny --omit ProtectSystem=
wait_for "the client's access" 20 reports client $VIP 'client allowed, device denied'
has '^pre 0 True client allowed' "$commands"
on n1 netctl export | has -- --omit=PrivateNetwork,IPAddressDeny
assert_command 1 'protections: PrivateNetwork=' n1 netctl service set demo --unset omit
assert_command 1 '--omit IPAddressDeny,PrivateNetwork$' n1 netctl service set demo --omit IPAddressDeny
refuses 'User= is no protection' --omit User
remove_service demo

step "only root reads the output that the unit sends to a file"
write_unit demo 'ExecStart=sh -c "echo hidden; exec sleep 1d"' StandardOutput=append:/var/log/demo
add
viewer() { on n1 setpriv --reuid nobody --regid netssi --clear-groups netctl "$@"; }
on n1 netctl signal demo KILL
wait_get n1 'service show demo' 'tojson | test("last_exit")' true 20
on n1 netctl logs demo | has hidden
assert_fails 1 viewer logs demo
assert_eq "$(viewer service show demo -j | jq -r '.[0].instances[0].last_exit.output | length')" 0
remove_service demo

step "the other protections, and settings or values that this systemd does not know"
for setting in SocketBindDeny=any RestrictNetworkInterfaces=lo IPIngressFilterPath=/sys/fs/bpf/a NetworkNamespacePath=/run/a \
	AppArmorProfile=a PAMName=login TemporaryFileSystem=/srv BindReadOnlyPaths=/srv:/opt ProcSubset=pid \
	RestrictFileSystems=ext4 ProtectControlGroups=strict PrivateFuture=yes PrivateTmp=future StandardOutput=null; do
	write_unit demo ExecStart=/usr/local/bin/guarded "$setting" PrivateNetwork=no IOWeight=50 X-Note=a
	refuses "protections: ${setting%%=*}=;"
done
write_unit demo ExecStart=/usr/local/bin/guarded PrivateTmp=yes PrivateNetwork=yes
refuses 'protections: PrivateTmp= PrivateNetwork=;' --ipc host
refuses 'protections: PrivateNetwork=;' --no-sandbox
on_all 'printf "%s\n" [Slice] DevicePolicy=strict >/etc/systemd/system/strict.slice'
write_unit demo ExecStart=/usr/local/bin/guarded Slice=strict.slice
refuses 'protections: DevicePolicy=;'

step "PrivateUsers= leaves root no capability, and a health check finds an address that the filter admits"
write_unit demo ExecStart=/usr/local/bin/guarded PrivateUsers=yes IPAddressDeny=any IPAddressAllow=10.77.0.0/29 \
	PrivateDevices=yes DevicePolicy=strict 'DeviceAllow=/dev/null rw'
add --health tcp:7000
assert_confined n1 10.77.0.1
assert_eq "$(on n1 sh -c 'grep -E "^(CapBnd|CapEff|NoNewPrivs)" /proc/$(pgrep -x guarded)/status | cut -f2' | xargs printf %d)" 001
on n1 netctl migrate demo n3
assert_confined n3 10.77.0.3
on n3 script -qec 'netctl enter demo -- tty' /dev/null </dev/null | has /dev/pts/

step "the filters hold after a restore"
on n3 netctl checkpoint demo /var/saved --leave-running
assert_eq "$(on n3 sh -c 'jq .netssi $(find /var/saved -name manifest.json)')" 9
on n3 netctl service stop demo
on n3 netctl restore /var/saved
assert_confined n3 10.77.0.3
on n3 netctl signal demo KILL
wait_get n1 apps length 0
remove_service demo

step "they hold after a takeover by the shadow, also if a restart has just added them"
on n1 netctl set lease_ms 4000
write_unit demo ExecStart=/usr/local/bin/guarded
add --shadow 300ms
shadow_current n2 demo
write_unit demo ExecStart=/usr/local/bin/guarded IPAddressDeny=any IPAddressAllow=localhost PrivateDevices=yes
on n1 netctl service restart demo
shadow_current n2 demo
second=$(shadow_node n2 demo)
cluster kill n1
nodes=(n2 n3)
wait_get n2 "history demo" 'any(.event == "failover" and (.detail | test("shadow")))' true 40
assert_confined "$second"
