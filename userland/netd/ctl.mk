# SPDX-License-Identifier: GPL-2.0
# The control socket code as a library, for its unit test.
ctl_srcs := userland/netd/ctl/ctl.c userland/netd/ctl/ctl_time.c userland/netd/ctl/ctl_conn.c userland/netd/ctl/ctl_watch.c
$(call lib,ctl,$(ctl_srcs))
