#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a foreground start on another node keeps its input, output and exit status if either netd restarts
# meanwhile. A detached start reports that its result is unknown.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_form
long_lease
tmpdir

# The supervisor on n2 waits with the unread request while /run/shut exists.
on n2 sh -ec 'real=$(command -v ssi-run); mv $real $real-real; cat >$real; chmod +x $real' <<'END'
#!/bin/bash
until read -t 0; do sleep 0.02; done
touch /run/shut
while [ -e /run/shut ]; do sleep 0.02; done
exec ssi-run-real "$@"
END

# interrupt NODE ARGUMENT...
interrupt()
{
	step "netd restarts on $1 during ssi-run ${*:2}"
	on n1 ssi-run --node n2 "${@:2}" <<<input >"$TMP/out" &
	submitter=$!
	wait_for "the request" 10 on n2 test -e /run/shut
	restart_netd "$1"
	wait_get "$1" status '.[0].state' up 20
	on n2 rm /run/shut
}

for node in n1 n2; do
	interrupt $node --job sh -c 'echo early; exit 7'
	assert_fails 7 wait $submitter
	assert_eq "$(cat "$TMP/out")" early
done

interrupt n1 --name back sh -c 'cat; until [ -e /run/end ]; do sleep 0.1; done; exit 8'
wait_for "the input" 10 has input "$TMP/out"
on n1 netctl migrate back n1
on n1 touch /run/end
assert_fails 8 wait $submitter

interrupt n1 --detach --name kept sleep 1000
assert_fails 125 wait $submitter
wait_get n1 apps '.[] | select(.app == "kept").node' n2
