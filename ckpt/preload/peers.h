/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_PRELOAD_PEERS_H
#define SSI_CKPT_PRELOAD_PEERS_H

/* During a dump, saves the identity that a connected or listening UNIX socket reports. */
void peers_save(int sock);
/* In a restored process that has no files yet, creates the connections that must report its PID. */
int peers_create(int images);
/* Gives a listener from ssi-streams the identity that socket `inode` had on the source. Returns 0 or -errno. */
int peers_listen_again(int sock, unsigned int inode);

#endif
