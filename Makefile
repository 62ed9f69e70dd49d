# SPDX-License-Identifier: GPL-2.0
#
# netssi: single-system-image networking for Linux clusters. `make help` lists the targets.
#
# Everything is built in a Debian 13 root file system, called the tree (build/tree, see scripts/tree). When
# run outside the tree, make creates it (as root) and re-executes itself inside. A Debian 13 machine with
# all build packages from mk/packages.txt builds `all` and `install` natively. All output goes to $(O).
#
# The build is non-recursive. Each directory adds a fragment DIR/build.mk, which may use these macros:
#
#   $(call prog,NAME,SRCS,LIBS)         program $(O)/bin/NAME; LIBS: -lfoo or $(O)/lib/foo.a
#   $(call prog_static,NAME,SRCS,LIBS)  statically linked program
#   $(call lib,NAME,SRCS)               static library $(O)/lib/NAME.a
#   $(call bpf_obj,SRC.bpf.c)           $(O)/bpf/SRC.bpf.o and the skeleton $(O)/bpf/SRC.skel.h
#                                       (#include "SRC.skel.h"), built before any C object
#   $(call gtest,NAME,SRCS,LIBS)        unit test $(O)/tests/NAME from .c and .cc files, with ASan,
#                                       UBSan and gtest's main(); added to UNIT_TESTS. In LIBS, use
#                                       $(O)/asan/NAME.a, the instrumented $(O)/lib/NAME.a
#
# Paths are relative to the top directory. The include path is the top directory, include/, include/uapi/
# and $(O)/bpf. Header dependencies are tracked automatically. To add flags for one object:
#   $(O)/obj/userland/netd/foo.o: CFLAGS += -DBAR
#
# Fragments append (+=) to these lists:
#   ALL                                 targets of `make all` (prog and lib add theirs)
#   INSTALL_BIN INSTALL_SBIN INSTALL_LIBEXEC
#                                       files for $(prefix)/bin, sbin and libexec/netssi
#   INSTALL_UNITS INSTALL_MAN INSTALL_COMPLETION
#                                       systemd units, man pages (name.8) and bash completions
#   INSTALL_OTHER                       any other file, as MODE:FILE:DESTINATION
#   INSTALL_LINKS                       symbolic links, as TARGET:DESTINATION
#   CLUSTER_PROGRAMS                    programs that the test clusters need besides the installation
#   NET_TESTS VM_TESTS DEBUG_TESTS      scripts for `check-net`, `check-vm` and `check-debug`
#   BENCH_SUITES                        suite names; `make bench SUITE=x` runs tests/bench/*/x
#   LINT                                additional targets of `make lint`

# With ARCH=arm64 on the command line, the programs are cross-compiled; see mk/cross.mk.
ARCH := amd64
$(if $(filter amd64 arm64,$(ARCH)),,$(error unknown architecture '$(ARCH)'; use ARCH=amd64 or ARCH=arm64))
CROSS := $(if $(filter arm64,$(ARCH)),aarch64-linux-gnu-)
O ?= build$(if $(CROSS),/$(ARCH))
override O := $(patsubst %/,%,$(O))
TREE ?= build/tree
V ?= 0
W ?= $(if $(CI),error)
prefix ?= /usr/local
libdir ?= $(prefix)/lib
DESTDIR ?=
MANIFEST ?= $(O)/manifest
SUITE ?=
JOBS ?= $(shell nproc)

MAKEFLAGS += --no-builtin-rules --no-builtin-variables --no-print-directory
SHELL := /bin/bash
.SUFFIXES:
.DELETE_ON_ERROR:
.DEFAULT_GOAL := all
Q := $(if $(filter 1,$(V)),,@)

CHECKS := check check-full check-unit check-fuzz check-net check-vm check-debug soak
HOST_GOALS := help deps tree clean distclean install uninstall
GOALS := $(or $(MAKECMDGOALS),all)

# $(call selected,NAMES) is not empty if this run has one of these tests, which only check-full runs by default.
selected = $(if $(TESTS),$(filter $1,$(TESTS) $(notdir $(TESTS))),$(filter check-full,$(GOALS)))

.PHONY: all $(HOST_GOALS) $(CHECKS) check-status check-forecast demo bench lint format manifest stage releases

