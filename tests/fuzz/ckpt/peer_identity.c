// SPDX-License-Identifier: GPL-2.0
/* Fuzz the parser of peer identities, which come from another node or from a checkpoint. */
#include <assert.h>

#include "ckpt/sockets/unix/peer_identity.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct unix_peer_credentials *id;
	volatile uint32_t group;

	for (size_t at = 0; (id = peercred_parse(data + at, size - at)); at += peercred_record_size(id)) {
		assert(id->uid != UINT32_MAX && id->gid != UINT32_MAX);
		for (uint32_t i = 0; i < id->n_groups; i++)
			group = id->groups[i];
	}
	(void)group;
	return 0;
}
