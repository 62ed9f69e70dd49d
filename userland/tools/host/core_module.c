// SPDX-License-Identifier: GPL-2.0
/*
 * Find out what would prevent a netssi module from loading: the kernel release, signatures, missing BTF or
 * administrative policy.
 */
#include "core_module.h"

#include <elf.h>
#include <fcntl.h>
#include <glob.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <ssi/core.h>
#include <ssi/dip.h>

#include "userland/lib/util/cleanup.h"

#define NAME	   "ssi_core"
#define LOADED	   "/sys/module/" NAME
#define LOADED_BTF "/sys/kernel/btf/" NAME
#define INSTALLED  "/lib/modules/*/{updates,updates/dkms,extra}/%s.ko*"

/* Files from netssi-dkms: the log of a failed build, and the signing key. */
#define DKMS_LOG "/var/lib/dkms/netssi/*/build/make.log"
#define DKMS_KEY "/var/lib/dkms/mok.pub"

#define OLDEST_KERNEL "6.12" /* as in packaging/dkms/build */

#define OPTIONAL_PREFIX "optional: netd queues packets during a migration instead; to use the module, "

static void close_pipe(FILE **f)
{
	if (*f)
		pclose(*f);
}

static void line_of(FILE *f, char *out, size_t size)
{
	if (!f || !fgets(out, (int)size, f))
		out[0] = '\0';
	out[strcspn(out, "\n")] = '\0';
}

/* Read the first line of a small file, or "" on failure. */
static void read_line(const char *path, char *out, size_t size)
{
	_fclose_ FILE *f = fopen(path, "re");

	line_of(f, out, size);
}

/* Read the first line of a command's output, or "" on failure. */
static void read_command_line(const char *command, char *out, size_t size)
{
	_cleanup_(close_pipe) FILE *f = popen(command, "re");

	line_of(f, out, size);
}

/* Record a problem and its remedy, and return false. */
__attribute__((format(printf, 3, 4))) static bool refuse(struct module_look *m, const char *remedy,
							 const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(m->text, sizeof(m->text), fmt, ap);
	va_end(ap);
	snprintf(m->remedy, sizeof(m->remedy), "%s%s", m->without, remedy);
	return false;
}

/* Run `program` on the module and read the first line of its output. */
static void query_module(const struct module_look *m, const char *program, char *out, size_t size)
{
	char command[128];

	snprintf(command, sizeof(command), "%s %s 2>/dev/null", program, m->name);
	read_command_line(command, out, size);
}

/* ---- module file ---- */
static bool was_built(struct module_look *m)
{
	char remedy[256];
	glob_t found;
	bool built = glob(DKMS_LOG, 0, nullptr, &found) != 0;

	if (!built) {
		snprintf(remedy, sizeof(remedy), "see %.100s", found.gl_pathv[0]);
		refuse(m, remedy, "the module could not be built for this kernel");
	}
	globfree(&found);
	return built;
}

/* Debian has a headers package for each kernel flavour. The second package follows kernel upgrades. */
static bool has_headers(const char *release, char *remedy, size_t size)
{
	const char *flavour = strstr(release, "-cloud-") ?: strstr(release, "-rt-");
	char path[128];

	snprintf(remedy, size, "install netssi-dkms and this kernel's headers: linux-headers-%s%s%s", release,
		 flavour ? " and linux-headers" : "", flavour ?: "");
	if (access("/usr/bin/dpkg", X_OK))
		snprintf(remedy, size, "build it from netssi's source, because only Debian has a package");
	snprintf(path, sizeof(path), "/lib/modules/%s/build/include", release);
	return !access(path, F_OK);
}

static bool is_installed(struct module_look *m, const char *release)
{
	char file[256], other[64] = "", install[256];
	bool headers = has_headers(release, install, sizeof(install));
	glob_t found;

	query_module(m, "modinfo -F filename", file, sizeof(file));
	if (file[0] && !access(file, F_OK))
		return true;
#ifdef __aarch64__
	return refuse(m, "use an amd64 node", "the module is not available for arm64");
#endif
	if (strverscmp(release, OLDEST_KERNEL) < 0)
		return refuse(m, "boot a newer kernel", "the module needs Linux " OLDEST_KERNEL " or later");
	if (!was_built(m))
		return false;
	snprintf(file, sizeof(file), INSTALLED, m->name);
	if (!glob(file, GLOB_BRACE, nullptr, &found))
		sscanf(found.gl_pathv[0], "/lib/modules/%63[^/]", other);
	globfree(&found);
	if (!other[0] || !strcmp(other, release))
		return refuse(m, install, "the module is not installed for this kernel");
	return refuse(m, headers ? "boot that kernel, or run make and make install on this one" : install,
		      "the module is installed for kernel %s only, but %s is running", other, release);
}

