/* SPDX-License-Identifier: GPL-2.0 */
/* File system paths used by netd. */
#ifndef SSI_PATHS_H
#define SSI_PATHS_H

#define NETD_RUN_DIR   "/run/netssi"	 /* cleared at boot */
#define NETD_STATE_DIR "/var/lib/netssi" /* Raft log and this node's identity */
/* program files received from other nodes (system/store/file_store.h); searchable by all users */
#define NETD_FILES_DIR "/var/lib/netssi-files"
#define NETD_ETC_DIR   "/etc/netssi"
#define NETD_BPF_DIR   "/sys/fs/bpf/netssi" /* same as DIP_PIN_DIR */
#define NETD_CGROUP    "ssi.slice"	    /* below the cgroup root; contains one scope per application */

#endif
