/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_PRELOAD_PEERS_H
#define SSI_CKPT_PRELOAD_PEERS_H

/* During a dump, saves the identity that a connected or listening UNIX socket reports. */
void peercred_save_for_socket(int sock);
/* In a restored process that has no files yet, creates the connections that must report its PID. */
int peercred_recreate_conns_for_own_pid(int images);
/* Gives a listener from ssi-streams the identity that socket `inode` had on the source. Returns 0 or -errno. */
int peercred_restore_on_listener(int sock, unsigned int inode);

#endif
