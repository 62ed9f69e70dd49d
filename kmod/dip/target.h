/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The xtables target DIP. While a namespace has a DIP rule of a packet's family, the ingress hook defers
 * the steering of the packet. A DIP rule then steers it or, if the packet meets none, a hook after the
 * mangle table does. No ruleset can therefore deliver a packet that was not steered.
 */
#ifndef DIP_TARGET_H
#define DIP_TARGET_H

#include <linux/jump_label.h>
#include <linux/skbuff.h>

#if IS_ENABLED(CONFIG_NETFILTER_XTABLES)

DECLARE_STATIC_KEY_FALSE(dip_target_used);

static __always_inline bool dip_target_is_used(void)
{
	return static_branch_unlikely(&dip_target_used);
}

/*
 * Defer the steering of a received packet. Returns false if the caller must steer it. The packet must reach
 * PREROUTING in the caller's RCU section.
 */
bool dip_target_defer(struct sk_buff *skb);

int dip_target_init(void);
void dip_target_exit(void);

#else

static inline bool dip_target_is_used(void)
{
	return false;
}

static inline bool dip_target_defer(struct sk_buff *skb)
{
	return false;
}

static inline int dip_target_init(void)
{
	return 0;
}

static inline void dip_target_exit(void)
{
}

#endif
#endif
