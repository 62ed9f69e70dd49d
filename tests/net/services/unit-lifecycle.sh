#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Runs the same units under systemd and under netssi, and compares what a reload, a crash and a stop do to them.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
add_file /usr/local/bin/demo 755 <<'END'
#!/usr/bin/python3 -S
"""A main process and a child, which log their signals. With "handover", a third process becomes the main process."""
import os, signal, socket, sys, time
def log(*words): print(*words, file=open("/share/events", "a"), flush=True)
def notify(text):
    if "NOTIFY_SOCKET" in os.environ:
        socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(text.encode(), os.environ["NOTIFY_SOCKET"])
def serve(role, exit_seconds):
    open("/share/" + role, "w").close()
    while (number := signal.sigwait(signals)) == signal.SIGHUP:
        notify(f"RELOADING=1\nMONOTONIC_USEC={time.monotonic_ns() // 1000}")
        time.sleep(0.3)
        log(role, "reloaded")
        notify("READY=1")
    time.sleep(exit_seconds)
    log(role, "exits on", number.name)
    os._exit(7 if number == signal.SIGUSR2 else 0)
signals = {signal.SIGHUP, signal.SIGTERM, signal.SIGINT, signal.SIGUSR2}
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
log("starts with", os.path.exists("/run/demo/file"), os.path.exists("/run/demo.pid"))
for path in ["/run/demo/file"] * os.path.isdir("/run/demo") + ["/run/demo.pid"] * ("PIDFILE" in os.environ):
    print(os.getpid(), file=open(path, "w"), flush=True)
if "handover" in sys.argv and (successor := os.fork()):
    notify(f"MAINPID={successor}\nREADY=1")
    time.sleep(0.1)
    sys.exit()
if not os.fork():
    serve("child", 60 if "stubborn" in sys.argv else 0.3)
notify("READY=1")
serve("main", 0)
END
systemd_cluster 2
share=$NETDIR/share
log_command() { echo "$1=/bin/sh -c 'echo $2 >>/share/events'"; }
is_up() { [ -e "$share/main" ] && [ -e "$share/child" ]; }
await_start() { wait_for "the start" 10 is_up && rm "$share/main" "$share/child"; }
has_event() { grep -q "$1" "$share/events"; }
node=n1

start_in_systemd() { on n1 systemctl start demo; }
start_in_netssi() { on n1 netctl service add demo --unit demo --node n1 >/dev/null 2>&1; }
reload_in_systemd() { on n1 systemctl reload demo; }
reload_in_netssi() { on n1 netctl service reload demo; }
crash_in_systemd() { on n1 systemctl kill --kill-whom=main -s USR2 demo; }
crash_in_netssi() { on n1 netctl signal demo USR2; }
stop_in_systemd() { on n1 systemctl stop demo; }
stop_in_netssi() { on n1 netctl service stop demo 2>"$TMP/stop"; }

# exercise MANAGER: print the events. A service under netssi migrates first, which must make no difference.
exercise()
{
	: >"$share/events"
	"start_in_$1"
	await_start
	node=n1
	if [ "$1" = netssi ]; then
		wait_for "a migration" 10 on n1 netctl migrate demo n2 >/dev/null
		node=n2
	fi
	if "reload_in_$1" &>/dev/null; then
		[ "${waits-}" ] || wait_for "the reload" 10 has_event reloaded
		echo "the reload has returned" >>"$share/events"
	fi
	"crash_in_$1" >/dev/null
	await_start
	"stop_in_$1" >/dev/null
	cat "$share/events"
	on $node sh -c 'pgrep -c -f bin/dem[o]; ls -d /run/demo /run/demo.pid 2>/dev/null; :'
}

# compare NAME ARGUMENTS SETTING...
compare()
{
	step "$1"
	write_unit demo "ExecStart=/usr/local/bin/demo $2" Restart=always "${@:3}"
	on n1 rm -rf /run/demo /run/demo.pid
	exercise systemd >"$TMP/systemd"
	on n1 rm -rf /run/demo /run/demo.pid
	exercise netssi >"$TMP/netssi"
	cat "$TMP/systemd"
	diff "$TMP/systemd" "$TMP/netssi" || fail "$1: the events differ"
	remove_service demo
	on n2 rm -rf /run/demo /run/demo.pid
}

stop_post=$(log_command ExecStopPost 'ended with $SERVICE_RESULT $EXIT_CODE $EXIT_STATUS')
compare "the defaults" ""
compare "KillMode=mixed and the commands" "" KillMode=mixed KillSignal=SIGINT "$stop_post" 'ExecReload=/bin/kill -HUP $MAINPID' \
	"$(log_command ExecStartPre prepares)"
compare "the runtime directory and the PID file are removed" "" RuntimeDirectory=demo PIDFile=/run/demo.pid
waits=1 compare "a reload waits for the notifications" "" Type=notify-reload NotifyAccess=all
compare "another process becomes the main process" handover Type=notify NotifyAccess=all 'ExecReload=/bin/kill -HUP $MAINPID'
compare "a child is killed after the timeout" stubborn TimeoutStopSec=1 "$(log_command ExecStopPost ended)"
assert has 'stop timeout' "$TMP/stop"
