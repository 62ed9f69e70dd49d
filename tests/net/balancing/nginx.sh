#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Run nginx on three of four nodes under load from wrk and long downloads. Backends join, change weight,
# migrate, are drained, exit and fail. Verify that only connections to the failed node see errors.
. "${TEST_TOP:?}/tests/net/lib.sh"
NODES=4
cluster_up
cluster_vip
tmpdir
. "$TEST_TOP/tests/net/support/shared.sh"
CONNECTIONS=16
share=$NETDIR/share
head -c 3M /dev/urandom >"$share/big"
echo hello >"$share/small"

# Start nginx on node $1. Limit connections to five requests so that they close on their own. At shutdown,
# nginx could otherwise close an idle connection just as wrk sends a request.
nginx()
{
	cat >"$share/$1.conf" <<END
user root; worker_processes 1; daemon off; pid /run/web-$1.pid; error_log stderr;
events { }
http { access_log off; keepalive_requests 5; server { listen 8000; root /share; add_header Server-Name $1; } }
END
	on "$1" ssi-run --detach --share --name web nginx -c "/share/$1.conf"
}
# `downloads` runs 30 downloads, which read slowly until /run/TAG.over exists. For each, it prints the
# server's name and `whole` or `broke`.
cat >"$share/downloads" <<'END'
import http.client, os, socket, sys, time
want, over, all = open("/share/big", "rb").read(), f"/run/{sys.argv[2]}.over", []
for _ in range(30):
    c = http.client.HTTPConnection(sys.argv[1], 8000, timeout=60)
    c.sock = socket.socket()
    c.sock.settimeout(60)
    c.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    c.sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1) # Keepalives detect a failed server.
    c.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 3)
    c.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 3)
    c.sock.connect((sys.argv[1], 8000))
    c.request("GET", "/big")
    all.append((c, c.getresponse(), bytearray()))
print("begun", flush=True)
while all:
    hurry = os.path.exists(over)
    for one in list(all):
        c, response, got = one
        try:
            part = response.read(1 << 20 if hurry else 2048)
        except (OSError, http.client.HTTPException):
            part = b""
        got += part
        if not part:
            print(response.getheader("Server-Name"), "whole" if got == want else "broke")
            c.close()
            all.remove(one)
    time.sleep(0 if hurry else 0.25)
END
declare -A job
downloads()
{
	on client python3 /share/downloads $VIP "$1" >"$TMP/$1" &
	job[$1]=$!
	wait_for "downloads $1" 20 grep -q begun "$TMP/$1"
}
downloads_end()
{
	on client touch "/run/$1.over"
	wait "${job[$1]}"
	sed 1d "$TMP/$1" | sort | uniq -c | xargs echo "downloads $1:"
	assert_eq "$(sed 1d "$TMP/$1" | sort -u | paste -sd,)" "$2"
}
wrk_begin()
{
	on client sh -c "echo \$\$ >/run/wrk.pid; exec nice wrk -t 1 -c $CONNECTIONS -d 1h --timeout 60 http://$VIP:8000/small" >"$TMP/wrk" &
	job[wrk]=$!
	wait_for "wrk" 10 on client test -s /run/wrk.pid
}
# Stop wrk and set $errors to its error count.
wrk_end()
{
	on client sh -c 'kill -INT $(cat /run/wrk.pid); rm /run/wrk.pid'
	wait "${job[wrk]}"
	grep -e 'requests in' -e errors -e Non-2xx "$TMP/wrk"
	assert [ "$(awk '/requests in/ { print $1 }' "$TMP/wrk")" -gt 100 ]
	errors=$(awk '/Socket errors/ { n += $4 + $6 + $8 + $10 } /Non-2xx/ { n += $NF } END { print n + 0 }' "$TMP/wrk")
}

step "backends join"
nginx n1
shares n1:100
wait_for "an answer" 10 on client nc -z $VIP 8000
wrk_begin
downloads first
nginx n2
nginx n3
shares "n1:33 n2:33 n3:33"
downloads second

step "weights change, one backend migrates, one is drained and migrates, and one is drained in place"
on n1 sh -c 'for weight in 500 0 20 300 100; do netctl weight web@n1 $weight; done'
on n1 netctl migrate web@n2 n4
shares "n1:33 n3:33 n4:33"
on n1 netctl drain n1
shares "n2:33 n3:33 n4:33"
assert_fails 1 on n1 netctl drain n3
shares "n2:50 n3:0 n4:50"
downloads third

step "the drained backend shuts down gracefully with downloads in progress"
on n1 netctl signal web@n3 QUIT
downloads_end second "n1 whole,n2 whole,n3 whole"
shares "n2:50 n4:50"
on n1 netctl resume n3
nginx n3
shares "n2:33 n3:33 n4:33"
downloads_end first "n1 whole"
wrk_end
assert_eq "$errors" 0 "errors of wrk"

step "the node of one backend fails"
wrk_begin
downloads fourth
cluster kill n4
shares "n2:50 n3:50"
downloads_end third "n1 whole,n2 broke"
downloads_end fourth "n1 whole,n2 broke,n3 whole"
wrk_end
assert [ "$errors" -le $CONNECTIONS ]
