# SPDX-License-Identifier: GPL-2.0
# The control socket code as a library, for its unit test.
ctl_srcs := $(addprefix userland/netd/,ctl/ctl.c ctl/ctl_args.c ctl/ctl_conn.c ctl/ctl_watch.c)
$(call lib,ctl,$(ctl_srcs))
