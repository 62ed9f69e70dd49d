#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# The variables of an application configure only the application and its commands, and not netssi's own processes.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
export MEMORY_LANES=2
tmpdir
cluster_up 2
cluster_form 2
long_lease
SHARE=$NETDIR/share

printf '%s\n' 'openssl_conf = a' '[a]' 'ssl_conf = b' '[b]' 'system_default = c' '[c]' 'MaxProtocol = TLSv1.2' >"$SHARE/openssl.cnf"
mkdir "$SHARE/bin"
printf '#!/bin/sh\nexit 1\n' | install /dev/stdin "$SHARE/bin/tar"
cc -shared -o "$SHARE/own.so" -x c /dev/null
VARIABLES=(OPENSSL_CONF=/share/openssl.cnf PATH=/share/bin:/usr/local/bin:/usr/bin LD_PRELOAD=/share/own.so TAR_OPTIONS=--unknown
	GLIBC_TUNABLES=glibc.malloc.perturb=1 SSI_NESTED_PIDS=1 SSI_ADOPTS=/none TMPDIR=/none TZ=ABC-11)
has_variables() { assert_eq "$(tr '\0' '\n' | grep -v -e ^NETSSI_NOTICE= -e ^PWD= | sort)" "$(printf '%s\n' "${VARIABLES[@]}" | sort)"; }
program() { on "$1" pgrep -f '^python3 -c'; }

step "the program and its health check get the variables"
on n1 mkdir -p /srv/data
on n1 env -i "${VARIABLES[@]}" "$(on n1 sh -c 'command -v ssi-run')" --detach --name server --data /srv/data --health 'cp /proc/self/environ /share/checked' \
	python3 -c 'import os, signal; memory = os.urandom(16 << 20); signal.pause()'
wait_for "the health check" 20 test -s "$SHARE/checked"
on n1 cat "/proc/$(program n1)/environ" | has_variables
has LD_PRELOAD=/share/own.so "$SHARE/checked"

step "the supervisor has not loaded the program's library"
on n1 grep -q own.so "/proc/$(program n1)/maps"
for pid in $(on n1 pgrep '^ssi-run'); do on n1 cat "/proc/$pid/maps" | lacks own.so; done

step "tar, CRIU and the lanes work"
on n1 netctl checkpoint server /var/tmp/server --leave-running
assert_eq "$(get n1 'migrate server n2' '.[0].memory_lanes')" 2
on n2 cat "/proc/$(program n2)/environ" | has_variables

step "the error names a node whose own configuration forbids the lanes' TLS"
for role in n2:source n1:target; do
	on "${role%:*}" sh -c 'install -D -t /run/lib/ssl /share/openssl.cnf && mount -t overlay -o lowerdir=/run/lib:/usr/lib lib /usr/lib'
	assert_command 1 "TLS failed on the ${role#*:} node: .*openssl.cnf" n1 netctl migrate server n1
	on "${role%:*}" umount -l /usr/lib
done
