#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that a container on podman's bridge network reaches a server on any node through the VIP, and stays
# connected while the server migrates.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer podman crun netavark
cluster_up
cluster_vip
long_lease

# The container's root has only the node's /usr, so no image is needed.
on n1 sh -ec 'mkdir -p /run/box/usr; cd /run/box; ln -s usr/bin usr/lib usr/lib64 .'
podman()
{
	on n1 podman --root /run/podman --storage-driver vfs --cgroup-manager cgroupfs --events-backend none \
		run --rm -i --network bridge --cgroups disabled --ulimit host -v /usr:/usr:ro --rootfs /run/box "$@"
}

step "the container connects to a server on another node"
redis n2
wait_for "the server answers" 20 answers
coproc SESSION { podman redis-cli -h $VIP; }
id=$(in_session CLIENT ID)
cli CLIENT LIST ID "$id" | has ' addr=10.77.0.1:'
on n1 ip link show podman0

step "it stays connected, and new containers connect, wherever the server runs"
for node in n1 n3 n1 n2; do
	on n1 netctl migrate redis-server $node
	assert_eq "$(in_session CLIENT ID)" "$id" "the container's connection on $node"
	assert_eq "$(podman redis-cli -h $VIP PING </dev/null)" PONG "a new connection on $node"
done
