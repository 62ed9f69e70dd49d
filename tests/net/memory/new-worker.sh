#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A worker that has not run since fork() still shares its rseq area with the parent. The restore writes to that area,
# which `verify` must not take for a difference. On one CPU, CRIU stops such a worker before it can run.
. "${TEST_TOP:?}/tests/net/lib.sh"
taskset -pc "$(taskset -pc $$ | grep -o '[0-9]*$')" $$
cluster_up 2
cluster_vip 2
long_lease
on n1 netctl set verify on
cc -o "$NETDIR/share/forker" -xc - <<'END'
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

int main(void)
{
	void *area = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (syscall(SYS_rseq, area, 32, 0, 0) < 0)
		return 1;
	for (int i = 0; i < 4; i++)
		if (!fork())
			pause();
	/* Many mappings make fork() slow, so that the freeze often finds the parent in it. */
	for (int i = 0; i < 1000; i++)
		mmap(0, 4096, i % 2 ? PROT_READ : PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	for (;; wait(0))
		if (!fork())
			_exit(0);
}
END
on n1 ssi-run --detach --name forker env GLIBC_TUNABLES=glibc.pthread.rseq=0 /share/forker
for ((i = 1, found = 0; found < ${FOUND:-3}; i++)); do
	((i <= 200 * (found + 1))) || fail "the freeze finds no new worker"
	forked=$(get n1 "migrate forker n$((i % 2 + 1))" '.[0].workers.forked')
	echo "migration $i: $forked workers"
	[ "$forked" != 5 ] || found=$((found + 1))
done
