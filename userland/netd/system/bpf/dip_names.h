/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Names of the steering verdicts and reasons, generated from the lists in <ssi/dip_reasons.h> and
 * <ssi/dip.h>.
 */
#ifndef SSI_DIP_NAMES_H
#define SSI_DIP_NAMES_H

/* These return "" for an invalid value. DIP_R_NONE is named "NONE". */
const char *dip_reason_name(long long reason);
const char *dip_reason_text(long long reason); /* one-sentence description */
const char *dip_reason_verdict(long long reason);
const char *dip_verdict_name(long long verdict);
const char *dip_where_name(long long where); /* enum dip_where */

#endif
