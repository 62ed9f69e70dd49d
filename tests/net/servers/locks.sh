#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Verifies that real programs keep their locks across migrations. OpenLDAP's LMDB protects its readers with
# POSIX locks on a mapped file. Apache with `Mutex sysvsem` relies on SEM_UNDO when a worker exits. Set MOVES=3
# for a shorter run.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer apache2-bin python3-lmdb
: "${PROGRAMS:=lmdb apache}" "${MOVES:=$(by_size 9 9 30)}"
. "$TEST_TOP/tests/net/support/programs.sh"
cluster_up
cluster_vip
long_lease
tmpdir

node_of() { get n1 apps '.[] | select(.app == "'"$1"'") | .node'; }

# The reader keeps one snapshot for its whole life, and checks it on SIGUSR1.
cat >"$NETDIR/share/database.py" <<'X'
import itertools, lmdb, signal, sys
env = lmdb.open("/srv/lmdb", map_size=1 << 28, sync=False)

def write(byte):
    with env.begin(write=True) as txn:
        for key in range(100):
            txn.put(b"%d" % key, byte * 500)

if sys.argv[1] == "writer":
    assert env.reader_check() == 0, "LMDB took the reader for dead"
    for _ in range(5):
        write(b"w")
    sys.exit()
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
write(b"r")
snapshot = env.begin()
for count in itertools.count():
    assert [value for _, value in snapshot.cursor()] == [b"r" * 500] * 100, "the snapshot was overwritten"
    print("intact", count, flush=True)
    signal.sigwait([signal.SIGUSR1])
X

reader_said() { on n1 netctl logs lmdb | grep -Eq "^intact $checks\$|Error|has exited"; }
overwrite()
{
	on "$(node_of lmdb)" python3 /share/database.py writer
	checks=$((checks + 1))
	on n1 netctl signal lmdb USR1 >/dev/null
	wait_for "the reader checks its snapshot" 10 reader_said
	assert_eq "$(on n1 netctl logs lmdb | tail -n 1)" "intact $checks"
}

lmdb_moves()
{
	checks=0
	on n1 mkdir /srv/lmdb
	on n1 ssi-run --detach --name lmdb --data /srv/lmdb python3 /share/database.py reader
	wait_for "the reader starts" 20 reader_said
	round lmdb overwrite
	end lmdb
}

# in_apache CMD...: run CMD in Apache's IPC namespace.
# shellcheck disable=SC2016
in_apache() { on "$(node_of apache)" sh -c 'exec nsenter --ipc -t "$(pgrep -o -x apache2)" "$@"' - "$@"; }
# With two listeners, one idle worker always holds the accept mutex. Only SEM_UNDO releases it after SIGKILL.
kill_workers()
{
	local node parent
	node=$(node_of apache)
	assert_match "$(in_apache ipcs -s)" 0x
	parent=$(on "$node" pgrep -o -x apache2)
	on "$node" pkill -KILL -P "$parent" -x apache2
	assert_eq "$(on client curl -sS --fail-early --max-time 30 "http://$VIP/[1-12]" | sort -u)" served "Apache's replies"
}

apache_moves()
{
	local modules=/usr/lib/apache2/modules

	cat >"$NETDIR/share/apache.conf" <<-X
		LoadModule mpm_prefork_module $modules/mod_mpm_prefork.so
		LoadModule authz_core_module $modules/mod_authz_core.so
		ServerName test
		Listen 0.0.0.0:80
		Listen 0.0.0.0:81
		Mutex sysvsem
		StartServers 3
		MinSpareServers 2
		MaxConnectionsPerChild 5
		PidFile /run/apache.pid
		ErrorLog /var/log/apache.log
		DocumentRoot /share
		ErrorDocument 404 /served
	X
	echo served >"$NETDIR/share/served"
	# Apache refuses to serve as root. It keeps its user if it takes itself for unprivileged.
	echo 'int geteuid(void) { return 1; }' | cc -shared -fPIC -xc -o "$NETDIR/share/unprivileged.so" -
	on n1 ssi-run --detach --name apache env LD_PRELOAD=/share/unprivileged.so apache2 -DFOREGROUND -f /share/apache.conf
	wait_for "port 80" 20 port_open 80
	round apache kill_workers
	end apache
}

for program in $PROGRAMS; do
	step "$program"
	"${program}_moves"
done
