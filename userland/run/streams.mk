# SPDX-License-Identifier: GPL-2.0
# ssi-streams holds the proxy endpoints of connections whose other end is on another node.
$(call prog,ssi-streams,$(sort $(wildcard userland/run/streams/*.c userland/run/streams/*/*.c)),$(O)/obj/ckpt/home_listeners.o $(addprefix $(O)/obj/userland/lib/,cgroup_root.o print.o table.o data_dirs.o empty_messages.o handed.o ipsec.o jsonline.o lo_settings.o log.o loopback.o netdclient.o nl.o node_names.o streams.o tls.o unix_peer.o visitors.o) -lssl -lcrypto -ljansson -lmnl -lbpf -lelf -lz)
INSTALL_BIN += $(O)/bin/ssi-streams
