/* SPDX-License-Identifier: GPL-2.0 */
/* The hooks that plugin.c registers with CRIU. */
#ifndef SSI_CKPT_PRELOAD_PLUGIN_H
#define SSI_CKPT_PRELOAD_PLUGIN_H

#include <stddef.h>

struct sockaddr_un;

/* Provided by CRIU. Returns the fd of the image directory. */
int criu_get_image_dir(void) __attribute__((weak));
/* Provided by CRIU. Writes to its log, where an error must begin with "Error (netssi): ". */
#define CRIU_LOG_ERROR 1
void print_on_level(unsigned int level, const char *format, ...) __attribute__((weak, format(printf, 2, 3)));

/* streams.c. Each returns -ENOTSUP for a file that ssi-streams does not relay. */
int plugin_dump_relayed_unix_socket(int fd, int id);
int plugin_restore_relayed_unix_socket(int id);
int plugin_restore_relayed_pipe_end(int id);
/* Like node_names_at(), with the target's names from the images. */
bool plugin_is_node_service(const struct sockaddr_un *at, size_t len);

#endif
