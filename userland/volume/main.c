// SPDX-License-Identifier: GPL-2.0
/* ssi-volume: carries out one step on this node's copy of a volume; see ssi-volume(8). */
#include <sys/stat.h>

#include "outside.h"
#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/appfiles/data_users.h"
#include "userland/lib/kernel/storage/drbd_driver.h"
#include "userland/lib/kernel/net/ipsec.h"
#include "userland/lib/kernel/net/plaintext_filter.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/version.h"
#include "volume.h"

static const char usage[] = "Usage: ssi-volume --check | --cleanup | --shutdown | --help | --version\n"
			    "Manages this node's copies of volumes for netd. Use `netctl volume` instead.\n"
			    "\n"
			    "  --check     test whether this node can hold a copy\n"
			    "  --cleanup   remove the DRBD devices of all volumes; the data is kept\n"
			    "  --shutdown  detach the copies if the machine is shutting down\n";

static struct drbd_state state_of(unsigned int number)
{
	struct drbd_state state;
	int err = drbd_state_read(number, 1, &state);

	if (err)
		exit(-fail("cannot read " DRBD_PROC ": %s", strerror(-err)));
	return state;
}

/* An untested driver is accepted, so that a kernel upgrade takes no volume away. netd warns of it. */
static int load_module(void)
{
	struct drbd_driver driver;

	if (access(DRBD_PROC, F_OK) < 0)
		tool_status(WORDS("modprobe", "--use-blacklist", "drbd"));
	driver = drbd_driver_read();
	if (driver.kind == DRBD_DRIVER_NONE)
		return fail("the kernel has no DRBD module");
	if (driver.kind == DRBD_DRIVER_INCOMPATIBLE)
		return fail("the DRBD module lacks the interface of DRBD 8.4: %s", driver.line);
	return 0;
}

static int check_node(void)
{
	if (load_module())
		return -1;
	if (tool_status(WORDS("drbdmeta", "--version")) == 127)
		return fail("drbd-utils is not installed");
	return tool_status(WORDS("mkfs.ext4", "-V")) ? fail("e2fsprogs is not installed") : 0;
}

static int check_source(const char *dir)
{
	_free_ char *mark = must_format("%s/" DATA_ABSENT_MARK, dir);
	struct data_user user;
	struct stat st;

	if (!*dir)
		return 0;
	if (stat(dir, &st) < 0 || !S_ISDIR(st.st_mode))
		return fail("%s is not a directory; --from must name one on the node of the first copy", dir);
	if (lstat(mark, &st) == 0)
		return fail("%s is outdated, because a volume or another node has replaced it; to copy it "
			    "anyway, first remove its file " DATA_ABSENT_MARK,
			    dir);
	return data_user_find(dir, &user) ? fail("%s: %s; stop that process first", dir, user.reason) : 0;
}

static int probe(const struct volume_order *o)
{
	const int64_t room = check_node() || check_source(o->from) ? -1 : backing_room(o);

	return room < 0 || printf("%lld %d\n", (long long)room, backing_sector_bytes(o)) < 0 ? -1 : 0;
}

static int detach(unsigned int number)
{
	static const char *const files[] = {"data", "meta", "ends", "user", "evidence", "id"};
	_close_ int watcher = evidence_displace_watcher(number);
	char lock[40];

	drbd_outdate_mirror(number);
	if (access(DRBD_PROC, F_OK) == 0 && (drbd_disconnect(number) || drbd_down(number)))
		return -1;
	ipsec_port_close((uint16_t)number, false);
	for (size_t i = 0; i < ARRAY_SIZE(files); i++)
		unlink(volume_run_file(number, files[i]).path);
	snprintf(lock, sizeof(lock), "/run/lock/drbd-147-%u", number); /* drbdmeta leaves it behind */
	unlink(lock);
	return 0;
}

/* A copy that is too old stays attached, so that `netctl volume revert` can choose it. */
static int attach(const struct volume_order *o)
{
	int64_t bytes;
	char id[24];

	if (load_module() || hook_install())
		return -1;
	if (state_of(o->number).disk != DRBD_ABSENT)
		return fail("another DRBD resource uses the minor %u", o->number);
	ipsec_port_prepare((uint16_t)o->number);
	snprintf(id, sizeof(id), "%llx", (unsigned long long)o->id);
	bytes = backing_open(o);
	if (bytes < 0 || replace_symlink(id, volume_run_file(o->number, "id").path) ||
	    replace_symlink(drbd_device(o->number).path, volume_device_link(o->name).path) ||
	    drbd_attach(o->number, (uint64_t)bytes)) {
		detach(o->number);
		return bytes < 0 ? (int)bytes : -1;
	}
	return evidence_check(o);
}

static int begin_session(const struct volume_order *o)
{
	return evidence_check(o) ?: (o->barriers ? filesystem_use_barriers(o->number) : 0) ?: drbd_connect(o);
}

/* A mirror that is not synchronous may have acknowledged writes in its disk's cache. */
static int isolate(unsigned int number)
{
	return drbd_disconnect(number)
		       ?: !state_of(number).primary && backing_flush(number) ? -VOLUME_EXIT_DISK
									     : 0;
}

