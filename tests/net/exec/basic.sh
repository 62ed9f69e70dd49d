#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# netctl exec, push and get, ssi-rsh, and a rolling operation that fails and is continued.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
cluster_up
cluster_form
exec_begin

step "labelled and grouped output, and arguments that no shell parses"
run 0 on n2 netctl exec all -- hostname
assert_eq "$(sort <<<"$out" | xargs)" "n1: n1 n2: n2 n3: n3"
run 0 on n1 netctl exec n3,n2 --group -- printf '<%s>' 'a  b' '$HOME;' '' -j $'\xff\e'
assert_eq "$out" $'==> n2,n3 <==\n<a  b><$HOME;><><-j><\xff\e>'
cluster log n2 | has -F 'command from n1: printf "<%s>" "a  b" "$HOME;" "" -j "\xff\x1b"' || fail "n2 has not logged the command"
assert_eq "$(echo input | on n1 netctl exec all --group -- cat)" $'==> n1,n2,n3 <==\ninput'

step "results"
run 1 on n1 netctl exec all -j -- sh -c 'echo out; echo err >&2; exit $((${NETSSI_NODE#n} - 1))'
assert_eq "$(jq -c 'map([.state, .status, .stdout, .stderr]) | .[2]' <<<"$out")" '["exited",2,"out\n","err\n"]'
same exec <<<"$out"
run 1 on n1 netctl exec all -- no-such-program
assert_eq "$err" "netctl: n1,n2,n3: not started: cannot run no-such-program: No such file or directory"
run 2 on n1 netctl exec all mkdir -p /tmp/x
run 255 on n1 setpriv --reuid 65534 --regid netssi --clear-groups ssi-rsh n2 touch /share/forbidden
assert_match "$err" 'only root'
assert test ! -e "$SHARE/forbidden"

step "binary data in both directions, and files"
head -c 3000000 /dev/urandom >"$SHARE/data"
on n1 sh -c 'ssi-rsh -oBatchMode=yes n2 -- "cat | cat" </share/data | cmp - /share/data'
run 7 on n1 ssi-rsh -tt -p 22 n2 exit 7
run 0 on n1 netctl push n2,n3 /share/data '/tmp/new dir/a $b'
run 0 on n1 netctl get n2,n3 '/tmp/new dir/a $b' /share/got
cmp "$SHARE/data" "$SHARE/got/n3/a \$b"
mkdir -m 700 "$SHARE/private"
run 0 on n1 netctl push n2 /share/private/ /tmp/
assert_eq "$(on n2 stat -c %a /tmp /tmp/private | xargs)" "1777 700"
run 0 on n1 env -C /share/private netctl push n2 . /tmp
assert_eq "$(on n2 stat -c %a /tmp)" 1777

step "a rolling operation stops at the first failure, and the same command continues it"
roll() { on n1 netctl exec all --rolling -- sh -c '[ ! -e /share/$NETSSI_NODE.broken ] && hostname >>/share/order'; }
run 2 on n1 sh -c 'netctl exec all --rolling -- sh -s </etc/hostname'
touch "$SHARE/n3.broken"
run 1 roll
assert_match "$err" 'stopped at n3, which stays drained'
rm "$SHARE/n3.broken"
run 0 roll
assert_eq "$(xargs <"$SHARE/order")" "n2 n3 n1"
assert_empty drained_nodes
