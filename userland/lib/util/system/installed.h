/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the programs that were installed with the running one. Each result is valid until the next call. */
#ifndef SSI_INSTALLED_H
#define SSI_INSTALLED_H

/* Returns the path of a helper of netssi, in the build directory or in the libexec directory. */
const char *installed_helper(const char *name);

/* Returns the path of the bundle's copy of another project's program, or else `name` for a search in PATH. */
const char *installed_tool(const char *name);

/* Returns the command that installs packages on this machine, such as "apt install". */
const char *install_command(void);

#endif
