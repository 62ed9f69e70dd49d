/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The environment of ssi-run's caller belongs to the application, which gets it from the start record. The supervisor
 * has a fixed one, which its workers, CRIU and the other helper programs inherit.
 */
#ifndef SSI_RUN_OWN_ENVIRONMENT_H
#define SSI_RUN_OWN_ENVIRONMENT_H

#define STANDARD_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

/*
 * Some variables take effect before main(). If the caller has set one, this executes ssi-run again without that effect.
 * Either way, it returns with the caller's exact environment. Call it first.
 */
void own_environment_reload(char **argv);
/* Call when the start record exists and the image is imported, which needs the caller's proxy and login. */
void own_environment_set(void);

#endif
