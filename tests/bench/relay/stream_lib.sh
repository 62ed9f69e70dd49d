# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The cluster and the programs for the parts of the suite `stream`. A client is named after its directory in /share.
# shellcheck disable=SC2154
ENDS=/share/stream-ends
share=$NETDIR/share
cluster=true # until a part has started one

on() { "$cluster" exec "$1" -- "${@:2}"; }
spawn() { on "$1" setsid -f "${@:2}" </dev/null >/dev/null 2>>"$share/errors"; }

cleanup()
{
	[ "${rc:-0}" = 0 ] || tail -n 5 "$share/errors" "$NETDIR"/log/n[12]/netd.log 2>/dev/null || :
	"$cluster" down 2>/dev/null || :
}

until_true()
{
	local what=$1 end=$((SECONDS + 120))
	shift
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $end ] || die "timed out waiting for: $what"
		read -rt 0.05 <>"$NETDIR/idle" || : # Nothing writes to this FIFO. Unlike sleep, it starts no process.
	done
}
listens() { on "$1" ss -Hlntux | grep "[: ]${2##*:} " >/dev/null; } # NODE ADDRESS
exposed() { on n2 netctl vips -j | jq -e '.[0].addr'; }

# form NODES [COMMAND...]: replace the cluster by a new one, started through COMMAND. Only n1 and n2 run netd.
form()
{
	cleanup
	cluster=$top/tests/net/cluster
	NETD=0 "${@:2}" "$cluster" up --nodes "$1" --owner $$ >/dev/null
	"${@:2}" "$cluster" netd n1 start
	"${@:2}" "$cluster" netd n2 start
	on n1 netctl init >/dev/null
	on n1 netctl set lease_ms 60000 >/dev/null # A busy node must not count as failed.
	on n1 netctl token | on n2 netctl join 10.77.0.1 --token-file - >/dev/null 2>&1
	on n1 netctl vip add 10.77.0.100/24 >/dev/null 2>&1
	until_true "the VIP on n2" exposed
	cp "$O/bin/stream-ends" "$share/"
}

# packages NAME...: print the directory of a layer with these Debian packages.
packages()
(
	TEST_O=$O TEST_TOP=$top
	. "$top/tests/lib.sh"
	layer "$@" >&2
	echo "$LAYER"
)

# start_job CLIENT JOB N, finish_job CLIENT, job CLIENT JOB N: run a job of stream-ends, and set $figure.
start_job()
{
	rm -f "$share/$1/result"
	echo "$2 $3" >"$share/$1/job.new"
	mv "$share/$1/job"{.new,}
}
finish_job()
{
	until_true "a result of $1" test -e "$share/$1/result"
	read -r figure <"$share/$1/result"
}
job() { start_job "$@" && finish_job "$1"; }

# server NODE ADDRESS
server()
{
	spawn "$1" $ENDS serve "$2"
	until_true "the server at $2" listens "$1" "$2"
}

# client NODE CLIENT ADDRESS: start a client without netssi.
client()
{
	mkdir -p "$share/$2"
	spawn "$1" $ENDS call "$3" "/share/$2"
}

# application CLIENT ADDRESS: start a client as an application on n1. For "-", also start a server on two pipes.
application()
{
	mkdir -p "$share/$1"
	if [ "$2" = - ]; then
		# shellcheck disable=SC2016
		spawn n1 bash -c 'coproc { exec setsid $0 serve -; }
			exec 3<&${COPROC[0]} 4>&${COPROC[1]}
			exec ssi-run --name $1 $0 call - /share/$1 <&3 >&4 3<&- 4>&- 2>/dev/null' $ENDS "$1"
	else
		on n1 ssi-run --detach --name "$1" $ENDS call "$2" "/share/$1" >/dev/null
	fi
	job "$1" trips 1
}

migrate() { on n1 netctl migrate "$1" "$2" >/dev/null 2>>"$share/errors"; }

# alternate COMMAND...: run the commands in turns. Each sets $figure. Set figures[I] to the list of all figures of
# the Ith command, and medians[I] to their median.
alternate()
{
	local round i commands=("$@")
	figures=() medians=()
	for ((round = 0; round < rounds; round++)); do
		for i in "${!commands[@]}"; do
			${commands[i]}
			figures[i]+=${figures[i]:+ }$figure
		done
	done
	for i in "${!commands[@]}"; do medians[i]=$(median "${figures[i]}"); done
}

# ratio_row NAME VALUE UNIT BASELINE-NAME BASELINE [OPERATOR TARGET]
ratio_row()
{
	local ratio met=null
	ratio=$(calc %.2f "$2 / $5")
	[ -z "${7-}" ] || met=$(holds "$ratio $6 $7")
	row "${@:1:5}" "$ratio" "${7:-null}" "$met"
}
