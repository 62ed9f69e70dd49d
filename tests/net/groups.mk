# SPDX-License-Identifier: GPL-2.0
# A port that several nodes serve
$(call net,31-shared-port)
$(call net_full,31-shared-doubt 31-shared-given 31-shared-kinds 31-shared-moves 31-shared-nginx 31-shared-silent)
