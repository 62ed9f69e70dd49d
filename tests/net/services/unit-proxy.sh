#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# parts
# Compares systemctl's verbs on a proxy with those on a real unit, and checks which stops must spare the service, and that
# a PID file leads to the server.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
parts verbs machine housekeeping scripts bindings pid-file
add_file /usr/local/bin/demo 755 <<'END'
#!/usr/bin/python3 -S
import os, signal, socket, sys
def log(word): print(word, file=open("/share/events", "a"), flush=True)
signals = {signal.SIGUSR1, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
if "forks" in sys.argv and os.fork():
    sys.exit()
if "drops" in sys.argv:
    os.setresuid(1, 0, 2)
log("started")
print(os.getpid(), file=open("/run/demo/pid", "w"), flush=True)
if "notifies" in sys.argv:
    socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
while signal.sigwait(signals) == signal.SIGUSR1:
    log("signalled")
log("stopped")
END
add_file /usr/lib/systemd/system/demo.service <<'END'
[Unit]
StartLimitIntervalSec=0
[Service]
Type=notify
ExecStart=/usr/local/bin/demo notifies
ExecReload=/bin/sh -c "echo reloaded >>/share/events"
RuntimeDirectory=demo
[Install]
WantedBy=multi-user.target
END
systemd_cluster 3
events=$NETDIR/share/events
install -m 666 /dev/null "$events"
write_demo() { write_unit demo "ExecStart=/usr/local/bin/demo $1" RuntimeDirectory=demo "${@:2}"; }
state_on() { on "$1" systemctl is-active demo || :; }
has_state() { [ "$(state_on "$1")" = "$2" ]; }
take_events() { xargs <"$events" && : >"$events"; }

# try_verbs NODE OBSERVER MANAGER...: print the status and the effects of each verb, after MANAGER has set the state.
try_verbs()
{
	local before verb status
	for before in start stop; do
		for verb in is-active is-failed status start stop restart try-restart condrestart reload reload-or-restart \
			try-reload-or-restart force-reload 'kill -s USR1' reset-failed 'enable --now' 'disable --now'; do
			on n1 "${@:3}" $before demo >/dev/null
			: >"$events"
			status=0
			on "$1" sh -c "systemctl $verb demo" &>/dev/null || status=$?
			[[ "$before $verb" != 'start kill'* ]] || wait_for "the signal" 5 test -s "$events"
			echo "$verb after $before: $status, $(state_on "$1"), $(state_on "$2"), $(take_events)"
		done
	done
}

verbs()
{
	try_verbs n1 n1 systemctl | tee "$TMP/systemd"
	on n1 netctl service add demo --unit demo --nodes n1
	for node in n1 n2; do
		step "the verbs on $node"
		try_verbs $node n3 netctl service >"$TMP/netssi"
		[ $node = n1 ] || sed -i '/^disable --now after start/d' "$TMP/systemd" "$TMP/netssi" # see housekeeping
		diff "$TMP/systemd" "$TMP/netssi"
	done
	remove_service demo
}

upgrade()
{
	on "$1" python3 -c 'import fcntl, os, sys; fcntl.lockf(lock := open("/var/lib/dpkg/lock", "w"), fcntl.LOCK_EX)
assert os.system(sys.argv[1]) == 0' "$2"
}

is_off() { cluster status | has "$1 off"; }
reboot_n2()
{
	on n2 systemctl reboot || :
	wait_for "n2 is off" 30 is_off n2
	cluster start n2
	booted n2
	wait_get n2 nodes 'all(.state == "up" and (.drained | not))' true 20
}

machine()
{
	on n2 systemctl -q enable demo
	on n1 netctl service add demo --unit demo --node n1
	: >"$events"

	step "an upgrade and a reboot of another node leave the service running"
	upgrade n2 'systemctl stop demo && systemctl start demo && systemctl restart demo && systemctl stop demo'
	wait_for "the proxy" 10 has_state n2 active
	reboot_n2
	assert_empty take_events

	step "an upgrade on the service's node stops the server while it replaces the files"
	upgrade n1 'systemctl stop demo && echo unpacked >>/share/events && systemctl start demo'
	assert_eq "$(take_events) on $(node_of demo)" 'stopped unpacked started on n1'

	step "a stop that cannot reach the cluster fails"
	on n3 systemctl stop netd
	assert_fails 1 on n3 systemctl stop demo
	wait_for "the proxy" 10 has_state n3 active
	on n3 systemctl start netd

	step "neither an upgrade nor a boot starts a stopped service"
	on n1 netctl service stop demo
	upgrade n1 'systemctl restart demo'
	reboot_n2
	for node in n1 n2 n3; do
		wait_for "the proxy on $node" 10 has_state $node inactive
	done
	assert_eq "$(take_events)" stopped

	step "a stop interrupts a start"
	on n1 netctl service add demo --unit demo --stopped --pre 'echo prepares >>/share/events; sleep 1d' --stop-timeout 1s
	on n2 systemctl start --no-block demo
	wait_for "the start" 10 grep -q prepares "$events"
	on n2 systemctl stop demo
	assert_eq "$(get n2 services '.[0].state')" stopped

	step "a package's stop ends a local instance that is starting"
	: >"$events"
	on n1 netctl service start demo --no-wait
	wait_for "the start" 10 grep -q prepares "$events"
	node=$(node_of demo)
	wait_for "the proxy" 10 has_state "$node" active
	upgrade "$node" 'systemctl stop demo'
	assert_eq "$(get "$node" services '.[0].state')" stopped

	step "a start that fails is reported, and a stop ends the further attempts"
	on n1 netctl service add demo --unit demo --stopped --pre false
	assert_fails 1 on n2 systemctl start demo
	wait_for "the proxy" 10 has_state n2 active
	on n2 systemctl stop demo
	assert_eq "$(get n2 services '.[0].state')" stopped
	remove_service demo
}

# leaves STATE NODE COMMAND...: no command changes the service, and the proxy returns to STATE.
leaves()
{
	local command
	for command in "${@:3}"; do
		on "$2" sh -c "$command"
		wait_for "the end of the jobs" 10 prints_nothing on "$2" systemctl list-jobs --no-legend
		wait_for "the proxy after $command" 10 has_state "$2" "$1"
		assert_empty cat "$events"
	done
}

# propagates COMMAND STATE EVENTS: the command on n2 changes the service on n1.
propagates()
{
	on n2 sh -c "$1"
	wait_for "the effect of $1" 20 has_events "$3"
	wait_get n1 services '.[0].state' "$2"
	wait_for "the end of the jobs" 10 prints_nothing on n2 systemctl list-jobs --no-legend
	: >"$events"
}
has_events() { [ "$(xargs <"$events")" = "$1" ]; }

housekeeping()
{
	local idle=(Type=oneshot RemainAfterExit=yes ExecStart=/bin/true '[Unit]' StartLimitIntervalSec=0)
	write_unit parent "${idle[@]}" Wants=demo.service '[Install]' WantedBy=multi-user.target
	write_unit rival "${idle[@]}" Conflicts=demo.service
	write_demo notifies Type=notify '[Unit]' PartOf=parent.service Before=parent.service '[Install]' WantedBy=multi-user.target
	on n1 netctl service add demo --unit demo --nodes n1
	wait_for "the proxy" 10 has_state n2 active
	: >"$events"

	step "the housekeeping of another node leaves the service running"
	leaves active n2 'systemctl disable --now demo' \
		'timeout 20 systemctl mask --runtime --now demo && systemctl unmask --runtime demo && systemctl start demo' \
		'systemctl daemon-reload' 'systemctl daemon-reexec' 'systemctl isolate multi-user.target' \
		'systemctl enable --now parent' 'systemctl disable --now parent' 'systemctl disable --now parent' \
		'systemctl preset demo' 'systemctl enable demo parent'
	leaves active n1 'systemctl isolate multi-user.target'

	step "the commands for a related unit act from any node"
	propagates 'systemctl start parent && systemctl stop parent' stopped stopped
	propagates 'systemctl start parent' running started
	propagates 'systemctl restart parent' running 'stopped started'
	propagates 'systemctl stop --no-block parent' stopped stopped
	propagates 'systemctl start --no-block parent' running started
	propagates 'systemctl start rival' stopped stopped
	propagates 'systemctl start demo' running started

	step "an explicit stop acts from any node, also if it does not wait"
	propagates 'systemctl stop --no-block demo' stopped stopped
	propagates 'systemctl start demo && systemctl stop parent "dem?.service"' stopped 'started stopped'

	step "the housekeeping does not start a stopped service"
	leaves inactive n2 'systemctl isolate multi-user.target' 'systemctl isolate --no-block multi-user.target' \
		'systemctl start multi-user.target'

	step "on the service's node, it stops the server"
	propagates 'systemctl start demo' running started
	wait_for "the proxy" 10 has_state n1 active
	on n1 systemctl disable --now demo
	assert_eq "$(take_events)" stopped
	on n2 systemctl disable demo parent
	remove_service demo
}

scripts()
{
	step "a unit with a high PID reads its environment again, and its proxy ignores conditions"
	on n1 touch /run/here
	write_demo notifies Type=notify EnvironmentFile=-/run/env ExecStartPre=/bin/true \
		'[Unit]' ConditionPathExists=/run/here AssertPathExists=/run/here StopWhenUnneeded=yes
	on n1 netctl service add demo --unit demo --nodes n1
	wait_for "the proxy" 10 has_state n2 active

	step "the package's start works after the lock was free and /run was emptied"
	upgrade n1 'systemctl stop demo'
	on n1 netctl service stop demo # waits until netd has checked the proxies
	on n1 rm -f /run/netssi/unit.demo.service.upgrades
	upgrade n1 'systemctl start demo'
	assert_eq "$(take_events)" 'started stopped started'

	step "an unrelated upgrade does not change a script's commands"
	upgrade n2 'touch /share/held; while test -e /share/held; do sleep 0.1; done' &
	wait_for "the lock" 10 test -e "$NETDIR/share/held"
	on n2 sh -c 'systemctl stop demo && systemctl start demo; rm /share/held'
	wait $!
	assert_eq "$(take_events)" 'stopped started'

	step "a stop works directly after a failed restart"
	write_demo notifies Type=notify WorkingDirectory=/nowhere
	on n2 sh -c '! systemctl restart demo && systemctl stop demo'
	assert_eq "$(take_events)" stopped
	remove_service demo
}

bindings()
{
	step "a service continues although the unit in BindsTo= is down on other nodes"
	write_unit base 'ExecStart=/bin/sleep 1d'
	write_demo notifies Type=notify '[Unit]' BindsTo=base.service
	on n1 systemctl start base
	on n3 systemctl start base
	on n1 netctl service add demo --unit demo --nodes n1
	wait_for "the proxy" 10 has_state n3 active
	on n3 systemctl kill base
	wait_for "the proxy" 10 has_state n3 inactive

	step "the takeover and the deletion of that unit leave the service running"
	on n1 netctl service add base --unit base
	for node in n1 n2 n3; do
		wait_for "the proxy on $node" 10 has_state $node active
	done
	remove_service base
	wait_for "the proxy" 10 has_state n1 inactive
	assert_eq "$(take_events), $(get n1 services '.[0].state')" 'started, running'
	remove_service demo
}

# signal_by_file NODE [USER]
signal_by_file()
{
	wait_for "the PID" 5 on "$1" sh -c 'grep -qs demo "/proc/$(cat /run/demo/pid)/cmdline"'
	: >"$events"
	on "$1" setpriv --reuid "${2:-root}" sh -c 'kill -USR1 $(cat /run/demo/pid)'
	wait_for "the signal" 5 grep -q signalled "$events"
}

check_pid_file()
{
	step "the PID file with ${*:2}"
	write_demo "$@"
	on n1 netctl service add demo --unit demo --node n1
	signal_by_file n1
	for node in n2 n1; do
		on n1 netctl migrate demo $node
		signal_by_file $node
	done
	wait_for "the end of the forwarding" 5 on n2 sh -c '! pgrep -x ssi-pid && test ! -e /run/demo/pid'
	on n1 sh -c 'kill -KILL $(cat /run/demo/pid)'
	wait_get n1 services '.[0] | "\(.state) \(.restarts)"' 'running 1'
	remove_service demo
}

pid-file()
{
	check_pid_file '' PIDFile=/run/demo/pid
	check_pid_file forks Type=forking PIDFile=/run/demo/pid
	check_pid_file notifies Type=notify ProtectSystem=full PrivateTmp=yes

	step "the real and the saved user of a server that changes its user itself may send signals"
	write_demo drops PIDFile=/run/demo/pid
	on n1 netctl service add demo --unit demo --node n1
	wait_for "the permission" 5 on n1 setpriv --reuid bin sh -c 'kill -0 $(cat /run/demo/pid)'
	signal_by_file n1 daemon
	assert_fails 1 on n1 setpriv --reuid nobody sh -c 'kill -USR1 $(cat /run/demo/pid)'
	remove_service demo

	step "only root and the server's user may send signals"
	write_demo notifies Type=notify User=daemon
	on n1 netctl service add demo --unit demo --node n1
	signal_by_file n1 daemon
	assert_fails 1 on n1 setpriv --reuid nobody sh -c 'kill -USR1 $(cat /run/demo/pid)'
	remove_service demo

	step "the takeover names a PID file that the unit does not suggest"
	write_demo ''
	on n1 systemctl start demo
	wait_for "the PID file" 5 on n1 test -s /run/demo/pid
	on n1 netctl service add demo --unit demo 2>&1 | has 'tools that read /run/demo/pid'
}

for part in "${PARTS[@]}"; do
	: >"$events"
	"$part"
done
