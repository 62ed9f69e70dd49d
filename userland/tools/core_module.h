/* SPDX-License-Identifier: GPL-2.0 */
/* Would this kernel run the modules ssi_core and dip? Found out without loading it: that marks a kernel until its next boot. */
#ifndef SSI_CORE_MODULE_H
#define SSI_CORE_MODULE_H

#include <stdbool.h>

struct module_look {
	const char *name;
	const char *without; /* what a remedy begins with */
	char text[256];
	char remedy[256]; /* "" when all is well */
};

struct core_module {
	bool queue;  /* packets of a move wait in it */
	bool claims; /* programs wait in listen() and bind() for it */
	struct module_look module;
};

void core_module_look(struct core_module *m);
bool dip_module_look(struct module_look *m);
bool dynstream_module_look(struct module_look *m);

#endif
