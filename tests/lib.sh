# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for test scripts. Load them with: . "${TEST_TOP:?}/tests/lib.sh"
#
#   assert CMD...                    fail unless CMD succeeds
#   assert_fails STATUS CMD...       fail unless CMD exits with STATUS
#   assert_eq GOT WANTED [WHAT]      fail unless the values are equal, and print both
#   assert_match STRING REGEX [WHAT] fail unless STRING matches REGEX
#   CMD | has GREP-ARGUMENTS         succeed if the output has a matching line
#   CMD | lacks GREP-ARG... succeed if CMD succeeds and prints no matching line; print the lines that match
#   wait_for WHAT SECONDS CMD...     retry CMD until it succeeds. SECONDS should suffice on an idle
#                                    machine; the timeout is SLACK (default 5) times that
#   fail MESSAGE                     print the message and source location, and end the test
#   skip WHAT                        skip the test; WHAT names the missing prerequisite
#   full                             succeed under `make check-full`, where tests run at full size
#   by_size CHECK FULL SOAK          print the value for `make check`, `check-full` or `soak`
#   waive WHY                        omit an assertion that a slow machine has made meaningless. The
#                                    test continues, and counts as skipped unless it fails
#   parts NAME...                    set the array PARTS to the parts that should run. With the
#                                    directive "# parts", the runner starts the script once for each
#   need PROGRAM...                  skip the test unless these programs are installed
#   layer PACKAGE...                 add check-full packages (mk/packages.txt) as an overlay to
#                                    the nodes that are created afterwards
#   step MESSAGE                     write a headline to the log
#   at_exit CMD                      run CMD when the test exits, in reverse order of registration
#   tmpdir                           create the private directory $TMP and remove it on exit
#
# The script stops at the first failing command and prints its location.
set -euo pipefail

TEST_NAME=$(basename "$0" .sh)
case $0 in *tests/net/*/*) TEST_NAME=$(basename "$(dirname "$0")")-$TEST_NAME ;; esac
# A test that executes another test's script must not share that test's cluster directory.
TEST_NAME=${RUNNER_NAME:-$TEST_NAME}
unset RUNNER_NAME
# A test that runs beside another variant of itself needs its own directories.
TEST_NAME+=${TEST_VARIANT:+-$TEST_VARIANT}
TEST_TOP=${TEST_TOP:-$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)}
TEST_O=${O:-build}
case $TEST_O in /*) ;; *) TEST_O=$TEST_TOP/$TEST_O ;; esac
VMDIR=${VMDIR:-$TEST_O/vm}
case $VMDIR in /*) ;; *) VMDIR=$TEST_TOP/$VMDIR ;; esac
PATH=$TEST_O/bin:$PATH
_at_exit=()
_said='' _running='' _waived=''

_place()
{
	local i
	for ((i = 1; i < ${#FUNCNAME[@]}; i++)); do
		[ "${BASH_SOURCE[i]}" = "${BASH_SOURCE[0]}" ] && continue
		echo "${BASH_SOURCE[i]##*/}:${BASH_LINENO[i - 1]}"
		return
	done
}

