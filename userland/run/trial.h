/* SPDX-License-Identifier: GPL-2.0 */
/* Looks for the files that a start needs, while the instance that the start would replace still runs. */
#ifndef SSI_RUN_TRIAL_H
#define SSI_RUN_TRIAL_H

#include "userland/run/app/options/opts.h"

/*
 * Returns false after printing an error if the start is certain to miss a directory, its program or the
 * source of a mount. Imports the image if necessary. With `data_follows`, the --data directories need not exist yet.
 */
bool trial_finds_files(const struct run_opts *o, bool data_follows);
/* Checks only the --data directories. With `adopts`, the running program gets them, so no start creates one. */
bool trial_finds_data(const struct run_opts *o, bool adopts);

#endif
