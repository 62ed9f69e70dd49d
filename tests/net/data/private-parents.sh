#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that files which only their parent directories keep private stay private on another node and after a restore.
# shellcheck disable=SC2016 # expanded on the nodes
export NETD_VERIFY=0
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

# acl NODE PATH KIND TAG:PERMISSIONS[:ID]...: the tags are those of <linux/posix_acl.h>.
acl()
{
	on "$1" python3 -c 'import os, struct, sys
entries = [[int(word) for word in (entry + ":0").split(":")[:3]] for entry in sys.argv[3:]]
os.setxattr(sys.argv[1], "system.posix_acl_" + sys.argv[2], struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *e) for e in entries))' "${@:2}"
}
access()
{
	on "$1" python3 -c 'import os, sys
for path in sys.argv[1:]:
    st = os.stat(path)
    print(path, oct(st.st_mode), st.st_uid, st.st_gid, [os.getxattr(path, n).hex() for n in sorted(os.listxattr(path)) if "acl" in n])' "${@:2}"
}
is_private() { ! on "$1" setpriv --reuid 65534 --regid 65534 --clear-groups cat "$2" >/dev/null 2>&1 && on "$1" test -s "$2"; }
fill() { on n1 sh -c 'umask 022; mkdir -p $0; echo secret >$0/file' "$1"; }
is_refused() { assert_command 1 "$1" n1 netctl migrate db n2 --dry-run; }

step "missing parents get the source's owner, group, mode and ACLs, and the dry run creates none"
D=/srv/a/b/c/db parents=(/srv/a /srv/a/b /srv/a/b/c)
fill $D
on n1 sh -c 'chown 5:6 /srv/a; chmod 2750 /srv/a'
acl n1 /srv/a/b access 1:7 2:5:7 4:0 16:5 32:0
acl n1 /srv/a/b/c default 1:7 4:5 8:5:8 16:5 32:0
acl n2 /srv default 1:7 2:7:65534 4:5 16:7 32:5
start n1 db
on n1 netctl migrate db n2 --dry-run
on n2 test ! -e /srv/a
on n1 netctl checkpoint db /var/saved --leave-running
on n1 netctl migrate db n2
assert_eq "$(access n2 "${parents[@]}" $D)" "$(access n1 "${parents[@]}" $D.moved | sed s/.moved//)"
assert is_private n2 $D/file
stop db
on n2 python3 -c 'import os; os.removexattr("/srv", "system.posix_acl_default")'

step "a restore creates them too, and refuses those that have been opened"
before=$(access n1 "${parents[@]}")
on n1 sh -c 'rm -r /srv/a; mkdir -p -m 755 /srv/a/b'
assert_command 1 '/srv/a is less private' n1 netctl restore /var/saved
on n1 rm -r /srv/a
on n1 netctl restore /var/saved
assert_eq "$(access n1 "${parents[@]}")" "$before"
stop db

step "the remedy works in a shell, whatever the path"
D="/srv/x y;z/db"
on n1 sh -c 'umask 022; mkdir -p "$0"; chmod 700 "${0%/*}"' "$D"
on n2 mkdir -m 755 "${D%/*}"
on n1 ssi-run --detach --name odd --data "$D" sleep 1d
assert_fails 1 on n1 netctl migrate odd n2 2>"$TMP/err"
on n2 sh -ec "$(grep -o '`chown[^`]*' "$TMP/err" | cut -c2-)"
on n1 netctl migrate odd n2

step "an existing parent must keep out whomever the source's keep out"
D=/srv/p/db
fill $D
on n1 sh -c 'chgrp 6 /srv/p; chmod 750 /srv/p'
on n2 mkdir -m 755 /srv/p
start n1 db
is_refused 'chown 0:6 /srv/p; chmod 750 /srv/p'
assert_command 1 '/srv/p is less private' n1 netctl migrate db n2
on n2 sh -c 'test -z "$(ls /srv/p)"; chgrp 7 /srv/p; chmod 750 /srv/p'
is_refused '/srv/p is less private'
on n2 chown 9:6 /srv/p
is_refused '/srv/p is less private'
on n2 chown 0:6 /srv/p
acl n2 /srv/p access 1:7 2:1:65534 4:5 16:5 32:0
is_refused 'getfacl /srv/p'
on n2 sh -c 'rmdir /srv/p; mkdir -p /srv/outer/p; ln -s outer/p /srv/p'
is_refused 'same symbolic links'

step "any equally private path will do, and the parents of a private directory do not matter"
on n1 chmod 700 $D
on n1 netctl migrate db n2 --dry-run
on n1 chmod 755 $D
on n2 chmod 700 /srv/outer
on n1 netctl migrate db n2
assert is_private n2 /srv/outer/p/db/file
on n1 chmod 755 /srv/p
assert_command 1 '/srv/outer is less private' n1 netctl migrate db n1
stop db

step "logs, runtime files, sockets and deleted files stay private"
cat >"$TMP/files.py" <<'END'
import os, socket, time
os.umask(0)
log, temporary, deleted = open("/var/log/db/log", "a"), open("/run/db/file", "w"), open("/srv/gone/file", "w")
print("secret", file=log, flush=True), print("secret", file=temporary, flush=True), os.unlink(deleted.name)
listener = socket.socket(socket.AF_UNIX)
listener.bind("/srv/sockets/db"), listener.listen()
time.sleep(1000)
END
dirs=(/var/log/db /run/db /srv/gone /srv/sockets)
on n1 mkdir -m 700 "${dirs[@]}"
for dir in /run/db /var/log/db; do
	acl n1 $dir access 1:7 2:0:65534 4:5 16:5 32:5
done
on n2 mkdir -m 755 "${dirs[@]}"
on n1 ssi-run --detach --name db python3 -c "$(cat "$TMP/files.py")"
wait_for "the socket" 10 on n1 test -S /srv/sockets/db
for dir in "${dirs[@]}"; do
	is_refused "$dir is less private"
done
on n2 sh -c 'rmdir /var/log/db /run/db /srv/gone; chmod 700 /srv/sockets'
before=$(access n1 "${dirs[@]}")
on n1 netctl migrate db n2
assert_eq "$(access n2 "${dirs[@]}")" "$before"
assert is_private n2 /run/db/file
stop db

step "a push to the same path keeps the parents, and get creates private directories"
fill /srv/pushed/conf
on n1 chmod 710 /srv/pushed
on n1 netctl push n2 /srv/pushed/conf /srv/pushed/
assert_eq "$(access n2 /srv/pushed)" "$(access n1 /srv/pushed)"
on n1 netctl get n2 /srv/pushed/conf /srv
assert is_private n1 /srv/n2/conf/file
on n2 chmod 755 /srv/pushed
assert_command 1 'chmod 710 /srv/pushed' n1 netctl push n2 /srv/pushed/conf/file /srv/pushed/conf/file
on n1 netctl push n2 /srv/pushed/conf/file /tmp/

full || exit 0
step "a shadow's copy has the same parents"
D=/srv/shadowed/db
fill $D
on n1 chmod 700 /srv/shadowed
on n1 netctl service add kept --node n1 --shadow 500ms --data $D -- sleep 1000
wait_for "the shadow's copy" 30 on n2 sh -c 'test -s /srv/shadowed/*/copy/file'
assert_eq "$(access n2 /srv/shadowed)" "$(access n1 /srv/shadowed)"