# ---- Detect the environment: inside the tree, native Debian 13, or outside ----
INSIDE := $(wildcard /.netssi-tree)
ifeq ($(INSIDE),)
ifeq ($(CROSS)$(filter-out all install uninstall,$(GOALS)),)
INSIDE := $(shell scripts/native ready 2>/dev/null && echo native)
endif
# check-status and check-forecast only read the lists of tests, so they need neither the tree nor root.
ifeq ($(filter-out check-status check-forecast,$(GOALS)),)
INSIDE := lists
else ifneq ($(filter check-status,$(GOALS)),)
$(error run make check-status without other targets)
endif
endif
ifneq ($(GOALS),check-full)
$(if $(and $(COMMIT),$(filter command,$(origin COMMIT))),$(error COMMIT works only with make check-full))
override COMMIT :=
endif

$(if $(filter-out namespaces guests,$(IN))$(word 2,$(IN)),$(error IN=$(IN) is not a part of check-full; use IN=namespaces or IN=guests))

include mk/releases.mk

help:
	@echo 'make                 build everything'
	@echo 'sudo make demo       live-migrate a service behind a virtual IP, in namespaces (VM=1: in VMs; FULL=1: more steps; KEEP=1 keeps the cluster)'
	@echo 'sudo make check      run lint and the standard tests of every suite (at most 20 minutes once built)'
	@echo 'sudo make check-full run the tests at full size and record the results, in two parts of at most 150 minutes;'
	@echo '                     IN=namespaces|guests runs one part, BUDGET=MINUTES runs only the most overdue tests,'
	@echo '                     RESUME=1 omits those that have passed, and COMMIT=X tests a commit in a separate checkout'
	@echo 'make check-status    list the tests that have no recorded pass, or none since SINCE=COMMIT'
	@echo 'make check-forecast  print the expected time of both parts of check-full, and fail above the limit'
	@echo 'make check-unit      run the unit tests (seconds)'
	@echo 'sudo make check-net  run the cluster tests in network namespaces on the host kernel'
	@echo 'sudo make check-vm   run the cluster tests in VMs on the stock Debian 13 kernel'
	@echo 'sudo make check-debug test the modules on a kernel with KASAN, lockdep and kmemleak (built on first use)'
	@echo 'sudo make soak       run the long repetitions, such as 3,000 random migrations and 500 random faults (hours; SEED=N)'
	@echo 'make check-fuzz      fuzz the input from peers, programs and disk (FUZZ_SECONDS=N per fuzzer)'
	@echo 'sudo make bench      run the benchmarks, or one with SUITE=guests|repair|steer|kddm|dip|migrate|stream|relayed|groups|idle|setup|plan|balance|exec|image|short_circuit|tmpfiles|queue|services|volume|size|curve|workers|shadow'
	@echo 'make lint            run the formatting, static and layering checks; make format FILES="..." reformats files'
	@echo 'make docs            update the generated parts of the manual; make lint fails if they are stale'
	@echo 'sudo make deps       install the build and runtime dependencies, with GCC 16 in /opt/gcc-16 (Debian 13)'
	@echo 'sudo make install    install under DESTDIR and prefix ($(prefix)); uninstall removes the files, and with PURGE=1 the stored state'
	@echo 'sudo make deb        build Debian packages in $(O)/deb'
	@echo 'sudo make bundle     build a tar archive, a deb and an rpm for other distributions in $(O)/bundle'
	@echo 'sudo make tree       create or update the Debian 13 root file system used for builds and tests ($(TREE))'
	@echo 'make clean           remove the build output; distclean also removes the Debian 13 root file system'
	@echo
	@echo 'V=1 shows commands and all test output; O=DIR sets the output directory; TESTS="a b" selects tests;'
	@echo 'KDIR=DIR selects the kernel headers; W=error turns warnings into errors;'
	@echo 'SYSTEM=bookworm|sid runs check-net with the bundle on Debian 12 or unstable;'
	@echo 'ARCH=arm64 cross-compiles all, deb or bundle into build/arm64 (experimental; needs root)'

deps:
	@scripts/native install

tree:
	@TREE='$(TREE)' scripts/tree build

