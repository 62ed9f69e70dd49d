#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verify the states of states.py that are saved with PIDs, in a program that is PID 1 of an image. CRIU sees other
# PIDs than such a program. Set STATES to select states.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
images_begin
root_begin "$SHARE/root"
ln -s usr/lib usr/lib64 "$SHARE/root"
root_pack "$SHARE/root" "$SHARE/layout:empty"
cp "$TEST_TOP/tests/net/support/state/states.py" "$SHARE"
mkdir "$SHARE/states"

said() { [ "$(cut -d' ' -f1 "$SHARE/states/$state.said" 2>/dev/null)" = "$1" ]; }
is_intact()
{
	wait_for "the reply of $state" 30 said "$1"
	assert_eq "$(cat "$SHARE/states/$state.said")" "$1 ok" "$state"
}

: "${STATES:=session adopted job zombie threads attributes pending timers lock-posix pairs terminal ipc
	continued next-pid}"
for state in $STATES; do
	step "$state"
	on n1 ssi-run --detach --name "$state" --image $IMAGES:empty --mount /usr:/usr:ro --mount /share:/share \
		/usr/bin/python3 /share/states.py "$state" /share/states
	is_intact ready
	for node in n2 n1; do
		migrate "$state" $node
		echo $node >"$SHARE/states/$state.ask"
		is_intact $node
	done
	stop "$state" KILL
done

step "memory in the memory stream"
. "$TEST_TOP/tests/net/support/memory.sh"
tmpdir
memory_begin memory 8 --image $IMAGES:empty --mount /usr:/usr:ro --
ask 'do' write discard files
for _ in 1 2; do
	migrate
	streamed
done
