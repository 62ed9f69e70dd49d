// SPDX-License-Identifier: GPL-2.0
/* Determines on which VIPs a socket appears: --listen, the table `app-vips`, and the ports that a new VIP would expose. */
#include "claims_int.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/bpf/network/listen_filter.h"
#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/proto/options/listen.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/netd/datapath/vips/vips_publish.h"
#include "userland/netd/system/bpf/dip_sources.h"

#define ASK_MS 2000

static int open_in_slice(const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%.3000s/" APP_SLICE "/%s", cgroup_root() ?: "", name);
	return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

bool claims_read_listen_list(const char *app, struct listen_list *out)
{
	_close_ int fd = open_in_slice(app_scope(app).name);

	return listen_list_of_cgroup(fd, out);
}

void claims_register_listen_lists(void)
{
	dir_each(e, fdopendir(open_in_slice("."))) {
		_close_ int fd = open_in_slice(e.name);

		listen_filter_register(fd);
	}
}

static uint64_t cgroup_in_slice(const char *name)
{
	_close_ int fd = open_in_slice(name);
	struct stat st;

	return fstat(fd, &st) ? 0 : st.st_ino;
}

uint64_t claims_cgroup_of_app(const char *app)
{
	return cgroup_in_slice(app_scope(app).name);
}

bool claims_app_has_vip(struct netd *n, const char *app, const struct vip_key *vip)
{
	struct listen_list listen;

	return app_vips_permit(&n->sets, app, vip) ||
	       (claims_read_listen_list(app, &listen) && vip_list_has(&listen, vip));
}

/* A netd that is still replaying its log must leave the entries of its predecessor alone. */
void claims_write_app_vips(struct netd *n, uint64_t cgroup, const char *app)
{
	struct dip_bpf *bpf = n->datapath ? datapath_get_bpf(n->datapath) : nullptr;
	const bool is_limited = app && app_vips_find(&n->sets, app);
	const struct kddm_object *obj;
	struct listen_list vips = {};
	int err;

	if (!bpf || !cgroup || (app && !datapath_is_synced(n->datapath)))
		return;
	kddm_for_each(n->sets.vips, obj)
	{
		if (is_limited && claims_app_has_vip(n, app, obj->key))
			vip_list_add(&vips, obj->key);
	}
	err = dip_sources_limit(bpf, cgroup, is_limited ? &vips : nullptr);
	if (err)
		log_err("cannot pass the VIPs of an application to the data path: %s", strerror(-err));
}

void claims_write_all_app_vips(struct netd *n)
{
	char app[APP_NAME_MAX];

	dir_each(e, fdopendir(open_in_slice("."))) {
		if (claims_app_of_scope(e.name, app))
			claims_write_app_vips(n, cgroup_in_slice(e.name), app);
	}
}

bool claims_listen_lacks_vip(struct netd *n, const char *option, json_t *planned, struct ipaddr *addr)
{
	struct listen_list list;

	if (!option || !listen_list_parse(option, &list)) /* ssi-run reports syntax errors */
		return false;
	for (int i = 0; i < LISTEN_MAX && list.family[i]; i++) {
		struct vip_key key = {.family = list.family[i]};

		*addr = ipaddr_of(list.family[i], &list.addr[i]);
		memcpy(key.addr, addr->addr, sizeof(key.addr));
		if (!kddm_find_object(n->sets.vips, &key, sizeof(key)) &&
		    !json_object_get(planned, ipaddr_text(addr)))
			return true;
	}
	return false;
}

bool claims_check_listen_option(struct netd *n, struct ctl_request *r, const char *option, json_t *planned)
{
	struct ipaddr addr;

	if (!claims_listen_lacks_vip(n, option, planned, &addr))
		return true;
	ctl_fail(r, CTL_FAILED,
		 "use localhost or an address from `netctl vips`, or run `netctl vip add` first",
		 "--listen: %s is not a VIP", ipaddr_text(&addr));
	return false;
}

bool claims_check_source_option(struct netd *n, struct ctl_request *r, const char *option, json_t *planned)
{
	struct ipaddr addr;

	if (!option || !ipaddr_parse(option, &addr) || !claims_listen_lacks_vip(n, option, planned, &addr))
		return true;
	ctl_fail(r, CTL_FAILED,
		 "use vip, node or an address from `netctl vips`, or run `netctl vip add` first",
		 "--source: %s is not a VIP", ipaddr_text(&addr));
	return false;
}

/* ---- the request vip-ports ---- */

/* The claims cannot answer this question, because a socket has none before the first VIP of its family. */
static json_t *ports_on_address(struct port_claims_subsystem *c, const struct ipaddr *addr,
				const struct vip_publication *wanted)
{
	const struct vip *v = vips_find_by_address(c->netd->datapath, addr);
	json_t *ports = json_object();
	struct claims_listening_socket *s;
	char name[16];
	int i;

	claims_socket_table_rescan_kernel(c);
	claims_for_each(c, i, s)
	{
		const struct port_claim_key k = {.proto = s->proto, .port = s->port};

		if (v ? claims_app_has_vip(c->netd, s->app, &v->key) || !vips_publish_selects(wanted, s->app)
		      : !s->restricted && !vips_publish_selects(wanted, s->app))
			continue;
		snprintf(name, sizeof(name), "%u/%s", s->port, s->proto == IPPROTO_UDP ? "udp" : "tcp");
		if (claims_decide_socket_covers_port(s, &k, addr, 0))
			json_object_set_new(ports, name, json_string(s->app));
	}
	return ports;
}

static void on_peer_request(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct vip_ports_request asked = DECODE(vip_ports_request, request);
	struct port_claims_subsystem *c = arg;
	json_auto_t *ports = nullptr;
	struct ipaddr addr;

	if (ipaddr_parse(asked.addr ?: "", &addr))
		ports = ports_on_address(c, &addr, &asked.publish);
	peer_call_send_reply(call, ENCODE(vip_ports_reply, .ports = c->unread ? nullptr : ports));
}

static void on_replies(void *request, json_t *answers)
{
	json_t *nodes = json_object(), *answer;
	const char *node;

	json_object_foreach(answers, node, answer)
	{
		json_object_set(nodes, node, DECODE(vip_ports_reply, answer).ports ?: json_null());
	}
	ctl_reply_ok(request, json_pack("[o]", nodes));
}

static void cmd_vip_ports(void *arg, struct ctl_request *r, json_t *args)
{
	const struct vip_ports_request given = DECODE(vip_ports_request, args);
	json_auto_t *request = ENCODE(vip_ports_request, .addr = given.addr, .publish = given.publish);
	struct netd *n = arg;

	datapath_ask(n->datapath, 0, "vip-ports", request, ASK_MS, on_replies, r);
}

int claims_register_vip_ports(struct port_claims_subsystem *c)
{
	ctl_register_command(c->netd->ctl, "vip-ports", CTL_ROOT | CTL_MEMBER | CTL_OFTEN, cmd_vip_ports,
			     c->netd);
	return peer_register_call_handler(c->netd->peers, "vip-ports", on_peer_request, c);
}