clean:
	$(Q)for dir in $(wildcard $(O)/vm $(O)/vms/*); do VMDIR=$$dir tests/vm/cluster down --quiet; done
	$(Q)[ ! -d $(O) ] || find $(O) -mindepth 1 -maxdepth 1 ! -name 'tree*' ! -name 'o-*' -exec rm -rf --one-file-system {} +

distclean: clean
	$(Q)rm -rf --one-file-system $(TREE) $(TREE).* $(O)

# ---- Outside the tree: run all other goals inside it ----
ifeq ($(INSIDE),)

export BUDGET COMMIT SINCE
# Any other setting may change what a test does, so its run does not count as one at full size.
NEUTRAL := BUDGET COMMIT IN RESUME SINCE TESTS O TREE V W JOBS LANES KEEP
settings := $(foreach v,$(filter-out $(NEUTRAL),$(.VARIABLES)),$(if $(filter command,$(origin $v)),$v))
other_size = $(strip $(foreach v,$(sort $(settings) SYSTEM NODES SEED SLACK SLOW KDIR FUZZ_SECONDS SCHEDULES),$(if $($v),$v=$($v))))
RECORD = O='$(O)' OTHER_SIZE='$(other_size)' tests/record

FORWARD := $(filter-out $(HOST_GOALS),$(GOALS)) $(if $(filter install uninstall,$(GOALS)),manifest)
FORWARD := $(sort $(FORWARD))
letters := $(filter-out --%,$(firstword -$(MAKEFLAGS)))
flags := $(foreach f,k n s B,$(if $(findstring $f,$(letters)),-$f))
outside = $(filter-out $(CURDIR)/%,$(filter /%,$(abspath $(O)) $(abspath $(TREE)) $(KDIR) $(RESULTS_OF:%=%/tests)))

.PHONY: forward $(FORWARD)
$(filter-out manifest,$(FORWARD)): forward ; @:
manifest: forward ; @:
ifeq ($(COMMIT),)
forward: tree $(patsubst %,$(O)/%/Makefile,$(RELEASES)) $(if $(call selected,%drmaa-python %-jobs),$(O)/drmaa-python)
	+@unset MAKEFLAGS MFLAGS MAKELEVEL; TREE='$(TREE)' $(if $(filter check-full,$(GOALS)),$(RECORD) facts) \
		scripts/tree run $(outside:%=--bind %) \
		make --no-print-directory -j$(JOBS) $(flags) $(MAKEOVERRIDES) $(FORWARD); rc=$$?; \
		scripts/give-back $(O); exit $$rc
else
forward:
	+@unset MAKEFLAGS MFLAGS MAKELEVEL; $(RECORD) commit make --no-print-directory $(flags) \
		$(MAKEOVERRIDES) SINCE= COMMIT= O=build TREE='$(abspath $(TREE))' check-full; rc=$$?; \
		scripts/give-back $(O); exit $$rc
endif

# Debian has no package of this DRMAA client, and the tree has no micromamba.
$(O)/drmaa-python:
	$(Q)micromamba create -qy -p $(abspath $@) -c conda-forge --no-deps drmaa >/dev/null 2>&1 || \
		{ rm -rf $@; echo "micromamba is not installed or could not fetch drmaa-python; its test is skipped"; }

else # ---- Inside the tree, or native: the build rules ----

# scripts/unpack-gcc installs GCC 16. The modules use the kernel's compiler, and the BPF programs use clang.
CC := $(if $(CROSS),$(abspath $(O)),/opt)/gcc-16/bin/gcc-16
CXX := /opt/gcc-16/bin/g++-16
AR := $(CROSS)ar
# $(call need_gcc,VARIABLE) stops make unless that variable names GCC 16 or later.
need_gcc = $(if $(shell [ "$$($($1) -E -P -xc - <<<__GNUC__)" -ge 16 ] 2>/dev/null && echo yes),, \
	$(error $1=$($1) is not GCC 16 or later; leave $1 unset, and `sudo make tree` or `sudo make deps` installs that compiler))
$(foreach v,CC CXX,$(if $(filter command,$(origin $v)),$(call need_gcc,$v)))
MULTIARCH := $(or $(CROSS:-=),$(shell gcc -print-multiarch 2>/dev/null))
CLANG := clang
BPFTOOL := $(firstword $(wildcard /usr/sbin/bpftool /sbin/bpftool) bpftool)

WARN := -Wall -Wextra -Wmissing-prototypes -Wstrict-prototypes -Wno-unused-parameter \
	-Wno-missing-field-initializers $(if $(filter error,$(W)),-Werror)
INCLUDES := -I. -Iinclude -Iinclude/uapi -I$(O)/bpf
CPPFLAGS := $(INCLUDES) -D_GNU_SOURCE -MMD -MP
CFLAGS := -O2 -g -std=gnu23 -fno-strict-aliasing $(WARN)
# Debian's hardening flags, for installed programs. The last one removes glibc's demand to use results such as
# that of write(), which the code ignores where they make no difference. [[nodiscard]] stays in effect.
HARDEN := -D_FORTIFY_SOURCE=2 -fstack-protector-strong -fstack-clash-protection \
	$(if $(CROSS),-mbranch-protection=standard,-fcf-protection) -Wformat -Werror=format-security -D__warn_unused_result__=__unused__
# Keep the build path out of the binaries so that builds are reproducible.
ANYWHERE := -ffile-prefix-map=$(CURDIR)=.
CXXFLAGS := -O1 -g -std=gnu++23 $(filter-out -Wmissing-prototypes -Wstrict-prototypes,$(WARN))
SANITIZE := -fsanitize=address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer
LDFLAGS := -g -Wl,-z,relro,-z,now
BPF_TARGET := -target bpf -mcpu=v3
BPF_CFLAGS := -O2 -g $(BPF_TARGET) -D__TARGET_ARCH_$(if $(CROSS),arm64,x86) -Wall -Wno-missing-declarations \
	-Wno-address-of-packed-member $(if $(filter error,$(W)),-Werror) -MMD -MP \
	$(INCLUDES) -Ibpf -I/usr/include/$(MULTIARCH)
# Use the headers of the running kernel if installed, otherwise the newest ones (the tree may run on any
# host kernel).
KDIR ?= $(or $(wildcard /lib/modules/$(shell uname -r)/build),$(shell ls -dv /lib/modules/*/build 2>/dev/null | tail -n 1))

