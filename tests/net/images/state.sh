#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 900
# Verify that state in an image's root migrates or is refused, and that the other features work with images.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
cluster_up
cluster_vip
long_lease
tmpdir
images_begin busybox
root_begin "$SHARE/root"
cp "$TEST_O/bin/image-state" "$SHARE/root/bin/"
echo old >"$SHARE/root/etc/server.conf"
root_pack "$SHARE/root" "$SHARE/layout:state" --config.entrypoint image-state
start() { on n1 ssi-run --detach --name "$1" --image $IMAGES:busybox "${@:2}"; }
refusal() { { on n1 netctl migrate "$1" n2 --dry-run -j || :; } | jq -r '.[0].refusals[] | "\(.path): \(.reason); \(.remedy)"'; }
serves() { [ "$(on client curl -sm 2 "http://$VIP:8000/")" = hello ]; }

step "watches, sockets, locks, mappings, terminals and deleted files migrate"
for node in n1 n2 n3; do
	on $node mount -t tmpfs -o mode=755 srv /srv # the nodes' own overlay cannot have watches
done
on n1 mkdir /srv/state
on n1 ssi-run --detach --image $IMAGES:state --data /srv/state:/var/run/volume 300
wait_for "the start" 10 logged state ready
checks=0
for node in n2 n3 n1; do
	migrate state $node
	on n1 netctl signal state USR1
	wait_for "the checks on $node" 10 logged state "check $((++checks)) is complete"
	on n1 netctl logs state | lacks FAILED || fail "the application's state has changed"
done
stop state

step "too many watches are refused"
on n1 mkdir /srv/watches
on n1 ssi-run --detach --name watches --image $IMAGES:state --data /srv/watches:/var/run/volume 1000
wait_for "the start" 10 logged watches ready
assert_match "$(refusal watches)" "inotify watches .*hundreds of its files; put the watched files into a volume"
stop watches

step "a socket that the node's programs reach through a --mount is a loss"
on n1 mkdir /srv/sockets
on n1 ssi-run --detach --name sockets --image $IMAGES:state --mount /srv/sockets:/var/run/volume 1
wait_for "the start" 10 logged sockets ready
assert_match "$(refusal sockets)" "no longer reach this socket in a --mount.*--accept socket-option"
stop sockets

step "a deleted file of the image and a missing --mount are refused"
start deleted sh -c 'exec 3</www/index.html; rm /www/index.html; echo ready; exec sleep 1d'
wait_for "the start" 10 logged deleted ready
assert_match "$(refusal deleted)" "index.html: this file of the image was deleted.*; make the program close it"
stop deleted
on n1 sh -c 'mkdir /opt/local; echo n1 >/opt/local/name'
start mounted --mount /opt/local:/mnt:ro sh -c 'exec 3</mnt/name; echo ready; exec sleep 1d'
wait_for "the start" 10 logged mounted ready
assert_fails 1 inside mounted touch /mnt/new
assert_match "$(refusal mounted)" "/opt/local: .*--mount, but the target node lacks it"
on n2 ln -s /etc /opt/local
assert_match "$(refusal mounted)" "/opt/local: .*--mount, but it contains a symlink"
on n2 sh -c 'rm /opt/local; mkdir /opt/local'
assert_match "$(refusal mounted)" "^/opt/local/name: "
on n2 sh -c 'echo n1 >/opt/local/name; echo n2 >/opt/local/other'
migrate mounted n2
assert_eq "$(inside mounted cat /mnt/other)" n2
stop mounted

step "files that were written to a --mount would stay behind"
start writer --mount /opt/local:/mnt sh -c 'echo text >/mnt/upload; echo text >/in-the-layer; echo ready; exec sleep 1d'
wait_for "the start" 10 logged writer ready
loses undeclared-files writer n2 'replace the --mount for /opt/local with --data'
stop writer

step "a target whose file system cannot hold a layer is refused, and /etc/hosts is that of the current node"
start hosts sleep 1d
runs_on hosts n1
on n2 sh -c 'mkdir /opt/layers; mount --bind /opt/layers /var/lib/netssi/layers' # the nodes' own overlay
assert_match "$(refusal hosts)" "/var/lib/netssi/layers: .*cannot hold the writable layer.*; mount a local file system"
on n2 sh -c 'umount /var/lib/netssi/layers; echo "192.0.2.7 only-on-n2" >>/etc/hosts'
migrate hosts n2
assert inside hosts grep -q only-on-n2 /etc/hosts
stop hosts KILL

step "a target whose kernel lacks EROFS and OverlayFS is refused"
start modules sleep 1d
runs_on modules n1
: >"$TMP/trace"
on n2 strace -f -p "$(on n2 pgrep -x netd)" -e trace=fsopen -e inject=fsopen:error=ENODEV 2>"$TMP/trace" &
wait_for "strace attaches" 30 grep -q attached "$TMP/trace"
assert_match "$(refusal modules)" "lacks the erofs file system.*; install or allow that kernel module.*lacks the overlay file system"
on n2 pkill -x strace
stop modules KILL

step "libnetssi notifies the program of a migration"
root_begin "$SHARE/root" /usr/bin/true
on n1 sh -c 'gcc -D_GNU_SOURCE -o /share/root/bin/visitor -xc - $(pkg-config --cflags --libs libnetssi)
	cp -L $(ldd /share/root/bin/visitor | grep -o "/[^ ]*" | grep -v ld-linux) /share/root/usr/lib/x86_64-linux-gnu' <"$TEST_TOP/docs/examples/visitor.c"
root_pack "$SHARE/root" "$SHARE/layout:visitor"
on n1 ssi-run --detach --image $IMAGES:visitor visitor 7777
wait_for "the start" 10 logged visitor 'here, on n1'
for node in n2 n1; do
	migrate visitor $node
	wait_for "the notification" 10 logged visitor "^moved to $node"
	assert logged visitor "^about to move to $node"
done
stop visitor KILL

step "sd_notify() reaches the service manager from another node"
root_begin "$SHARE/root" /usr/bin/socat
root_pack "$SHARE/root" "$SHARE/layout:socat"
on n1 sh -c 'setsid socat -u UNIX-RECV:/run/manager CREATE:/run/notified >/dev/null 2>&1 </dev/null &'
wait_for "the manager" 10 on n1 test -S /run/manager
on n1 env NOTIFY_SOCKET=/run/manager ssi-run --name notifies --image $IMAGES:socat sh -c 'mkfifo /go; read -r line <>/go
	echo READY=1 | /usr/bin/socat - UNIX-SENDTO:$NOTIFY_SOCKET; exec sleep 1d' </dev/null &
wait_for "the import" 30 inside notifies test -p /go
migrate notifies n2
inside notifies sh -c 'echo >/go'
wait_for "the message" 10 on n1 grep -q READY=1 /run/notified
stop notifies

step "a start follows its volume to another node"
on n1 mkdir /srv/kept
start follows --data /srv/kept:/data sh -c 'echo first >/data/file; touch /in-layer; echo ready; exec sleep 1d'
wait_for "the start" 10 logged follows ready
migrate follows n2
stop follows
assert_eq "$(on n1 ssi-run --image $IMAGES:busybox --data /srv/kept:/data sh -c 'hostname; cat /data/file; ls /in-layer 2>/dev/null; :' </dev/null | xargs)" "n1 first"
wait_get n1 data 'map(select(.dir == "/srv/kept" and .state == "current").node)[0]' n2

step "a checkpoint is restored on a node without the image"
start web --health 'test ! -e /unhealthy && test $FROM_IMAGE = yes' --health-interval 200ms --health-failures 1 httpd -f -p 8000 -h /www
wait_for "an answer" 10 serves
inside web touch /in-layer
inside web sh -c 'sleep 1d | nc 127.0.0.1 8000' &
connected() { on n1 ss -Htn state established 'dport = :8000' | has .; }
wait_for "the session's connection" 10 connected
on n1 netctl checkpoint web /share/checkpoint
wait_for "the exit" 10 is_gone web
wait_for "the layers are deleted" 20 nothing_left n1 n3
on n3 netctl restore /share/checkpoint
wait_for "an answer" 10 serves
assert inside web test -e /in-layer

step "a health check runs in the root, and a restart gets a new layer"
is_fresh() { inside web test ! -e /in-layer 2>/dev/null; }
inside web touch /unhealthy || :
wait_for "the restart" 20 is_fresh
wait_for "an answer" 10 serves

step "a drain migrates it"
assert_eq "$(get n1 "rules web" '.[0].move')" auto
migrate web n1
assert_fails 1 on n1 netctl image del $IMAGES:busybox
on n1 netctl drain
on n1 netctl resume
wait_get n1 "ports :8000" '.[0].node | IN("n2", "n3")' true
wait_for "an answer" 10 serves
stop web

step "placement rules apply, and localhost follows the application"
# nc closes its side at once, after which socat sometimes drops the output of a child. The reply is therefore a file.
on n1 sh -c 'echo from-n1 >/run/reply
	setsid socat -U TCP-LISTEN:9000,bind=127.0.0.1,fork,reuseaddr OPEN:/run/reply </dev/null >/dev/null 2>&1 &'
wait_for "the server on localhost" 10 on n1 nc -z 127.0.0.1 9000
on n1 ssi-run --detach --name caller --nodes n1,n2 --image $IMAGES:busybox \
	sh -c 'until [ -e /go ]; do usleep 50000; done; nc 127.0.0.1 9000; echo "nc: $?"; exec sleep 1000'
assert_fails 1 on n1 netctl migrate caller n3
migrate caller n2
inside caller touch /go
wait_for "the end of the connection" 10 logged caller '^nc: '
assert_eq "$(on n1 netctl logs caller | xargs)" "from-n1 nc: 0" "the reply of n1"
stop caller KILL

step "instances share a port"
for node in n1 n2; do
	on $node ssi-run --detach --share --name web --image $IMAGES:busybox httpd -f -p 8000 -h /www
done
wait_for "an answer" 10 serves
stop web@n1
wait_for "an answer" 10 serves
stop web@n2
wait_for "nothing is left" 20 nothing_left n1 n2 n3
