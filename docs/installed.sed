# SPDX-License-Identifier: GPL-2.0
# The installed manual has no source tree beside it, so a link to a source file becomes that file's path.
s,\[([^]]*)\]\((\.\./)+((bpf|ckpt|include|kmod|packaging|scripts|tests|userland)/[^)#]*)[^)]*\),\1 (`\3` in the source),g
# The development package has this file.
s,\[([^]]*)\]\(examples/visitor\.c\),\1 (`visitor.c`),
