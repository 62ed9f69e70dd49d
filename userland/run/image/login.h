/* SPDX-License-Identifier: GPL-2.0 */
/*
 * `skopeo login` and `podman login` store root's password in a file that depends on whether the caller has a
 * login session. netd and systemd units have none, so skopeo would not always find the password.
 */
#ifndef SSI_RUN_IMAGE_LOGIN_H
#define SSI_RUN_IMAGE_LOGIN_H

/* Sets this process's environment so that skopeo reads the file with the password for `reference`. */
void image_login_select(const char *reference);

#endif