_ended()
{
	local rc=$? command=$BASH_COMMAND i
	trap - EXIT ERR
	# shellcheck disable=SC2016 # the literal text of cluster() in tests/net/lib.sh
	[ "$command" != '"$CLUSTER" "$@"' ] || command=${_running:0:300}
	# Report commands that fail inside a function here. Functions do not inherit the ERR trap, because
	# its message would end up in output that tests capture.
	case $rc in 0 | 77 | 130) ;; *) [ -n "$_said" ] || echo "FAIL near $(_place): '$command' exited with $rc" >&2 ;; esac
	set +e
	for ((i = ${#_at_exit[@]} - 1; i >= 0; i--)); do
		eval "${_at_exit[i]}"
	done
	[ $rc != 0 ] || [ -z "$_waived" ] || skip "a faster machine: $_waived"
	exit $rc
}

fail() { _said=1; echo "FAIL $(_place): $*" >&2; exit 1; }
skip() { echo "needs $*"; exit 77; }
step() { echo "== $*"; }
full() { [ "${FULL-}" = 1 ]; }
by_size() { if [ "${SOAK-}" = 1 ]; then echo "$3"; elif full; then echo "$2"; else echo "$1"; fi; }
waive() { _waived=$*; }
at_exit() { _at_exit+=("$*"); }

# The runner asks for the list with PART='?'.
parts()
{
	[ "${PART-}" != '?' ] || { printf '%s\n' "$@"; exit 0; }
	PARTS=("$@")
	[ -z "${PART-}" ] || PARTS=("$PART") TEST_NAME+=-${PART//\//-}
	unset PART
}

need()
{
	local program
	for program; do
		command -v "$program" >/dev/null || skip "the program $program"
	done
}

# Install packages and copy the changed files to $LAYER. The installation runs in a fresh overlay on the tree, so a
# layer also has the dependencies that it shares with an earlier one.
layer()
{
	local package name=$* log=$TEST_O/log/layer.log lock
	[ ${#name} -le 64 ] || name=$1-$(cksum <<<"$name" | cut -d' ' -f1) # a mount option has at most 255 bytes
	export LAYER=$TEST_O/layer/${name// /+}
	[ ! "$LAYER" -nt /.netssi-tree ] || return 0
	# Another test may be installing packages, possibly the same ones.
	mkdir -p "$TEST_O/layer"
	exec {lock}>"$TEST_O/layer/lock"
	flock "$lock"
	[ ! "$LAYER" -nt /.netssi-tree ] || { exec {lock}>&- && return 0; }
	for package; do
		grep -Eq "^${package}[[:space:]]+full[[:space:]]" "$TEST_TOP/mk/packages.txt" || fail "mk/packages.txt does not list $package as full"
	done
	rm -rf --one-file-system "$LAYER" "$LAYER.new"
	mkdir -p "$LAYER.new" "${log%/*}"
	TREE=${BASE:-${TREE-}} "$TEST_TOP/scripts/tree" run --bind "$TEST_O" "$TEST_TOP/tests/make-layer" "$LAYER.new" "$@" >"$log" 2>&1 ||
		fail "apt-get could not install $*; see $log and check the network"
	mv "$LAYER.new" "$LAYER"
	touch "$LAYER"
	exec {lock}>&-
}

tmpdir()
{
	TMP=$(mktemp -d)
	at_exit "rm -rf --one-file-system '$TMP'"
}

assert() { "$@" || fail "'$*' exited with $?"; }

assert_fails()
{
	local want=$1 rc=0
	shift
	"$@" || rc=$?
	[ "$rc" = "$want" ] || fail "'$*' exited with $rc, expected $want"
}

assert_eq() { [ "$1" = "$2" ] || fail "${3:-value}: got '$1', expected '$2'"; }

assert_match() { [[ $1 =~ $2 ]] || fail "${3:-value}: '$1' does not match '$2'"; }

# Read all input. grep -q would exit early and kill the writer with SIGPIPE, which is a failure under
# pipefail.
has() { [ "$(grep -c "$@")" != 0 ]; }

# The caller's pipefail reports the failure of the command that feeds this.
lacks()
{
	local status=0
	grep "$@" || status=$?
	[ $status = 1 ]
}

# Polling takes CPU time from the work that the test waits for, so the pause grows with the wait so far, in ms.
_pause_after()
{
	local ms=$(($1 / 10)) least=50 most=300
	[[ ${CLUSTER-} != */vm/cluster ]] || least=400 most=1000
	sleep $((ms < least ? least : ms > most ? most : ms))e-3
}

wait_for()
{
	local what=$1 seconds=$(($2 * ${SLACK:-5})) _begun=${EPOCHREALTIME//[!0-9]/} _waited
	shift 2
	until "$@"; do
		_waited=$(((${EPOCHREALTIME//[!0-9]/} - _begun) / 1000))
		[ $_waited -lt $((seconds * 1000)) ] || fail "timed out after $seconds s waiting for: $what"
		_pause_after $_waited
	done
}

_failed() { _said=1; echo "FAIL $(_place): '$2' exited with $1" >&2; }

trap _ended EXIT
trap '_failed $? "$BASH_COMMAND"' ERR
trap 'exit 130' INT TERM HUP
