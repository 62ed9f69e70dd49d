/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internals of the dip_bpf.h implementation. Functions return -errno and record a message for
 * dip_bpf_last_error().
 */
#ifndef SSI_DIP_BPF_INT_H
#define SSI_DIP_BPF_INT_H

#include <limits.h>

#include "dip_bpf.h"

#include "dip.skel.h"

struct dip_bpf {
	struct dip *skel; /* NULL if opened read-only */
	struct dip_table_pointers mem;
	struct dip_wants *wants;
	int stats_fd;
	size_t flows_size;
	char dir[PATH_MAX / 2];
	bool clsact;
	bool pending_conns;		  /* the kernel can recreate pending connections */
	int half_open_fd;		  /* BPF iterator link that lists handshakes; -1 if unsupported */
	struct tcp_ecn_programs *tcp_ecn; /* NULL if unsupported */
	struct reuseport *reuseport;	  /* NULL if unsupported or if the maps are not pinned */
	/* another version's tables were pinned; its programs may still be running */
	bool foreign;
};

/*
 * Returns true if the kernel lets BPF create request sockets. Slow, because it reads the kernel's entire
 * BTF.
 */
bool dip_bpf_probe_reqsk_support(void);
/* Sets d->half_open_fd. */
void dip_bpf_load_half_open_iterator(struct dip_bpf *d);

/* dip_mem.c: get a map's value size, and map or unmap its value. dip_bpf_munmap_map_value() accepts NULL. */
int dip_bpf_get_map_value_size(int fd, size_t *size);
int dip_bpf_mmap_map_value(int fd, size_t size, bool ro, void **out);
void dip_bpf_munmap_map_value(void *p, size_t size);
/*
 * Maps the three tables into d->mem; dip_bpf_close() unmaps them. `mapped` is libbpf's existing mapping of
 * the port table, which avoids mapping 16 MiB twice, or NULL.
 */
int dip_bpf_mmap_tables(struct dip_bpf *d, int conf, int ports, int flows, void *mapped, bool ro);

/* dip_pins.c */
int dip_bpf_build_pin_path(const struct dip_bpf *d, const char *name, char out[PATH_MAX]);
/*
 * Call before loading the programs. Returns 1 if all pinned maps are reused. Returns 0 if there are none,
 * or if they belong to another version and stay pinned for now.
 */
int dip_bpf_reuse_pinned_maps(struct dip_bpf *d);
int dip_bpf_pin_new_maps(struct dip_bpf *d);	   /* pins new maps after loading */
void dip_bpf_unpin_own_maps(struct dip_bpf *d);	   /* unpins this object's maps */
int dip_bpf_unpin_maps_and_progs(const char *dir); /* unpins all maps and programs */

/* dip_attach.c: removes the links called `name` (all links if NULL) and returns their number. */
int dip_bpf_remove_pinned_links(const char *dir, const char *name);

/* dip_clock.c: pins the clock program that dip_bpf_set_lease_in_pinned_tables() needs. */
int dip_bpf_pin_clock_prog(struct dip_bpf *d);

/* dip_link.c: returns true if the link fd runs the same code with the same maps as the program fd. */
bool dip_bpf_link_runs_program(int link, int prog);

/* Record a message for dip_bpf_last_error() and return `err`. */
int dip_bpf_set_last_error(int err, const char *what);
__attribute__((format(printf, 2, 3))) int dip_fail(int err, const char *fmt, ...);

#endif /* SSI_DIP_BPF_INT_H */
