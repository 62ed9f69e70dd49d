#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Services that release 0.3 and each later release have stored are unchanged by their exported files, on every node
# and at every stage of an upgrade. A restart brings what `netctl status` has promised, and a changed unit is still a change.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
. "$TEST_TOP/tests/net/support/releases.sh"
start_with_release release-0.3
need_release release-0.4
need_release released
add_file /usr/local/bin/demo 755 <<'END'
#!/bin/sh
echo "$(ulimit -n) $(test -w /etc && echo open || echo sealed) $WORD $*" >/share/$NAME
exec sleep 1d
END
add_file /etc/default/demo <<<'WORD="one"'
add_file /etc/demo.env <<<$'NAME=plain\nWORD=secret'

# demo_unit NAME [LINE...]: a unit with the settings that the releases translate differently.
demo_unit()
{
	add_file "/usr/lib/systemd/system/$1.service" < <(printf '%s\n' '[Unit]' After=cron.service '[Service]' \
		"Environment=NAME=$1" EnvironmentFile=/etc/default/demo 'ExecStart=/usr/local/bin/demo ${NAME}' ExecStopPost=/bin/true \
		"RuntimeDirectory=$1" "StateDirectory=$1" "PIDFile=/run/$1/pid" User=root 'WorkingDirectory=~' LimitCORE=0 \
		NoNewPrivileges=yes ProtectSystem=full DevicePolicy=closed "${@:2}")
}
for name in store edited rotated extended last previous newest; do demo_unit $name; done
demo_unit writer 'ExecStartPre=/usr/bin/touch /etc/written'
systemd_cluster 3
SHARE=$NETDIR/share

switch()
{
	install_release "$@"
	on "$1" sh -c 'systemctl daemon-reload; systemctl restart netd'
	wait_for "$1 is back" 30 on "$1" netctl status --check
}
add() { on "$1" netctl service add "${@:2}"; }
pids() { get n1 apps 'map("\(.app) \(.pid)") | sort | join(" ")'; }
seen() { cat "$SHARE/$1"; }
has_seen() { [ "$(seen "$1")" = "$2" ]; }
sees() { wait_for "$1 has: $2" 10 has_seen "$@"; }
gains() { get n1 status '.[0].restart_gains | map(.service) | sort | join(" ")'; }
# unchanged NODE FILE...
unchanged()
{
	local file before
	before=$(pids)
	for file in "${@:2}"; do
		assert_eq "$(on "$1" netctl apply --dry-run "/share/$file")" unchanged "the plan of $file on $1"
		assert_eq "$(on "$1" netctl -f "/share/$file")" unchanged "$file on $1"
	done
	assert_eq "$(pids)" "$before"
}

step "release 0.3 stores services"
for node in "${nodes[@]}"; do on $node mkdir -p /srv/{plain,extended} /var/lib/{store,edited,rotated,extended,writer,last,previous,newest}; done
for name in store rotated writer; do add n1 $name --unit $name --node n1; done
add n2 edited --unit edited --node n2
add n1 extended --unit extended --node n1 --data /srv/extended --env WORD=own --health true
add n1 plain --node n1 --env-file /etc/demo.env --data /srv/plain --health-interval 2 --health true -- demo
add n1 box --stopped --image oci:/share/layout:busybox --no-healthcheck -- sleep 1000
add n1 idle --stopped --share --instances 2 -- sleep 1000
on n1 netctl export >"$SHARE/of-0.3"
on n1 netctl export --secrets >"$SHARE/secrets-0.3"
read -r many _ <"$SHARE/plain"

step "release 0.4 stores services"
for node in "${nodes[@]}"; do switch $node release-0.4; done
add n1 last --unit last --node n1
add n1 few --node n1 --env NAME=few -- demo
add n1 chosen --node n1 --ulimit nofile=500 -- sleep 1000
on n1 netctl export >"$SHARE/of-0.4"
read -r few _ <"$SHARE/few"
assert test "$few" -lt "$many"

step "the previous release stores a service"
for node in "${nodes[@]}"; do switch $node released; done
add n1 previous --unit previous --node n1
on n1 netctl export >"$SHARE/of-0.5"

step "no file is a change in a mixed cluster"
switch n2
unchanged n2 of-0.3 secrets-0.3 of-0.4 of-0.5
add n2 newest --unit newest --node n2
add n2 fresh --node n1 --env NAME=fresh -- demo
sees fresh "$many open  "
on n2 netctl export >"$SHARE/of-0.6"
unchanged n1 of-0.6

step "no file or command is a change after the upgrade, and status names the gains"
switch n1
switch n3
unchanged n1 of-0.3 secrets-0.3 of-0.4 of-0.5 of-0.6
before=$(pids)
add n1 store --unit store --node n1 2>"$TMP/err" | has ^unchanged
assert has 'note: store gets the unit.s sandbox' "$TMP/err"
add n1 plain --env-file /etc/demo.env --data /srv/plain --health true --health-interval 2s --node n1 -- demo | has ^unchanged
add n1 store --unit store --node n1 --after plain
assert_eq "$(pids)" "$before"
assert_eq "$(gains)" 'edited extended few rotated store writer'
on n1 netctl status | has 'note  *few would gain a limit of 65,536 open files'
on n1 netctl status --check

step "a restart brings the gain, and the file stays unchanged"
sees store "$many open one store"
on n2 netctl service restart store
sees store "$few sealed one store"
on n1 netctl service restart extended
sees extended "$few sealed own extended"
add n1 store --unit store --node n1
on n1 netctl signal few KILL
sees few "$many open  "
wait_get n1 status '.[0].restart_gains | map(.service) | sort | join(" ")' 'edited rotated writer'
unchanged n2 of-0.3

step "a server that does not start in its sandbox is restarted without it"
before=$(get n1 'apps writer' '.[0].pid')
on n1 netctl service restart writer 2>"$TMP/err" | has 'writer is running'
assert has 'warning: writer does not start with the unit.s sandbox' "$TMP/err"
assert test "$(get n1 'apps writer' '.[0].pid')" != "$before"
add n1 writer --unit writer --node n1 | has ^unchanged

step "an added or removed variable is a change"
for text in 'WORD=one\nMORE=new' '#WORD=one'; do
	for node in "${nodes[@]}"; do on $node sh -c 'printf "$0\n" >/etc/default/demo' "$text"; done
	on n1 netctl apply --dry-run /share/of-0.3 | has 'service add rotated$'
done

step "a change of the unit or of its environment is applied"
for node in "${nodes[@]}"; do
	on $node sh -c 'cd /usr/lib/systemd/system; sed -i "s/demo \${NAME}/demo new/" edited.service last.service
		systemctl daemon-reload; echo WORD=two >/etc/default/demo'
done
add n1 edited --unit edited --node n2
sees edited "$few sealed two new"
add n1 last --unit last --node n1
sees last "$few sealed two new"
add n1 rotated --unit rotated --node n1
sees rotated "$few sealed two rotated"
assert_eq "$(gains)" writer
