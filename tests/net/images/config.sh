#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 300
# Run images with unusual configurations under Debian's podman and under ssi-run, and compare the output.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/images/lib.sh"
layer podman crun netavark
cluster_up 1
cluster_vip 1
long_lease
tmpdir
images_begin

root=$SHARE/root
root_begin "$root"
install -d -o 5 -g 6 -m 750 "$root/owned"
ln -s owned "$root/link"
ln -s ../absent/target "$root/var/dangling"
root_pack "$root" "$SHARE/layout:plain"
root_begin "$root"
rm "$root"/etc/{passwd,group}
root_pack "$root" "$SHARE/layout:nameless"

rows=0 differences=0 base=plain
derive()
{
	image=$IMAGES:row$((++rows))
	image_derive "$SHARE/layout:$base" "row$rows" "$1"
}

expect()
{
	[ "$1" != "$2" ] || return 0
	echo "DIFFERENT: $3: got '$1' instead of '$2'; $(tail -n 2 "$TMP/err")"
	differences=$((differences + 1))
}

own() { on n1 ssi-run --image "$image" "$@" </dev/null 2>>"$TMP/err" || echo refused; }

# agree CONFIG [OPTION VALUE] [ARG...]
agree()
{
	local options=() args=("${@:2}") wanted
	[[ ${2-} != --* ]] || options=("$2" "$3") args=("${@:4}")
	derive "$1"
	wanted=$(podman "${options[@]}" "$image" "${args[@]}" 2>"$TMP/err" || echo refused)
	expect "$(own "${options[@]}" -- "${args[@]}")" "$wanted" "$*"
}

# prints CONFIG WORDS ARG...: for what podman refuses, or does differently from Docker.
prints()
{
	derive "$1"
	expect "$(own -- "${@:3}" | xargs)" "$2" "$1"
}

step "Entrypoint and Cmd"
agree '{"Entrypoint": [""], "Cmd": ["echo", "default"]}'
agree '{"Entrypoint": [""], "Cmd": ["echo", "default"]}' echo given
agree '{"Entrypoint": [], "Cmd": ["echo", "default"]}'
agree '{"Entrypoint": ["echo", "entry"], "Cmd": null}'
agree '{"Entrypoint": ["printf", "<%s>", ""], "Cmd": [""]}'
agree '{"Entrypoint": null, "Cmd": [""]}'
both='{"Entrypoint": ["echo", "entry"], "Cmd": ["echo", "default"]}'
agree "$both" --entrypoint '' echo given
agree "$both" --entrypoint ''
agree "$both" --entrypoint '[""]' echo given
agree "$both" --entrypoint '[]'

step "the case of a field's name does not matter"
agree '{"entrypoint": ["sh", "-c"], "cmd": ["echo $A $PWD $(id -u) $(ls -d /v)"], "env": ["A=1"], "workingdir": "/tmp",
	"USER": "server", "volumes": {"/v": {}}}'

step "Volumes"
show=(stat -Lc '%n %F %u %g %a')
agree '{"Volumes": {"/new": {}, "/a/b/c/d": {}, "/a/b/": {}, "/link/below": {}, "/owned": {}}, "User": "server", "WorkingDir": "/new"}' \
	--user 5 "${show[@]}" . /a/b /a/b/c/d /owned /owned/below
agree '{"Volumes": {"relative/dir": {}, "/x/../y": {}}, "User": "7:8"}' "${show[@]}" /relative/dir /y
prints '{"Volumes": {"/var/dangling": {}}, "User": "server"}' '999 755' stat -c '%u %a' /absent/target

step "WorkingDir"
for dir in /new/dir/ /new/../other/. /link/new /etc/passwd; do
	agree '{"WorkingDir": "'$dir'", "User": "server"}' sh -c 'pwd -P; stat -c "%u %g %a" .'
done
prints '{"WorkingDir": "relative"}' /relative pwd -P
prints '{"WorkingDir": "/var/dangling"}' /absent/target pwd -P

step "User and Env"
identity=(sh -c 'id -u; id -G; echo "$HOME"')
for user in server: :extra server:0 0999; do
	agree '{"User": "'$user'"}' "${identity[@]}"
done
base=nameless agree '{"User": "7"}' "${identity[@]}"
base=nameless prints '{"User": "root"}' '0 0 /' "${identity[@]}"
agree '{"Env": ["A=1", "A=2", "B==", "HOME=", "PATH=/none", "PATH=/bin"]}' sh -c 'echo "$A $B $HOME $PATH"'

step "volumes above and below a data directory, at a file, and in /sys"
derive '{"Volumes": {"/a": {}, "/a/b/c": {}, "/etc/passwd": {}, "/sys/fs/cgroup": {}, "/var/dangling": {}}, "User": "server"}'
on n1 sh -c 'mkdir -p /srv/empty /srv/used /srv/linked && touch /srv/used/file'
for dir in empty used; do
	expect "$(own --data /srv/$dir:/a/b sh -c 'touch /a/file /a/b/c/file && id -un')" server "--data /srv/$dir"
done
expect "$(own --data /srv/linked:/var/dangling touch /absent/target/file; on n1 ls /srv/linked)" file "--data at a dangling link"

step "StopSignal"
for row in SIGRTMAX-2=62 rtmin+3=37 SIGIOT=6 IO=29 10=10; do
	derive '{"StopSignal": "'${row%=*}'"}'
	own --detach --name app sh -c 'trap "echo stopped by $0 >&2; exit" $0; sleep 1d & echo ready $0; wait' "${row#*=}"
	wait_for "the start" 10 logged app "ready ${row#*=}"
	stop app
	expect "$(on n1 grep -c "stopped by ${row#*=}" /run/netssi/log/app.log)" 1 "$row"
done

step "Healthcheck"
derive '{"Healthcheck": {"Test": ["NONE"]}}'
expect "$(own --health-from-image echo runs)" runs NONE
derive '{"Shell": ["env", "OWN=shell", "sh", "-c"], "healthcheck": {"test": ["CMD-SHELL", "touch /tmp/$OWN"], "interval": 100000000}}'
expect "$(own --health-from-image sh -c 'for i in $(seq 200); do ls /tmp/shell && break; sleep 0.1; done')" /tmp/shell "Docker's SHELL"
assert_eq $differences 0 "the number of differences"