static int split(unsigned int number)
{
	if (isolate(number))
		return -1;
	return state_of(number).disk == DRBD_UP_TO_DATE ? drbd_promote(number, false)
							: fail("the copy is not current");
}

/* netd's withdrawal of a failed growth can take effect late, so the same record must never cause a growth again. */
static int grow_or_give_up(const struct volume_order *o)
{
	const struct volume_path mark = volume_run_file(o->number, "ungrown");
	char version[24], failed[sizeof(version)] = "";

	snprintf(version, sizeof(version), "%llu", (unsigned long long)o->version);
	if (readlink(mark.path, failed, sizeof(failed) - 1) > 0 && !strcmp(failed, version))
		return -VOLUME_EXIT_UNGROWN;
	if (!backing_grow(o))
		return 0;
	return backing_undo_growth(o) && !replace_symlink(version, mark.path) ? -VOLUME_EXIT_UNGROWN : -1;
}

/* ext4 punches holes when it initializes the new inode tables, so the owner's image is allocated again at the end. */
static int grow(const struct volume_order *o)
{
	if (!o->owner)
		return backing_grow(o)
			       ?: *o->device ? drbd_resize(o->number, o->bytes, false)
					     : backing_resize_mirror(o);
	return grow_or_give_up(o) ?: drbd_resize(o->number, o->bytes, !*o->device) ?: filesystem_grow(drbd_device(o->number).path, o->bytes) ?: backing_grow(o);
}

static int carry_out(const struct volume_order *o)
{
	switch (o->step) {
	case VOLUME_PROBE:
		return probe(o);
	case VOLUME_CREATE:
		return load_module() ?: backing_create(o);
	case VOLUME_ATTACH:
		return attach(o);
	case VOLUME_CONNECT:
		return begin_session(o);
	case VOLUME_ISOLATE:
		if (o->consents)
			drbd_outdate_mirror(o->number);
		return isolate(o->number);
	case VOLUME_PROMOTE: /* the record says that this copy is current, even if it is new to DRBD */
		return drbd_promote(o->number, state_of(o->number).disk < DRBD_CONSISTENT);
	case VOLUME_SPLIT:
		return split(o->number) ?: evidence_check(o);
	case VOLUME_RESUME:
		return drbd_resume(o->number);
	case VOLUME_GROW:
		return grow(o);
	case VOLUME_DEMOTE:
		return drbd_demote(o->number);
	case VOLUME_EVICT:
		return drbd_evict(o->number);
	case VOLUME_DETACH:
		return detach(o->number);
	case VOLUME_ERASE:
		unlink(volume_run_file(o->number, "ungrown").path);
		unlink(volume_device_link(o->name).path);
		unlink(volume_link(o->name, "options").path);
		return backing_erase(o);
	case VOLUME_TRY_MOUNT:
		return evidence_check(o) ?: filesystem_try(o);
	case VOLUME_WATCH:
		return evidence_watch(o);
	case VOLUME_SCAN:
		return scan_compare(o);
	case VOLUME_SERVE:
		return scan_serve(o);
	case VOLUME_CHOOSE:
		return versions_choose(o);
	case VOLUME_SURVEY:
		return survey_run(o);
	case VOLUME_OMIT:
		return survey_omit_gaps(o);
	case VOLUME_UNPAUSE:
		return drbd_unpause(o->number);
	default:
		return fail("unknown step %u; restart netd", o->step);
	}
}

/* A volume that is still mounted is left alone. A closed socket may retransmit, so a shutdown keeps the policies. */
static int detach_all(bool removes_policies)
{
	int err = 0;

	for (unsigned int number = VOLUME_FIRST; number < VOLUME_FIRST + VOLUMES_MAX; number++) {
		struct stat st;

		if (lstat(volume_run_file(number, "id").path, &st) == 0 &&
		    ((state_of(number).primary && drbd_demote(number)) || detach(number)))
			err = -1;
		else if (removes_policies && unlink(volume_run_file(number, "order").path) == 0)
			ipsec_port_close((uint16_t)number, true);
	}
	return err;
}

static int clean_up(void)
{
	if (detach_all(true))
		return -1;
	plaintext_filter_remove(PLAINTEXT_VOLUMES);
	hook_uninstall();
	return 0;
}

int main(int argc, char **argv)
{
	const char *option = argc == 2 ? argv[1] : "";
	struct volume_order order = {0};

	if (argc == 3 && *argv[1] != '-')
		return hook_main(argv);
	if ((argc == 3 || argc == 4) && !strcmp(argv[1], "--outside"))
		return -outside_main(argv + 2);
	umask(022);
	if (!strcmp(option, "--order") && pread(STDIN_FILENO, &order, sizeof(order), 0) > 0)
		return -carry_out(&order);
	if (!strcmp(option, "--check"))
		return -check_node();
	if (!strcmp(option, "--cleanup"))
		return -clean_up();
	if (!strcmp(option, "--shutdown"))
		return access(VOLUME_RUN_DIR, F_OK) == 0 && system_is_stopping() ? -detach_all(false) : 0;
	if (!strcmp(option, "--version"))
		return puts("ssi-volume " SSI_VERSION) < 0;
	if (!strcmp(option, "--help"))
		return fputs(usage, stdout) < 0;
	fputs(usage, stderr);
	return 2;
}
