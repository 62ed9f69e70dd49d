#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# parts
# A shadow that is shown as usable resumes, whatever changes on either node. Otherwise the commands name the cause.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/shadow.sh"
parts updates rounds sockets daemons reports
tmpdir
cluster_up
cluster_vip
on n1 netctl set shadow_freeze_percent 50
SHARE=$NETDIR/share

# The program runs each line that appears in /share/NAME.in, and appends the result to /share/NAME.out.
cat >"$SHARE/obey.py" <<'END'
import ctypes, errno, mmap, os, socket, sys, time
name, done = "/share/" + sys.argv[1], 0
while True:
    for line in open(name + ".in").readlines()[done:]:
        done, result = done + 1, "done"
        exec(line)
        with open(name + ".out", "a") as out:
            print(done, result, file=out)
    time.sleep(0.1)
END
add()
{
	: >"$SHARE/$1.in"
	: >"$SHARE/$1.out"
	on n3 netctl service add "$1" --node n1 --nodes n1,n2 "${@:2}" -- python3 /share/obey.py "$1"
}
tell()
{
	echo "$2" >>"$SHARE/$1.in"
	wait_for "the result of $2" 20 grep -q "^$(wc -l <"$SHARE/$1.in") " "$SHARE/$1.out"
}
result() { tell "$1" "result = $2" && tail -n 1 "$SHARE/$1.out" | cut -d' ' -f2-; }
shows() { wait_get n3 "apps $1" ".[0].shadow | .state + \" \" + (.problem // \"\") | test(\"$2\")" true 20; }
resumed() { wait_get n3 "history $1" 'map(select(.event == "failover"))[-1].detail // "" | test("resumed from")' true 30; }
install_library() { on "$1" sh -ec 'cd /usr/lib; cp /usr/lib/*/libz.so.1 new; echo $1 >>new; mv new $0' "$2" "$3"; }
finish()
{
	local app
	for app; do on n3 netctl service del "$app"; done
	[ "$part" != "${PARTS[-1]}" ] || return 0
	cluster start n1
	wait_get n1 status '.[0].state' up 20
}

part_updates()
{
	local name
	for name in libfirst.so libsecond.so libgone.so; do
		install_library n1 $name 1
		install_library n2 $name 1
	done
	add app --shadow 500ms
	assert_eq "$(get n3 'apps app' '.[0].shadow.state')" usable "the state after service add"

	step "libraries are loaded later, and one is replaced on the application's node"
	tell app 'libs = [ctypes.CDLL(f"/usr/lib/lib{n}.so") for n in ("first", "second", "gone")]; mark = os.urandom(8).hex()'
	tell app 'log = open("/var/log/usable.log", "a")'
	MARK=$(result app mark)
	install_library n1 libfirst.so 2
	on n1 mv /var/log/usable.log /var/log/usable.log.1
	shadow_current n3 app
	shadow_current n3 app

	step "the shadow's node replaces and removes libraries after the last round, and holds their copies"
	on n3 netctl service set app --shadow 1h
	on n3 netctl freeze app
	install_library n2 libfirst.so 2
	install_library n2 libsecond.so 2
	on n2 rm /usr/lib/libgone.so
	assert on n2 sh -c 'grep -q "/netssi-files/.*/libgone.so" /proc/$(pgrep -ox ssi-run)/maps'
	shows app '^usable'
	cluster kill n1
	resumed app
	assert_eq "$(result app mark)" "$MARK"
	assert_eq "$(result app '[lib.zlibCompileFlags() > 0 for lib in libs]')" '[True, True, True]'
	assert_match "$(result app 'os.readlink("/proc/self/exe")')" '^/usr/bin/python'
	finish app
}

