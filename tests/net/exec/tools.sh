#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Unmodified clush, pdsh, rsync and GNU parallel work through ssi-rsh, on nodes without sshd.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
layer clustershell pdsh parallel
cluster_up
cluster_form
exec_begin
run 1 on n1 netctl exec all -- pgrep -x sshd
assert_eq "$err" "netctl: n1,n2,n3: exit status 1"

step "clush, with the group source"
on n1 ln -s /usr/local/share/netssi/clustershell.conf /etc/clustershell/groups.conf.d/netssi.conf
run 0 on n1 clush -O ssh_path=ssi-rsh -b -w @netssi:up uname -s
assert_match "$out" $'n\\[1-3\\] \\(3\\)\n-+\nLinux'
run 4 on n1 clush -O ssh_path=ssi-rsh -S -s netssi -a 'exit 4'
on n1 netctl drain n2
assert_eq "$(on n1 nodeset -f @netssi:drained)" n2

step "pdsh"
run 0 on n1 pdsh -R exec -w 'n[1-3]' ssi-rsh %h hostname
assert_eq "$(sort <<<"$out" | xargs)" "n1: n1 n2: n2 n3: n3"

step "rsync, with many files and with a delta transfer in both directions"
sums() { on "$1" sh -c 'cd "$0" && find . -type f -exec sha256sum {} + | sort | sha256sum' "$2"; }
on n1 sh -c 'mkdir /tmp/a && cd /tmp/a && head -c 40000000 /dev/urandom >large && split -b 10000 -a 3 large'
on n1 rsync -a -e ssi-rsh /tmp/a/ n2:/tmp/b/
on n1 sh -c 'echo more >>/tmp/a/large'
on n1 rsync -aI --block-size 64 -e ssi-rsh /tmp/a/ root@n2:/tmp/b/
on n3 rsync -a -e ssi-rsh n2:/tmp/b/ /tmp/c/
assert_eq "$(sums n3 /tmp/c)" "$(sums n1 /tmp/a)"

step "GNU parallel, with file transfers"
run 0 on n1 parallel --ssh ssi-rsh -S n2,n3 --nonall hostname
assert_eq "$(sort <<<"$out" | xargs)" "n2 n3"
on n1 sh -c 'cd /tmp && for i in 1 2 3 4; do echo $i >"in $i"; done &&
	parallel --ssh ssi-rsh -S n2,n3 --trc {}.out "sed s/^/x/ {} >{}.out" ::: in\ ?' </dev/null
assert_eq "$(on n1 sh -c 'cat /tmp/*.out' | xargs)" "x1 x2 x3 x4"
