#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# drmaa-python submits, waits for, suspends and terminates jobs, and Snakemake submits through it. Debian has
# no package of it, so the Makefile fetches it with micromamba if that is installed.
# timeout: 1200
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/jobs.sh"
module=$(find "$TEST_O/drmaa-python" -path '*/drmaa/session.py' -print -quit 2>/dev/null) || :
[ -n "$module" ] || skip "micromamba, to fetch drmaa-python from conda-forge; the test drmaa covers the C clients"
layer snakemake
cluster_up
cluster_form
on n1 netctl set lease_ms 10000
jobs_begin
cp -r "${module%/*}" "$TEST_TOP/tests/net/support/clients/drmaa_client.py" "$SHARE"
client() { on n1 env -C /share PYTHONPATH=/share DRMAA_LIBRARY_PATH=/usr/local/lib/netssi-drmaa/lib/libdrmaa.so.1 "$@" </dev/null; }

step "drmaa-python"
client python3 drmaa_client.py
wait_get n1 jobs length 0

step "snakemake --drmaa"
cat >"$SHARE/Snakefile" <<'END'
rule all:
    input: expand("done/{n}", n=range(3))

rule one:
    output: "done/{n}"
    shell: "touch {output}"
END
client snakemake --jobs 3 --drmaa ' --cpus {threads}' --drmaa-log-dir logs
assert_eq "$(cd "$SHARE" && echo done/* && find logs -name '*.err' | wc -l)" $'done/0 done/1 done/2\n3'
