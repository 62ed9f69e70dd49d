# SPDX-License-Identifier: GPL-2.0
# Tests for the files that are copied along with a migrating program. The --wrap options let the tests set
# the clock, observe reads and act during a sweep of the file store.
$(call gtest,digest_test,tests/unit/digest_test.cc userland/netd/host/digest.c,-lcrypto -Xlinker --wrap=pread -Xlinker --wrap=clock_gettime)
$(call gtest,file_store_test,tests/unit/file_store_test.cc $(addprefix userland/netd/host/,digest.c file_store.c file_store_room.c file_store_sweep.c file_users.c) $(addprefix userland/lib/,pid_mark.c safe_path.c),-lcrypto -Xlinker --wrap=file_users_each)
$(call gtest,program_stream_test,tests/unit/program_stream_test.cc userland/netd/moves/program_stream.c $(addprefix userland/netd/host/,digest.c file_store.c program_files.c) userland/lib/safe_path.c userland/lib/data_dirs.c,-lcrypto)
$(call gtest,program_files_test,tests/unit/program_files_test.cc $(addprefix userland/netd/host/,digest.c file_store.c program_files.c) userland/lib/safe_path.c userland/lib/data_dirs.c,-lcrypto)
