#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Unmodified scp, sftp, git and Ansible work through ssi-rsh, on nodes without sshd.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/exec/lib.sh"
layer ansible-core git openssh-client openssh-sftp-server
cluster_up 2
cluster_form 2
exec_begin
head -c 3000000 /dev/urandom >"$SHARE/data"

step "scp with both protocols, and sftp"
for option in -q -O; do
	run 0 on n1 scp $option -S ssi-rsh /share/data "root@n2:/tmp/data$option"
	run 0 on n1 scp $option -S ssi-rsh "n2:/tmp/data$option" "/share/back$option"
	cmp "$SHARE/data" "$SHARE/back$option"
done
echo 'put /share/data /tmp/put' | on n1 sftp -S ssi-rsh -b - n2
on n2 cmp /share/data /tmp/put

step "git, also with a port in the URL"
on n2 git init -q --bare -b main /tmp/repo
on n1 env GIT_SSH_COMMAND='ssi-rsh -i /dev/null' sh -ec 'cd /tmp; git clone -q ssh://root@n2:22/tmp/repo; cd repo
	git -c user.name=a -c user.email=a@example.invalid commit -q --allow-empty -m first
	git push -q origin HEAD:main' </dev/null
assert_eq "$(on n2 git -C /tmp/repo log --format=%s)" first

step "Ansible, with the settings of the manual"
cat >"$SHARE/play.yml" <<'EOF'
- hosts: all
  gather_facts: false
  tasks:
    - copy: {src: /share/data, dest: /tmp/copied}
    - meta: reset_connection
    - shell: cmp /share/data /tmp/copied && hostname >/share/ansible
EOF
mapfile -t settings < <(sed -n 's/^    export \(ANSIBLE_\)/\1/p' "$TEST_TOP/docs/how-to/run-commands.md")
ansible() { on n1 env LANG=C.UTF-8 HOME=/root "${settings[@]}" "$@"; }
run 0 ansible ansible-playbook -i n2, /share/play.yml
assert_eq "$(cat "$SHARE/ansible")" n2
run 4 ansible ansible -i n2, -u nobody -m raw -a true all
assert_match "$out" 'only as root'

step "a node without an SFTP server"
on n2 rm /usr/lib/openssh/sftp-server
run 255 on n1 scp -S ssi-rsh /share/data n2:/tmp/
assert_match "$err" 'n2 has no sftp-server; install openssh-sftp-server'
