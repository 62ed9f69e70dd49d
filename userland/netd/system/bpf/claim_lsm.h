/* SPDX-License-Identifier: GPL-2.0 */
/*
 * BPF LSM programs that make listen() and bind() wait for the cluster's decision on the port. They need the
 * ssi_core module and a kernel with the BPF LSM enabled, and they read the maps that dip_bpf.h pins. Not
 * thread safe.
 */
#ifndef SSI_CLAIM_LSM_H
#define SSI_CLAIM_LSM_H

struct claim_lsm;

/*
 * Loads the programs with the maps pinned in `pin_dir` (NULL for DIP_PIN_DIR). Returns -EOPNOTSUPP if the
 * kernel lacks support; claim_lsm_get_error_text() then names what is missing.
 */
int claim_lsm_load(struct claim_lsm **out, const char *pin_dir);
/*
 * Attaches the programs with pinned links, which outlive this process, replacing any earlier ones.
 * dip_bpf_detach_and_unpin_all() removes them.
 */
int claim_lsm_attach(struct claim_lsm *h);
void claim_lsm_close(struct claim_lsm *h); /* keeps the pins; accepts NULL */
/* Removes the pinned programs. Used when this process cannot answer the callers that they would block. */
void claim_lsm_detach(const char *pin_dir);
const char *claim_lsm_get_error_text(void);

#endif
