#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# timeout: 900
# Starts each unit of unit-settings.table under systemd and under netssi, and compares what the processes have. The result
# must be the same after a migration and its rollback, a restart and a checkpoint, and in the forked workers.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/units.sh"
add_file /etc/demo.d/10.conf <<<"WORDS=one 'two three'"
add_file /srv/a/b/file <<<secret
add_file /usr/local/lib/demo.py <<'END'
import os, signal, sys, time
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
opened = open("/tmp/open", "w+") if os.access("/tmp", os.W_OK) and not os.listdir("/tmp") else None
if opened:
    opened.write("open"); opened.flush()
    open("/var/tmp/closed", "w").write("closed")
for _ in range(4):
    if not os.fork():
        time.sleep(1000)
memory = os.urandom(8 << 20)
while signal.sigwait([signal.SIGUSR1]):
    key = open(os.environ["KEY"]).read(6) if "KEY" in os.environ else ""
    files = opened and (os.pread(opened.fileno(), 9, 0), open("/tmp/open").read(), open("/var/tmp/closed").read())
    with open("/dev/shm/report", "w") as report: print("has", key, files, file=report)
END
systemd_cluster 2
for node in n1 n2; do
	on $node touch /tmp/of-node
done

program='^/usr/bin/python3 .*demo.py'
has_workers() { [ "$(on "$1" pgrep -cf "$program")" = 5 ]; }
take_report() { on "$1" sh -c 'f=/proc/$(pgrep -of "$0")/root/dev/shm/report; test -s $f && cat $f && rm $f' "$program"; }
# describe NODE: print the state of the program and of its last worker, and what the program reads from its files.
describe()
{
	wait_for "the workers" 10 has_workers "$1"
	on "$1" sh -c 'describe-process $(pgrep -of "$0"); describe-process $(pgrep -nf "$0")' "$program"
	on "$1" pkill -USR1 -of "$program"
	wait_for "the report" 10 take_report "$1"
}
assert_same()
{
	describe "$1" >"$TMP/netssi"
	diff "$TMP/systemd" "$TMP/netssi" >"$TMP/diff" || fail "$name $2: $(cat "$TMP/diff")"
}

check_strict()
{
	on n1 test -e /etc/touched
	assert_match "$(on n1 netctl service show demo)" 'the sandbox ProtectSystem= ProtectHome='
	on n1 netctl enter demo -- touch /etc/entered
	step "a rollback leaves the sandbox as it was"
	on n1 mv /run/systemd/inaccessible /run/systemd/elsewhere
	assert_fails 1 on n1 netctl migrate demo n1 2>"$TMP/err"
	assert has "cannot apply the unit's sandbox" "$TMP/err"
	on n1 mv /run/systemd/elsewhere /run/systemd/inaccessible
	assert_same n2 "after a rollback"
	on n1 netctl migrate demo n1 >/dev/null
	assert_same n1 "after the way back"
	step "a checkpoint has the sandbox, and a format that release 0.6 refuses"
	for dir in /var/saved /root/saved /var/tmp/saved; do # the sandbox seals, hides or replaces these
		on n1 netctl checkpoint demo $dir --leave-running
		assert_eq "$(on n1 sh -c 'jq .netssi $(find $0 -name manifest.json)' $dir)" 9
		on n1 netctl service stop demo
		on n1 sh -c '! pkill -KILL -x python3 || while netctl apps | grep -q demo; do sleep 0.1; done'
		on n1 netctl restore $dir
		assert_same n1 "after a restore from $dir"
	done
	on n1 netctl signal demo KILL
	wait_get n1 apps length 0
	on n1 netctl service start demo
	step "--no-sandbox leaves it out, and the next definition shows the difference"
	on n1 netctl service add demo --unit demo --no-sandbox 2>"$TMP/err" >/dev/null || : # the first command now fails
	assert has 'not applied: ProtectSystem=' "$TMP/err"
	on n1 netctl service add demo --unit demo | has '^  + from the unit: the sandbox ProtectSystem='
	assert_same n1 "after a new definition"
}

while IFS=: read -r name row <&3; do
	# shellcheck disable=SC2053 # the right side is a pattern
	[[ $name != \#* && $name == ${ROWS:-$(full && echo '*' || echo strict)} ]] || continue
	step "$name"
	mapfile -t settings < <(tr '|' '\n' <<<"$row")
	write_unit demo 'ExecStart=/usr/bin/python3 -S /usr/local/lib/demo.py $WORDS "${A}" $$ %N' "${settings[@]}"
	on n1 systemctl start demo
	describe n1 >"$TMP/systemd"
	on n1 netctl service add demo --unit demo --node n1 2>"$TMP/err" || fail "$(cat "$TMP/err")"
	lacks 'not applied' <"$TMP/err"
	assert_same n1 "at the start"
	on n1 netctl migrate demo n2 -j >"$TMP/result" || fail "$(cat "$TMP/result")"
	jq -c '.[0] | {frozen_ms, workers}' "$TMP/result"
	assert_eq "$(jq '.[0].workers | .forked > 0 or (.why // "" | test("amd64"))' "$TMP/result")" true "workers were forked"
	assert_same n2 "after a migration"
	[ "$name" != strict ] || check_strict
	remove_service demo
done 3<"$TEST_TOP/tests/net/support/services/unit-settings.table"