/* Check whether the administrator has disabled loading of the module. */
static bool may_be_loaded(struct module_look *m)
{
	char line[256];

	read_line("/proc/sys/kernel/modules_disabled", line, sizeof(line));
	if (!strcmp(line, "1"))
		return refuse(m, "load it before kernel.modules_disabled is set (/etc/modules-load.d)",
			      "module loading is disabled (kernel.modules_disabled)");
	query_module(m, "modprobe -n -v", line, sizeof(line));
	if (!strncmp(line, "install ", 8))
		return refuse(m, "remove that line from /etc/modprobe.d",
			      "modprobe is configured not to load the module: %.150s", line);
	return true;
}

/* The kernel does not expose its own vermagic, so compare with that of an in-tree module. */
static bool fits_kernel(struct module_look *m, const char *release)
{
	static const char rebuild[] =
		"install this kernel's headers, then run make clean, make and make install";
	char magic[256], other[256];
	size_t n = strlen(release);

	query_module(m, "modinfo -F vermagic", magic, sizeof(magic));
	if (strncmp(magic, release, n) || (magic[n] && magic[n] != ' '))
		return refuse(m, rebuild, "the module was built for kernel %.*s, but %s is running",
			      (int)strcspn(magic, " "), magic, release);
	read_command_line("for m in tun veth tipc; do modinfo -F vermagic $m; done 2>/dev/null", other,
			  sizeof(other));
	if (other[0] && strcmp(magic, other))
		return refuse(m, rebuild,
			      "the module was built for \"%.80s\", but this kernel needs \"%.80s\"", magic,
			      other);
	return true;
}

/* ---- signatures ---- */
static const char *signature_policy(void)
{
	char line[128];

	read_line("/sys/module/module/parameters/sig_enforce", line, sizeof(line));
	if (line[0] == 'Y')
		return "module.sig_enforce";
	read_line("/sys/kernel/security/lockdown", line, sizeof(line));
	if (strstr(line, "[integrity]") || strstr(line, "[confidentiality]"))
		return "kernel lockdown, as with Secure Boot";
	return nullptr;
}

/* If the caller cannot see any keys, assume that the key is known. */
static bool key_is_known(const char *signer)
{
	_fclose_ FILE *f = fopen("/proc/keys", "re");
	bool any = false;
	char line[512];

	while (f && fgets(line, sizeof(line), f)) {
		if (!strstr(line, " asymmetri "))
			continue;
		any = true;
		if (strstr(line, signer))
			return true;
	}
	return !any;
}

static bool signature_fits(struct module_look *m)
{
	static const char sign[] =
		"sign the module with a key that the machine trusts (see 'The kernel module' in the docs)";
	static const char enrol[] = "run `mokutil --import " DKMS_KEY
				    "`, reboot, and confirm the key before the system starts";
	const char *who = signature_policy();
	char id[64], signer[128];

	if (!who)
		return true;
	query_module(m, "modinfo -F sig_id", id, sizeof(id));
	if (!id[0])
		return refuse(m, sign,
			      "this kernel requires signed modules (%s), and the module is not signed", who);
	query_module(m, "modinfo -F signer", signer, sizeof(signer));
	if (signer[0] && !key_is_known(signer))
		return refuse(
			m, access(DKMS_KEY, F_OK) ? sign : enrol,
			"this kernel requires signed modules (%s), and does not know the key of \"%.80s\"",
			who, signer);
	return true;
}

static bool would_load(struct module_look *m)
{
	struct utsname u;

	uname(&u);
	return is_installed(m, u.release) && may_be_loaded(m) && fits_kernel(m, u.release) &&
	       signature_fits(m);
}