part_rounds()
{
	on n1 mkdir -p /srv/local
	add writer --shadow 500ms
	add spiller --shadow 500ms
	tell writer 'mark = "before"'
	tell spiller 'open("/tmp/small", "w").write("kept")'
	shadow_current n3 writer
	shadow_current n3 spiller

	step "rounds that lack a file do not replace the complete ones"
	tell writer 'file = open("/srv/local/file", "w"); mark = "after"'
	tell spiller 'open("/tmp/large", "w").truncate(20 << 20); mark = "after"'
	shows writer '^usable .*/srv/local/file.*missing'
	shows spiller '^usable .*/tmp/large.*exceed 16 MB'
	sed -i '$d' "$SHARE"/{writer,spiller}.{in,out}
	cluster kill n1
	resumed writer
	resumed spiller
	assert_eq "$(result writer mark)" before
	assert_eq "$(result spiller 'open("/tmp/small").read(), "mark" in globals()')" "('kept', False)"
	finish writer spiller
}

part_sockets()
{
	local app apps=(address port netlink watcher)
	on n2 python3 -c 'import socket, time
port, netlink = socket.create_server(("127.0.0.1", 7400)), socket.socket(socket.AF_NETLINK, socket.SOCK_RAW)
netlink.bind((740000, 0)); open("/run/rival", "w"); time.sleep(1000)' &
	wait_for "another program on n2" 20 on n2 test -e /run/rival
	for app in "${apps[@]}"; do
		add "$app" --shadow 500ms
		tell "$app" 'mark = "before"'
		shadow_current n3 "$app"
	done

	step "rounds with a socket that the shadow's node cannot restore do not replace the complete ones"
	tell address 's = socket.socket(); s.bind(("10.77.0.1", 0)); s.connect_ex(("10.77.0.250", 9)); mark = "after"'
	tell port 's = socket.socket(); s.bind(("127.0.0.1", 7400)); mark = "after"'
	tell netlink 's = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW); s.bind((740000, 0)); mark = "after"'
	tell watcher 'libc = ctypes.CDLL(None); fd = libc.inotify_init(); s = socket.create_server("/tmp/own", family=socket.AF_UNIX)'
	tell watcher 'libc.inotify_add_watch(fd, b"/tmp/own", 4); mark = "after"'
	shows watcher '^usable .*watch on the application.s own socket'
	shows address '^usable .*10.77.0.1.*socket with this address'
	shows port '^usable .*7400/tcp.*another program has this port'
	shows netlink '^usable .*netlink port 740000.*another program has this port'
	assert_command 1 'netlink port 740000' n3 netctl migrate netlink n2 --dry-run
	for app in "${apps[@]}"; do sed -i '$d' "$SHARE/$app".{in,out}; done
	cluster kill n1
	for app in "${apps[@]}"; do
		resumed "$app"
		assert_eq "$(result "$app" mark)" before
	done
	finish "${apps[@]}"
}

# The daemons are a per-node one, one with a path of its own, and one on loopback.
start_daemons()
{
	on "$1" python3 -c 'import os, select, socket
os.makedirs("/run/systemd/journal", exist_ok=True)
socks = [socket.socket(family, socket.SOCK_DGRAM) for family in (socket.AF_UNIX, socket.AF_UNIX, socket.AF_INET)]
for s, name in zip(socks, ("/run/systemd/journal/dev-log", "/run/own-log", ("127.0.0.1", 514))):
    s.bind(name)
out = open("/run/logged", "ab", 0)
while True:
    out.write(select.select(socks, [], [])[0][0].recv(99))' &
	wait_for "the daemons of $1" 20 on "$1" test -e /run/logged
}

