# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Writes two programs to /share that show the source addresses of outgoing connections. Include it after cluster_up.

# call.py contacts a server using TCP and UDP, with and without bind() and connect(). It prints the source
# address and port that the server saw each time.
cat >"$NETDIR/share/call.py" <<'EOF'
import socket, sys
host, tcp, udp = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
def ask(s, send):
    s.settimeout(5)
    send(s)
    return s.recv(100).decode()
family = socket.AF_INET6 if ':' in host else socket.AF_INET
def stream(prepare=lambda s: None):
    s = socket.socket(family)
    prepare(s)
    s.connect((host, tcp))
    return ask(s, lambda s: s.send(b'?'))
def datagram(prepare=lambda s: None):
    s = socket.socket(family, socket.SOCK_DGRAM)
    prepare(s)
    return ask(s, lambda s: s.sendto(b'?', (host, udp)))
def joined():
    s = socket.socket(family, socket.SOCK_DGRAM)
    s.connect((host, udp))
    return ask(s, lambda s: s.send(b'?'))
print('tcp', stream())
print('tcp-bound', stream(lambda s: s.bind(('', 0))))
print('udp-sendto', datagram())
print('udp-bound', datagram(lambda s: s.bind(('', 0))))
print('udp-connect', joined())
EOF
# who.py is a dual-stack server that replies with the peer's address and port.
cat >"$NETDIR/share/who.py" <<'EOF'
import socket, select, sys
def who(a):
    return b'%s %d' % (a[0].replace('::ffff:', '').encode(), a[1])
t = socket.create_server(('', int(sys.argv[1])), backlog=1024, family=socket.AF_INET6, dualstack_ipv6=True)
u = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
u.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
u.bind(('', int(sys.argv[2])))
held = {t: None, u: None}
while True:
    for s in select.select(list(held), [], [])[0]:
        if s is t:
            c, a = t.accept()
            held[c] = a
        elif s is u:
            d, a = u.recvfrom(100)
            u.sendto(who(a), a)
        elif s.recv(100):
            s.send(who(held[s]))
        else:
            held.pop(s)
            s.close()
EOF