/* ---- BTF ---- */
static bool within(size_t size, uint64_t at, uint64_t len)
{
	return at <= size && len <= size - at;
}

static bool has_section(const uint8_t *elf, size_t size, const char *name)
{
	const Elf64_Ehdr *h = (const void *)elf;
	const Elf64_Shdr *s, *names;

	if (size < sizeof(*h) || memcmp(h->e_ident, ELFMAG, SELFMAG) || h->e_ident[EI_CLASS] != ELFCLASS64 ||
	    h->e_shentsize != sizeof(*s) || h->e_shstrndx >= h->e_shnum || h->e_shoff % 8 ||
	    !within(size, h->e_shoff, (uint64_t)h->e_shnum * sizeof(*s)))
		return false;
	s = (const void *)(elf + h->e_shoff);
	names = &s[h->e_shstrndx];
	if (!within(size, names->sh_offset, names->sh_size))
		return false;
	for (int i = 0; i < h->e_shnum; i++)
		if (within(names->sh_size, s[i].sh_name, strlen(name) + 1) &&
		    !strcmp((const char *)elf + names->sh_offset + s[i].sh_name, name))
			return true;
	return false;
}

/* Compressed modules come from packages and are assumed to have BTF. */
static bool file_has_btf(const char *path)
{
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
	size_t len = strlen(path);
	struct stat st;
	void *elf;
	bool has;

	if (len < 3 || strcmp(path + len - 3, ".ko") || fd < 0 || fstat(fd, &st) || !st.st_size)
		return true;
	elf = mmap(nullptr, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	if (elf == MAP_FAILED)
		return true;
	has = has_section(elf, (size_t)st.st_size, ".BTF");
	munmap(elf, (size_t)st.st_size);
	return has;
}

static void check_btf(struct core_module *m, bool loaded)
{
	char file[256];

	if (access("/sys/kernel/btf/vmlinux", F_OK)) {
		refuse(&m->module, "use a kernel with CONFIG_DEBUG_INFO_BTF",
		       "the kernel queues packets during a migration, but it has no BTF, so bind() does "
		       "not wait for the cluster");
		return;
	}
	read_command_line("modinfo -F filename " NAME " 2>/dev/null", file, sizeof(file));
	m->claims = loaded ? !access(LOADED_BTF, F_OK) : file_has_btf(file);
	if (!m->claims)
		refuse(&m->module,
		       "rebuild the module with pahole and the kernel headers installed (make deps), then "
		       "run `systemctl stop netd; netd --unload-core; systemctl start netd`",
		       "the kernel queues packets during a migration, but the module has no BTF, so "
		       "bind() does not wait for the cluster");
}

/* ---- entry points ---- */
/* A loaded module may be older than the installed one, so check its version. */
static bool loaded_fits(struct core_module *m)
{
	char version[16];

	read_line(LOADED "/version", version, sizeof(version));
	if (atoi(version) == SSI_CORE_VERSION)
		return true;
	return refuse(&m->module, "run `systemctl restart netd`, which loads the installed module",
		      "the loaded module is from another release");
}

void core_module_probe(struct core_module *m)
{
	bool loaded = access(LOADED, F_OK) == 0;

	*m = (struct core_module){.module = {NAME, loaded ? "" : OPTIONAL_PREFIX,
					     .text = "the kernel queues packets during a migration"}};
	m->queue = loaded ? loaded_fits(m) : would_load(&m->module);
	m->module.without = "";
	if (m->queue)
		check_btf(m, loaded);
}

bool dip_module_probe(struct module_look *m)
{
	char version[16];

	*m = (struct module_look){"dip", "", .text = "the netfilter data path is available"};
	if (access("/sys/module/dip", F_OK))
		return would_load(m);
	read_line("/sys/module/dip/version", version, sizeof(version));
	return atoi(version) == DIP_ABI ||
	       refuse(m,
		      "install this release's netssi-dkms and reboot when convenient; BPF programs serve "
		      "until then",
		      "the loaded module is from another release, and either DIP rules keep it loaded or no "
		      "newer one is installed");
}

bool dynstream_module_probe(struct module_look *m)
{
	*m = (struct module_look){"dynstream", "",
				  .text = "the TCP bypass between local applications is available"};
	return !access("/sys/module/dynstream", F_OK) || would_load(m);
}
