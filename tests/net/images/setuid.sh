#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that root in an image leaves no setuid or setgid file and no file capability in the node's directories, but can
# still set these bits on directories and in its own layer.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir
images_begin
root_begin "$SHARE/root" /usr/bin/perl
# calls DIR prints the system calls that succeed. The numbers come from the node's headers.
{
	echo 'chdir shift; open F, ">file"; my ($file, $cwd) = ("file", -100);'
	for call in fchmod fchmodat openat mknodat setxattr; do
		echo "my \$$call = $(printf '#include <sys/syscall.h>\nSYS_%s\n' $call | cpp -P | tail -1);"
	done
	cat <<'END'
for my $mode (04755, 02755, 02644) {
	my ($new, $node) = ("new$mode", "node$mode");
	print "chmod\n" if chmod $mode, $file;
	print "fchmod\n" if syscall($fchmod, fileno F, $mode) == 0;
	print "fchmodat\n" if syscall($fchmodat, $cwd, $file, $mode) == 0;
	print "link\n" if chmod $mode, "/proc/self/fd/" . fileno F;
	print "openat\n" if syscall($openat, $cwd, $new, 0101, $mode) >= 0;
	print "mknodat\n" if syscall($mknodat, $cwd, $node, 0100000 | $mode, 0) == 0;
}
my ($name, $value) = ("security.capability", pack "V5", 0x02000001, 128, 0, 0, 0);
print "capability\n" if syscall($setxattr, $file, $name, $value, 20, 0) == 0;
END
} >"$SHARE/root/calls"
root_pack "$SHARE/root" "$SHARE/layout:perl"
on n1 mkdir /srv/data
on n1 mkdir -p /share/mounted
on n1 sh -c 'ln -s /mounted/file /srv/data/link'
assert_harmless()
{
	for dir in /data /mounted; do
		assert_empty inside app perl /calls $dir
	done
	assert_empty on "$1" find /srv/data /share/mounted -type f -perm /6000
}

serve='while :; do [ ! -d request ] || { chmod 2770 request; chmod 2755 program || mv request "done$((++n))"; }; sleep 0.1; done'

step "an entry point can set the bits on directories and in the layer, but not on the node's files"
on n1 ssi-run --detach --name app --image "$IMAGES:perl" --data /srv/data:/data --mount /share/mounted:/mounted sh -ec '
	cd /data; mkdir a b; chmod 2775 a; chmod 3777 /data/b; touch /own program; chmod 4755 /own
	chmod 4755 program || echo refused; '"$serve"
wait_for "the start" 10 log_has n1 app refused
assert_eq "$(inside app stat -c %a /data/a /data/b /own /data/program | xargs)" "2775 3777 4755 644"
assert_harmless n1
assert_fails 1 inside app chmod 4755 /data/link

step "the caller's own permissions apply"
inside app sh -c 'mkdir /data/mine; chown 999:999 /data/mine'
assert_eq "$(inside app perl -e '$) = "999 999"; $> = 999; print chmod(02777, "/data/a"), chmod(02770, "/data/mine")')" 01

step "migrated and restored processes get the same results, and gain no filters"
round=0
assert_same()
{
	inside app mkdir /data/request
	wait_for "the program" 10 on "$1" test -d /srv/data/done$((++round))
	assert_eq "$(on "$1" stat -c %a /srv/data/done$round /srv/data/program | xargs)" "2770 644"
}
for node in n2 n1; do
	migrate app $node
	assert_same $node
done
on n1 netctl checkpoint app /share/checkpoint
on n1 netctl restore /share/checkpoint
assert_same n1
assert_eq "$(inside app grep ^Seccomp_filters /proc/1/status | cut -f2)" 2
assert_harmless n1
stop app

for option in --init --calls=all; do
	step "the same holds with $option"
	on n1 ssi-run --detach --name app $option --image "$IMAGES:perl" --data /srv/data:/data sh -c "cd /data; n=$round; $serve"
	wait_for "the start" 10 runs_on app n1
	for node in n2 n1; do
		migrate app $node
		assert_same $node
	done
	stop app
done
wait_for "nothing is left" 20 nothing_left n1 n2
