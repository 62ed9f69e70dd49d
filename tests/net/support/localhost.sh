# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for tests of where localhost leads. They need tests/net/lib.sh and `cluster_up`. A NAME is a TCP
# port, ADDRESS:PORT, PORT/6 (on ::1), PORT/udp or a socket path. A path that ends in .dgram is a datagram socket.
#
#   serve NODE NAME...    start a server outside ssi-run that answers with the node's name
#   unserve NODE NAME     stop the server that was started with NAME first
#   reach NODE NAME...    print the answers that an ordinary program on NODE gets, or "-" for no answer
#   probe APP PORT [OPTION...] [-- NAME...]
#                         start an application on n1 that serves each NAME, and connect `ask` to it
#
# The application understands `ask new NAME...` (connect, print the answers and close), `ask hold NAME...`
# (the same, but keep the connections or use those already kept) and `ask drop NAME...` (close them).
cp "$TEST_TOP/tests/net/support/relay/localhost.py" "$NETDIR/share/"

reach() { on "$1" python3 /share/localhost.py reach "${@:2}"; }
reaches() { [ "$(reach "$1" "${@:3}")" = "$2" ]; }
gets() { [ "$(ask new "${@:2}")" = "$1" ]; }

serve()
{
	on "$1" setsid -f python3 /share/localhost.py serve "$@" </dev/null >/dev/null
	wait_for "the server on $1" 30 reaches "$1" "$1" "${@: -1}"
}

unserve()
{
	on "$1" pkill -f "^python3 /share/localhost.py serve $1 $2"
	wait_for "the server on $1 exits" 30 on "$1" sh -c "! pgrep -f '^python3 /share/localhost.py serve $1 $2'"
}

probe()
{
	local app=$1 port=$2 options=()
	shift 2
	while [ $# != 0 ] && [ "$1" != -- ]; do
		options+=("$1")
		shift
	done
	on n1 ssi-run --detach --name "$app" "${options[@]}" python3 /share/localhost.py probe "$port" "$app" "${@:2}"
	wait_get n1 "ports :$port" length 1 30
	wait_for "$app accepts clients" 30 on client nc -z -w 5 "$VIP" "$port"
	talk_to "$app" "$port"
}
