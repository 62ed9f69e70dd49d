/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Two modes of ssi-run with which netd handles packaged systemd units:
 *
 *   ssi-run --describe-unit UNIT   Prints the result of run/unit/translate.h, which can contain secrets, with
 *                                  the "facts" of run/unit/facts.h. It changes nothing.
 *   ssi-run --block-units UNIT...  Stops and blocks these units, and unblocks all others (run/base/unit_block.h).
 */
#ifndef SSI_UNIT_H
#define SSI_UNIT_H

#define UNIT_DESCRIBE_OPTION "--describe-unit"
#define UNIT_BLOCK_OPTION    "--block-units"

/* The drop-in UNIT_DIR/UNIT.d/UNIT_BLOCK_FILE blocks a unit. */
#define UNIT_DIR	 "/etc/systemd/system/"
#define UNIT_BLOCK_FILE	 "zz-netssi-service.conf"
#define UNIT_BLOCK_FILES UNIT_DIR "*.service.d/" UNIT_BLOCK_FILE

#endif