part_daemons()
{
	start_daemons n1
	add app --shadow 500ms
	tell app 'names = "/run/systemd/journal/dev-log", "/run/own-log", ("127.0.0.1", 514)'
	tell app 'logs = [socket.socket(f, socket.SOCK_DGRAM) for f in (socket.AF_UNIX, socket.AF_UNIX, socket.AF_INET)]'
	tell app '[s.connect(name) for s, name in zip(logs, names)]; libc = ctypes.CDLL(None, use_errno=True)'
	tell app 'errors = lambda s: [libc.send(s.fileno(), b"x", 1, 0) < 0 and errno.errorcode[ctypes.get_errno()] for _ in "12"]'
	tell app 'plain, peer = socket.socketpair(type=socket.SOCK_DGRAM); peer.close(); after_exit = errors(plain)'

	step "a migration is refused beforehand if the target lacks a daemon, but a shadow stays usable"
	assert_command 1 'dev-log: n2: .*nothing receives them' n3 netctl migrate app n2 --dry-run
	shadow_current n3 app
	shows app '^usable $'

	step "after the takeover, the sockets behave as after the daemons' exit, and can connect again"
	cluster kill n1
	resumed app
	assert_eq "$(result app 'errors(logs[0])')" "$(result app after_exit)"
	assert_eq "$(result app 'errors(logs[1])')" "$(result app after_exit)"
	start_daemons n2
	tell app '[(s.connect(name), s.send(b"y")) for s, name in zip(logs, names)]'
	wait_for "the three messages" 10 on n2 grep -q yyy /run/logged
	finish app
}

part_reports()
{
	local holder minutes
	step "a change on the shadow's node shows between two rounds, and so does its end"
	on n1 mkdir /srv/work
	on n2 mkdir /srv/work
	on n1 ssi-run --detach --name slow --nodes n1,n2 --shadow 1h sh -c 'cd /srv/work; exec nc -lu 7100'
	shows slow '^usable $'
	on n2 rmdir /srv/work
	shows slow '^unusable .*/srv/work'
	wait_get n3 status '.[0].problems | any(.problem | test("slow has no usable shadow.*/srv/work"))' true
	assert_command 0 'slow .*n2 \(unusable' n3 netctl apps
	on n2 mkdir /srv/work
	shows slow '^usable $'
	on n3 netctl signal slow KILL

	step "a loss is reported for as long as it is true"
	add app --shadow 500ms
	tell app 'file = open("/share/appended", "a")'
	shows app 'accept file-differs: /share/appended'
	tell app 'file = open("/share/appended.log", "a")'
	shows app '^usable $'
	wait_get n3 'apps app' '.[0].shadow.notes // [] | any(test("/share/appended"))' true
	assert_command 0 'note: /share/appended' n3 netctl service show app
	tell app 'file.close()'
	wait_get n3 'apps app' '.[0].shadow.notes // [] | any(test("/share/appended"))' false

	step "a command that changes the age limit ends only when the shadow is judged by that limit"
	for minutes in {1..20}; do
		on n3 sh -c "netctl service set app --shadow-max-age ${minutes}m >/dev/null && netctl -j apps app" >"$TMP/apps"
		assert_eq "$(jq -c '.[0].shadow | [.wanted_interval_ms, .max_age_ms]' "$TMP/apps")" "[500,$((minutes * 60000))]"
	done

	step "the commands warn of a blocker, and fail if they add the shadow"
	assert_command 0 'warning: .*shadow-max-age' n3 netctl service set app --shadow-max-age 1s
	shows app '^unusable .*shadow-max-age'
	head -c 4096 /dev/zero >"$SHARE/mapped"
	holder=(python3 -c 'import mmap, time; f = open("/share/mapped", "r+"); m = mmap.mmap(f.fileno(), 0); time.sleep(999)')
	assert_command 1 'warning: the shadow of mapper .*/share/mapped' n3 \
		netctl service add mapper --shadow 1s --health 'pgrep -f time.sleep' -- "${holder[@]}"
	on n1 ssi-run --name attached --shadow 1s --shadow-max-age 1100ms sleep 1d </dev/null 2>"$TMP/attached" &
	wait_for "the warning" 20 grep -q 'warning: the shadow of attached .*shadow-max-age' "$TMP/attached"
}

for part in "${PARTS[@]}"; do
	"part_$part"
done
