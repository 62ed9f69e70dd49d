/* SPDX-License-Identifier: GPL-2.0 */
/* What the files of dip_bpf.h share. Errors are -errno, noted for dip_bpf_error(). */
#ifndef SSI_DIP_BPF_INT_H
#define SSI_DIP_BPF_INT_H

#include <limits.h>

#include "dip_bpf.h"

#include "dip.skel.h"

struct dip_bpf {
	struct dip *skel; /* NULL: opened read-only */
	struct dip_mem mem;
	struct dip_wants *wants;
	int stats_fd;
	size_t flows_size;
	char dir[PATH_MAX / 2];
	bool clsact;
	bool embryos;		     /* the kernel can make them */
	int half_open_fd;	     /* lists handshakes; -1: the kernel cannot */
	struct reuseport *reuseport; /* NULL: the kernel cannot, or nothing is pinned */
	bool foreign;		     /* another version's tables were pinned; its programs may still run */
};

/* Does this kernel make connections out of what a program says of them? Reads all of its type information. */
bool dip_embryo_known(void);
/* Fills half_open_fd. */
void dip_half_open_load(struct dip_bpf *d);

/* dip_mem.c: size of a map's value; a map in memory, until dip_map_unmap(), which takes NULL, too. */
int dip_map_value_size(int fd, size_t *size);
int dip_map_memory(int fd, size_t size, bool ro, void **out);
void dip_map_unmap(void *p, size_t size);
/*
 * Fills `mem` with the three tables behind their fds; dip_bpf_close() unmaps them. `mapped`: where libbpf mapped the ports
 * already (16 MiB that need not be there twice), or NULL.
 */
int dip_mem_map(struct dip_bpf *d, int conf, int ports, int flows, void *mapped, bool ro);

/* dip_pins.c */
int dip_pin_path(const struct dip_bpf *d, const char *name, char out[PATH_MAX]);
/* Before the programs are loaded. 1: all maps stand and are used again; 0: there are none (any more), or they are
 * another version's and stay where they are for now. */
int dip_pins_reuse(struct dip_bpf *d);
int dip_pins_write(struct dip_bpf *d); /* afterwards, when there were none */
void dip_pins_undo(struct dip_bpf *d); /* of these maps */
int dip_pins_remove(const char *dir);  /* all maps and programs */

/* dip_attach.c: ends what is called NAME (NULL: everything); how many there were. */
int dip_links_end(const char *dir, const char *name);

/* dip_clock.c: for dip_bpf_lease(). */
int dip_clock_pin(struct dip_bpf *d);

/* dip_link.c: the same program with the same maps? fds of a link and of a program. */
bool dip_link_runs(int link, int prog);

/* Notes the line for dip_bpf_error(), returns err. */
int dip_bpf_fail(int err, const char *what);
__attribute__((format(printf, 2, 3))) int dip_fail(int err, const char *fmt, ...);

#endif /* SSI_DIP_BPF_INT_H */