# Directory for generated files that embed $(prefix), so that builds for several prefixes can coexist.
AT := $(O)/at$(prefix)

ALL :=
CLUSTER_PROGRAMS :=
SKELS :=
UNIT_TESTS :=
NET_TESTS :=
VM_TESTS :=
DEBUG_TESTS :=
BENCH_SUITES :=
FULL_TESTS :=
FULL_NET_TESTS :=
FULL_VM_TESTS :=
FUZZERS :=
LINT :=
DEPFILES :=

say = @printf '  %-7s %s\n' '$1' '$(2:$(O)/%=%)'
ifeq ($(V),1)
say = @:
endif
# $(call under,FOLDERS,PATTERN) lists the matching files in these folders and all their subfolders.
under = $(sort $(foreach d,$1,$(wildcard $d/$2) $(call under,$(patsubst %/.,%,$(wildcard $d/*/.)),$2)))
objs = $(patsubst %,$(O)/$1/%.o,$(basename $2))

define prog_rules
ALL += $(O)/bin/$1
DEPFILES += $(patsubst %.o,%.d,$(call objs,obj,$2))
$(O)/bin/$1: $(call objs,obj,$2) $(filter %.a %.o,$3)
	$$(call say,LD,$$@)
	@mkdir -p $$(@D)
	$$(Q)$$(CC) $$(LDFLAGS) $4 -o $$@ $(call objs,obj,$2) $3
endef
prog = $(eval $(call prog_rules,$1,$2,$3,))
prog_static = $(eval $(call prog_rules,$1,$2,$3,-static))

define lib_rules
ALL += $(O)/lib/$1.a
DEPFILES += $(patsubst %.o,%.d,$(call objs,obj,$2) $(call objs,asan,$2))
$(O)/lib/$1.a: $(call objs,obj,$2)
	$$(call say,AR,$$@)
	@mkdir -p $$(@D) && rm -f $$@
	$$(Q)$$(AR) rcs $$@ $$^
$(O)/asan/$1.a: $(call objs,asan,$2)
	$$(call say,AR,$$@)
	@mkdir -p $$(@D) && rm -f $$@
	$$(Q)$$(AR) rcs $$@ $$^
endef
lib = $(eval $(call lib_rules,$1,$2))

# clang orders the forward declarations in BTF by their addresses in its memory. A second process generates the code, so
# that the length of the build path cannot change these addresses.
compile_bpf = set -o pipefail; $(CLANG) $(BPF_CFLAGS) $(ANYWHERE) -MT $@ -MF $(@:.o=.d) -emit-llvm -c -o - $< | \
	$(CLANG) -O2 $(BPF_TARGET) -fno-integrated-cc1 -ffile-compilation-dir=. -Xclang -disable-llvm-passes -c -o $@ -x ir -

define bpf_rules
SKELS += $(O)/bpf/$2.skel.h
ALL += $(O)/bpf/$2.bpf.o
DEPFILES += $(O)/bpf/$2.tmp.d
$(O)/bpf/$2.tmp.o: $1 $(O)/flags
	$$(call say,BPF,$$@)
	@mkdir -p $$(@D)
	$$(Q)$$(compile_bpf)
$(O)/bpf/$2.bpf.o: $(O)/bpf/$2.tmp.o
	$$(Q)$$(BPFTOOL) gen object $$@ $$<
$(O)/bpf/$2.skel.h: $(O)/bpf/$2.bpf.o
	$$(call say,SKEL,$$@)
	$$(Q)$$(BPFTOOL) gen skeleton $$< name $(subst -,_,$2) >$$@.new && mv $$@.new $$@
endef
bpf_obj = $(eval $(call bpf_rules,$1,$(patsubst %.bpf.c,%,$(notdir $1))))

define gtest_rules
UNIT_TESTS += $(O)/tests/$1
DEPFILES += $(patsubst %.o,%.d,$(call objs,asan,$2))
$(O)/tests/$1: $(call objs,asan,$2) $(filter %.a %.o,$3) $(O)/asan/ssi.a
	$$(call say,LD,$$@)
	@mkdir -p $$(@D)
	$$(Q)$$(CXX) $$(LDFLAGS) $$(SANITIZE) -o $$@ $(call objs,asan,$2) $3 $(O)/asan/ssi.a -lgtest -lgtest_main -lpthread
endef
gtest = $(eval $(call gtest_rules,$1,$2,$3))

# After a BPF source has moved, an old dependency file still names it.
%.bpf.c: ;

.SECONDEXPANSION:
$(O)/obj/%.o: %.c $(O)/flags | $$(SKELS)
	$(call say,CC,$<)
	@mkdir -p $(@D)
	$(Q)$(CC) $(CPPFLAGS) $(HARDEN) $(ANYWHERE) $(CFLAGS) -c -o $@ $<
# The sanitizers' reports need only line numbers. tests/unit/build.mk sets TEST_OPTIMIZE.
$(O)/asan/%.o: %.c $(O)/flags | $$(SKELS)
	$(call say,CC-ASAN,$<)
	@mkdir -p $(@D)
	$(Q)$(CC) $(CPPFLAGS) $(CFLAGS) -O1 -g1 $(SANITIZE) -c -o $@ $<
$(O)/asan/%.o: %.cc $(O)/flags | $$(SKELS)
	$(call say,CXX,$<)
	@mkdir -p $(@D)
	$(Q)$(CXX) $(CPPFLAGS) $(CXXFLAGS) -g1 $(TEST_OPTIMIZE) $(SANITIZE) -c -o $@ $<

# Record the flags in a file, so that everything is rebuilt exactly when they change.
flags_now := $(strip $(CC) $(CXX) $(CPPFLAGS) $(HARDEN) $(CFLAGS) $(CXXFLAGS) $(SANITIZE) $(BPF_CFLAGS) $(KDIR))
ifeq ($(INSIDE),lists)
else ifneq ($(flags_now),$(strip $(file <$(O)/flags)))
$(shell mkdir -p $(O))
$(file >$(O)/flags,$(flags_now))
endif
$(O)/flags: ;

-include packaging/build.mk bpf/build.mk userland/build.mk ckpt/build.mk kmod/build.mk docs/build.mk
-include tests/unit/build.mk tests/fuzz/build.mk tests/full/build.mk tests/net/build.mk tests/vm/build.mk tests/bench/build.mk
-include tests/demo/build.mk
include $(if $(CROSS),mk/cross.mk)
-include $(sort $(DEPFILES))

all: $$(sort $$(ALL)) manifest

# ---- Installation manifest: one MODE:FILE:DESTINATION per line ----
entries = $(foreach f,$2,$1:$f:$3/$(notdir $f))
manifest_now = $(call entries,0755,$(INSTALL_BIN),$(prefix)/bin) \
	$(call entries,0755,$(INSTALL_SBIN),$(prefix)/sbin) \
	$(call entries,0755,$(INSTALL_LIBEXEC),$(prefix)/libexec/netssi) \
	$(call entries,0644,$(INSTALL_UNITS),$(prefix)/lib/systemd/system) \
	$(foreach f,$(INSTALL_MAN),0644:$f:$(prefix)/share/man/man$(patsubst .%,%,$(suffix $f))/$(notdir $f)) \
	$(call entries,0644,$(INSTALL_COMPLETION),$(prefix)/share/bash-completion/completions) \
	$(INSTALL_OTHER) $(INSTALL_LINKS:%=link:%)
other_files = $(foreach e,$(INSTALL_OTHER),$(word 2,$(subst :, ,$e)))
manifest: $$(INSTALL_BIN) $$(INSTALL_SBIN) $$(INSTALL_LIBEXEC) $$(INSTALL_UNITS) $$(INSTALL_MAN) \
		$$(INSTALL_COMPLETION) $$(other_files)
	@printf '%s\n' $(manifest_now) | cmp -s - $(MANIFEST) || printf '%s\n' $(manifest_now) >$(MANIFEST)

# Stage an installation that test nodes mount as an overlay on the tree.
stage: manifest $$(CLUSTER_PROGRAMS)
	$(Q)scripts/install stage $(MANIFEST) $(O)/stage

# ---- Tests ----
export O TREE V FUZZ_SECONDS SEED SCHEDULES
RUN = $(if $(SYSTEM),tests/system $(SYSTEM)) tests/run --log $(O)/log $(ONLY)
# $(call pick,TESTS1,TESTS2) selects the tests named in $(TESTS) from both lists, or all of the first list
# if TESTS is empty. The second list holds the tests that only check-full runs by default.
pick = $(if $(TESTS),$(sort $(foreach t,$(TESTS),$(filter $t %/$t %/$t.sh,$1 $2) $(filter tests/net/$t/%,$1) $(call printed_as,$t,$1 $2))),$1)
# The scripts that a name in the runner's output, SUITE/NAME or SUITE/NAME-PART, may refer to. The runner narrows them down.
printed_as = $(if $(filter $(addsuffix /%,lint unit fuzz full net vm),$1),$(foreach s,$2,$(if $(filter $(basename $(notdir $s))%,$(notdir $1)),$s)))
ONLY = $(if $(TESTS),$(if $(filter-out 1,$(words $(GOALS)))$(filter check,$(GOALS)),,--only '$(TESTS)'))
need_root = @[ "$$(cat /proc/self/uid_map | awk '{ print $$3; exit }')" -gt 1 ] && [ $$EUID = 0 ] || \
	{ echo "make $@: needs root; run: sudo make $@" >&2; exit 1; }

check-unit: $$(call pick,$$(UNIT_TESTS))
	@$(RUN) unit $(call pick,$(UNIT_TESTS))
releases: $(RELEASES:%=$(O)/%/built) ; @:
check-net: all stage releases
	$(need_root)
	@$(RUN) net $(call pick,$(NET_TESTS),$(FULL_NET_TESTS))
check-fuzz: $$(FUZZERS)
	@$(RUN) fuzz tests/fuzz/run.sh
check-vm: all stage
	$(need_root)
	@$(RUN) vm $(call pick,$(VM_TESTS),$(FULL_VM_TESTS))
# Run on an emulated kernel with KASAN, lockdep and other debug options. Two nodes are enough to test the
# module, and a two-core host cannot handle more.
check-debug: all debug-stage
	$(need_root)
	@echo "check-debug: VMs running $$(cat $(DEBUG)/release) with KASAN, UBSAN, lockdep, kmemleak, fault injection; any kernel report fails the test"
	@LANES=1 SLOW=6 SLACK=30 NODES=2 KERNEL_DIR=$(DEBUG) STAGE=$(DEBUG)/stage NODE_MEMORY=1600 CLIENT_MEMORY=1200 CLIENT_CPUS=2 BOOT_SECONDS=900 \
		$(RUN) vm $(call pick,$(DEBUG_TESTS))
check: all stage $$(UNIT_TESTS) $$(LINT) $$(FUZZERS) check-forecast
	$(need_root)
	@$(RUN) vm $(VM_TESTS) lint scripts/lint unit $(UNIT_TESTS) net $(NET_TESTS) fuzz tests/fuzz/run.sh
# Run the tests of `check` at full size, and the long tests. With TESTS="a b", run only those tests.
both = $(call pick,$1 $(filter-out $1,$2))
FULL_RUN = lint $(call pick,scripts/lint) vm $(call both,$(FULL_VM_TESTS),$(VM_TESTS)) full $(call pick,$(FULL_TESTS)) \
	net $(call both,$(FULL_NET_TESTS),$(NET_TESTS)) unit $(call pick,$(UNIT_TESTS)) fuzz $(call pick,tests/fuzz/run.sh)
# $(call for_test,TEST,FILES) names files that only this test needs.
for_test = $(if $(filter $1,$(FULL_RUN)),$2)
# TESTED comes from tests/record.
resume = $(filter-out 0,$(RESUME))
ROTATE := --rotate tests/rotation.txt
check-full: all stage $$(call pick,$$(UNIT_TESTS)) $$(call for_test,tests/full/simulation.sh,$(O)/tests/kddm_world_test) \
		$$(call for_test,tests/fuzz/run.sh,$$(FUZZERS)) $$(call for_test,scripts/lint,$$(LINT)) releases
	$(need_root)
	$(if $(BUDGET)$(resume),$(if $(TESTED),,$(error BUDGET and RESUME need git; run make outside the tree)))
	@FULL=1 $(RUN) $(if $(TESTED),--record $(if $(TESTS),,--all)) $(if $(resume),--resume) $(if $(BUDGET),--budget $(BUDGET)) \
		$(IN:%=--in %) $(if $(TESTS)$(BUDGET),,$(ROTATE)) $(FULL_RUN)
# The forecast needs the list of all tests. It is not part of LINT, because check-full must be able to renew the records.
FORECAST = $(if $(TESTS)$(SYSTEM),:,FULL=1 SOAK= tests/run --forecast $(ROTATE) $(FULL_RUN))
check-forecast:
	@$(FORECAST)
check-status:
	@FULL=1 SINCE='$(SINCE)' tests/record status $(ONLY) $(FULL_RUN); rc=$$?; $(FORECAST) && exit $$rc
# Run the tests that have long repetitions at their largest size.
soak: all stage releases $(O)/tests/kddm_world_test $$(FUZZERS)
	$(need_root)
	@FULL=1 SOAK=1 $(RUN) vm $(call pick,$(SOAK_VM_TESTS)) net $(call pick,$(SOAK_NET_TESTS)) \
		full $(call pick,tests/full/simulation.sh) fuzz $(call pick,tests/fuzz/run.sh)
bench: all stage releases
	$(need_root)
	@mkdir -p $(O)/bench
	$(Q)set -e; for s in $(or $(SUITE),$(BENCH_SUITES)); do \
		[ -x tests/bench/*/$$s ] || { echo "unknown benchmark suite '$$s'; available suites: $(BENCH_SUITES)" >&2; exit 2; }; \
		tests/bench/*/$$s; done
lint: $$(LINT) check-forecast
	@scripts/lint
format:
	$(if $(FILES),,@echo 'make format: no files given; run: make format FILES="a.c b.h"' >&2; exit 2)
	$(Q)clang-format -i $(FILES)

endif

# ---- Installation runs on the host, not in the tree ----
install: manifest
	$(Q)scripts/install install $(MANIFEST) '$(DESTDIR)'
uninstall: manifest
	$(Q)scripts/install $(if $(filter 1,$(PURGE)),purge,uninstall) $(MANIFEST) '$(DESTDIR)'
