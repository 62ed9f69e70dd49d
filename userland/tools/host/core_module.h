/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Check whether this kernel can run netssi's modules. They are not loaded for the check, because that
 * taints the kernel until the next boot.
 */
#ifndef SSI_CORE_MODULE_H
#define SSI_CORE_MODULE_H

struct module_look {
	const char *name;
	const char *without; /* prefix for the remedy text */
	char text[256];
	char remedy[256]; /* empty if there is no problem */
};

struct core_module {
	bool queue;  /* the kernel's hold queue is available */
	bool claims; /* listen() and bind() can wait for port claims */
	struct module_look module;
};

void core_module_probe(struct core_module *m);
bool dip_module_probe(struct module_look *m);
bool dynstream_module_probe(struct module_look *m);

#endif
