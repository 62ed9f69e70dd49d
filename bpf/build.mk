# SPDX-License-Identifier: GPL-2.0
# The data path programs: several objects that share their maps, linked into one skeleton, dip.skel.h.

DIP_BPF := datapath/dip_xdp datapath/dip_tc datapath/dip_sk ports/port_hooks ports/source_ports datapath/dip_tables
DIP_BPF_OBJS := $(DIP_BPF:%=$(O)/bpf/%.tmp.o)
DEPFILES += $(DIP_BPF_OBJS:.o=.d)
SKELS += $(O)/bpf/dip.skel.h
ALL += $(O)/bpf/dip.bpf.o

$(DIP_BPF_OBJS): $(O)/bpf/%.tmp.o: bpf/%.bpf.c $(O)/flags
	$(call say,BPF,$@)
	@mkdir -p $(@D)
	$(Q)$(compile_bpf)
$(O)/bpf/dip.bpf.o: $(DIP_BPF_OBJS)
	$(call say,BPF-LD,$@)
	$(Q)$(BPFTOOL) gen object $@ $^
$(O)/bpf/dip.skel.h: $(O)/bpf/dip.bpf.o
	$(call say,SKEL,$@)
	$(Q)$(BPFTOOL) gen skeleton $< name dip >$@.new && mv $@.new $@

# The programs that each migration loads have light skeletons; see userland/lib/bpf/light_skeleton.h.
SKELS += $(patsubst %,$(O)/bpf/%.lskel.h,aio_requests deadlines exited file_writes listener_users names open_sockets passing remapped shared_files task_state tcp_connections unix_aliases unix_events worker_state)
$(O)/bpf/%.lskel.h: $(O)/bpf/%.bpf.o bpf/build.mk
	$(call say,SKEL,$@)
	$(Q)$(BPFTOOL) gen skeleton --use-loader $< name $* >$@.new
	$(Q)echo "#define $*_DIGEST \"$$(sha256sum <$@.new | cut -c1-16)\"" >>$@.new && mv $@.new $@

# LSM programs for port claims. They need ssi_core and BPF LSM.
$(call bpf_obj,bpf/ports/claim_hooks.bpf.c)

# The filter of `ssi-run --listen`.
$(call bpf_obj,bpf/ports/listen_filter.bpf.c)

# Socket selection for SO_REUSEPORT groups.
$(call bpf_obj,bpf/ports/choose_sock.bpf.c)

# Iterator over TCP handshakes in progress.
$(call bpf_obj,bpf/migrate/handshakes.bpf.c)

# Lists and restores the ECN mode of TCP connections.
$(call bpf_obj,bpf/migrate/tcp_ecn.bpf.c)

# Probe that detects memory moved by mremap().
$(call bpf_obj,bpf/migrate/remapped.bpf.c)

# Blocks the loopback connections of an application during a migration.
$(call bpf_obj,bpf/migrate/lo_block.bpf.c)

# Keeps the second socket of a migrating connection from sending.
$(call bpf_obj,bpf/migrate/socket_fence.bpf.c)

# Redirects loopback connections whose ends are on two nodes.
$(call bpf_obj,bpf/loopback/loopback.bpf.c)

# Recreates the loopback connections that a migrated listener had not accepted.
$(call bpf_obj,bpf/loopback/loopback_pending.bpf.c)

# Refuses a localhost port that is bound on another node.
$(call bpf_obj,bpf/loopback/loopback_bind.bpf.c)

# Access control for UNIX sockets of applications away from their home node.
$(call bpf_obj,bpf/loopback/unix_access.bpf.c)

# Replaces the names of UNIX sockets that no mount can provide.
$(call bpf_obj,bpf/loopback/unix_aliases.bpf.c)

# Reports changes of the names of UNIX sockets.
$(call bpf_obj,bpf/loopback/unix_events.bpf.c)

# Iterator over the credentials of listening UNIX sockets.
$(call bpf_obj,bpf/loopback/listener_users.bpf.c)

# Iterator over zero-length messages queued in a UNIX socket.
$(call bpf_obj,bpf/migrate/empty_messages.bpf.c)

# Iterator over the open sockets of a process.
$(call bpf_obj,bpf/migrate/open_sockets.bpf.c)

# Reports the remaining time of the system calls that a dump interrupts.
$(call bpf_obj,bpf/migrate/deadlines.bpf.c)

# Iterator that counts the Linux AIO requests in flight.
$(call bpf_obj,bpf/migrate/aio_requests.bpf.c)

# Reports the ranges that an application writes to its files.
$(call bpf_obj,bpf/files/file_writes.bpf.c)

# Iterators over the attributes of threads and mappings.
$(call bpf_obj,bpf/migrate/task_state.bpf.c)

# Iterators that find the files which an application shares with other processes.
$(call bpf_obj,bpf/migrate/shared_files.bpf.c)

# Iterators over the child processes that are migrated without CRIU.
$(call bpf_obj,bpf/migrate/worker_state.bpf.c)

# Iterator that exports the TCP connections of a process.
$(call bpf_obj,bpf/migrate/tcp_connections.bpf.c)

# Iterator over the connections in the accept queue of a UNIX socket.
$(call bpf_obj,bpf/migrate/accept_queue.bpf.c)

# Records the UNIX sockets that pass descriptors between programs.
$(call bpf_obj,bpf/migrate/passing.bpf.c)

# Remembers the PID namespaces of exited processes, for ssi-tmpwatch.
$(call bpf_obj,bpf/migrate/exited.bpf.c)

# Reports the deletions, renames and links of applications, for ssi-tmpwatch.
$(call bpf_obj,bpf/files/names.bpf.c)
