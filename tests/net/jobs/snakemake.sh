#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Debian's Snakemake runs 200 jobs through ssi-run --job, with a drain in the middle. Each runs exactly once.
# timeout: 1800
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/jobs.sh"
layer snakemake
cluster_up
cluster_form
on n1 netctl set lease_ms 20000
jobs_begin
JOBS=200

# The first job that runs on n2 in the second half waits for the drain, so the drain has a job to migrate.
cat >"$SHARE/Snakefile" <<END
rule all:
    input: expand("done/{n}", n=range($JOBS))

rule one:
    output: "done/{n}"
    shell: """
        echo {wildcards.n} \$(hostname) >>runs
        if [ \$(hostname) = n2 ] && [ \$(wc -l <runs) -ge $((JOBS / 2)) ] && mkdir waits 2>/dev/null; then
            until [ -e drained ]; do sleep 0.2; done
            cat /etc/nodename >waits/ended
        fi
        touch {output}
        """
END
on n1 env -C /share snakemake --jobs $((4 * CPUS)) --cluster-sync 'ssi-run --job --cpus {threads}' </dev/null >"$SHARE/log" 2>&1 &
snakemake=$!
at_exit "tail -n 30 '$SHARE/log'"

step "drain n2 after half of the jobs"
halfway() { kill -0 $snakemake || fail "Snakemake has exited"; [ -d "$SHARE/waits" ]; }
wait_for "half of the jobs" 300 halfway
on n1 netctl jobs
on n1 netctl drain n2
before=$(grep -c n2 "$SHARE/runs")
touch "$SHARE/drained"

step "each job runs exactly once"
wait $snakemake || fail "Snakemake failed"
assert_eq "$(cut -d ' ' -f 1 "$SHARE/runs" | sort -n | xargs)" "$(seq 0 $((JOBS - 1)) | xargs)" "jobs"
assert_eq "$(cut -d ' ' -f 2 "$SHARE/runs" | sort -u | xargs)" "n1 n2 n3" "nodes"
assert_eq "$(grep -c n2 "$SHARE/runs")" "$before" "jobs on the drained node"
assert_match "$(cat "$SHARE/waits/ended")" '^n[13]$' "the node where the migrated job ended"
wait_get n1 jobs length 0
