# SPDX-License-Identifier: GPL-2.0
# Tests for the files that are copied along with a migrating program. The --wrap options let the tests set
# the clock, observe reads and act during a sweep of the file store.
$(call gtest,digest_test,tests/unit/netd/digest_test.cc userland/netd/system/store/digest.c,-lcrypto -Xlinker --wrap=pread -Xlinker --wrap=clock_gettime)
$(call gtest,file_store_test,tests/unit/netd/file_store_test.cc userland/netd/system/store/digest.c \
	userland/netd/system/store/file_store.c userland/netd/system/store/file_store_room.c \
	userland/netd/system/store/file_store_sweep.c userland/netd/system/store/file_users.c,-lcrypto -Xlinker \
	--wrap=file_users_each)
$(call gtest,program_stream_test,tests/unit/netd/program_stream_test.cc \
	userland/netd/migration/program/program_stream.c userland/netd/system/store/digest.c \
	userland/netd/system/store/file_store.c userland/netd/system/store/program_files.c,-lcrypto -lbpf -lelf -lz)
$(call gtest,program_files_test,tests/unit/netd/program_files_test.cc userland/netd/system/store/digest.c \
	userland/netd/system/store/file_store.c userland/netd/system/store/program_files.c,-lcrypto -lbpf -lelf -lz)
