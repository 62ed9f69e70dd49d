/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps the end of libbpf's warnings, which include the verifier's output, separately for each thread. */
#ifndef SSI_BPF_LOG_H
#define SSI_BPF_LOG_H

struct bpf_log {
	char text[1536];
};

/* Empties the log, and keeps libbpf from printing unless NETSSI_LIBBPF is set. Call it before a load. */
void bpf_log_begin(void);
void bpf_log_add(const char *text);
const struct bpf_log *bpf_log_get(void);
/* Logs each line as an error. */
void bpf_log_report(const struct bpf_log *log);

#endif
