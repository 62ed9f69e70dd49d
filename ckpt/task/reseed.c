// SPDX-License-Identifier: GPL-2.0
/*
 * Makes OpenSSL 3 reseed its generators in restored processes, as it does after a fork. Each generator compares the result
 * of getpid() with that of its previous request. libcrypto's only other call of getpid() contributes to a nonce.
 *
 * The library's own GOT entry for getpid() is therefore pointed to a function that adds an offset. No state of OpenSSL
 * is changed and none of its code is run, so it does not matter where a thread was frozen or which locks it holds.
 */
#include <elf.h>
#include <fnmatch.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/task/restore.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

#define LIBRARY	     "libcrypto?(-*).so.3" /* Python's wheels add a checksum to the name */
#define OFFSET_STEP  (1U << 22)		   /* the limit of PIDs, so no two results are equal */
#define SEGMENTS_MAX 32

/* ---- the replacement for getpid() ---- */

struct replacement {
	unsigned char code[24];
	uint64_t offset;
};

#define STRING(x) #x
#define NUMBER(x) STRING(x)
#ifdef __x86_64__
#define JUMP_SLOT R_X86_64_JUMP_SLOT
#define GLOB_DAT  R_X86_64_GLOB_DAT
#define CODE	  "endbr64; mov $" NUMBER(SYS_getpid) ", %eax; syscall; add 1f(%rip), %eax; ret"
#else
#define JUMP_SLOT R_AARCH64_JUMP_SLOT
#define GLOB_DAT  R_AARCH64_GLOB_DAT
#define CODE	  "mov x8, " NUMBER(SYS_getpid) "; svc 0; ldr w1, 1f; add w0, w0, w1; ret"
#endif

extern const struct replacement first_replacement __attribute__((visibility("hidden")));
__asm__(".pushsection .rodata; .balign 8; first_replacement: " CODE
	"; .org first_replacement + 24; 1: .quad 0; .popsection");

/* ptrace writes to pages that are not writable. The hooks would take a call of ptrace() for CRIU's own. */
static bool write_word(pid_t pid, uint64_t at, uint64_t word)
{
	return syscall(SYS_ptrace, (long)PTRACE_POKEDATA, (long)pid, at, word) == 0;
}

/* Returns the address, or 0. The page is never writable, so MemoryDenyWriteExecute= allows it. */
static uint64_t map_replacement(struct tracee_syscall_context *r)
{
	const long at = remote_call(r, SYS_mmap, 0, sizeof(first_replacement), PROT_READ | PROT_EXEC,
				    MAP_PRIVATE | MAP_ANONYMOUS, -1UL);
	uint64_t words[sizeof(first_replacement) / sizeof(uint64_t)];
	bool is_written = at > 0;

	memcpy(words, &first_replacement, sizeof(words));
	for (size_t i = 0; is_written && i < ARRAY_SIZE(words); i++)
		is_written = write_word(r->tid, (uint64_t)at + i * sizeof(*words), words[i]);
	return is_written ? (uint64_t)at : 0;
}

/* An earlier restore may have left the function, in which a thread may be frozen. Only its offset changes then. */
static void change_getpid(struct tracee_syscall_context *r, uint64_t entry, uint64_t function)
{
	struct replacement now;

	if (!tracee_read(r->tid, function, &now, sizeof(now)) ||
	    memcmp(now.code, first_replacement.code, sizeof(now.code)) != 0) {
		function = map_replacement(r);
		now.offset = 0;
	}
	if (function &&
	    write_word(r->tid, function + offsetof(struct replacement, offset), now.offset + OFFSET_STEP))
		write_word(r->tid, entry, function);
}

/* ---- the library in the process's memory ---- */

/* A takeover may map a copy of the file under another name, so only the contents identify the library. */
struct library {
	pid_t pid;
	uint64_t base;
	uint64_t dynamic[DT_NUM]; /* the values of the dynamic section */
};

static bool read_dynamic_section(struct library *l)
{
	Elf64_Phdr segment;
	Elf64_Ehdr head;
	Elf64_Dyn entry;
	uint64_t at = 0;

	if (!tracee_read(l->pid, l->base, &head, sizeof(head)) ||
	    memcmp(head.e_ident, ELFMAG, SELFMAG) != 0 || head.e_ident[EI_CLASS] != ELFCLASS64 ||
	    head.e_type != ET_DYN || head.e_phnum > SEGMENTS_MAX)
		return false;
	for (size_t i = 0; !at && i < head.e_phnum; i++)
		if (tracee_read(l->pid, l->base + head.e_phoff + i * sizeof(segment), &segment,
				sizeof(segment)) &&
		    segment.p_type == PT_DYNAMIC)
			at = l->base + segment.p_vaddr;
	for (; at && tracee_read(l->pid, at, &entry, sizeof(entry)) && entry.d_tag; at += sizeof(entry))
		if ((uint64_t)entry.d_tag < DT_NUM)
			l->dynamic[entry.d_tag] = entry.d_un.d_val;
	return l->dynamic[DT_SONAME];
}

/* glibc has added the base to the addresses in the dynamic section, but musl has not. */
static bool read_table(const struct library *l, int tag, uint64_t offset, void *data, size_t size)
{
	const uint64_t table = l->dynamic[tag];

	return tracee_read(l->pid, (table < l->base ? l->base + table : table) + offset, data, size);
}

static bool has_name(const struct library *l, uint64_t offset, const char *pattern)
{
	char name[48] = "";

	return read_table(l, DT_STRTAB, offset, name, sizeof(name) - 1) &&
	       !fnmatch(pattern, name, FNM_EXTMATCH);
}

/* Returns the address of the GOT entry for getpid() that a table of relocations names, or 0. */
static uint64_t find_entry(const struct library *l, int table, int size_tag)
{
	const size_t size = l->dynamic[size_tag];
	_free_ Elf64_Rela *all = malloc(size);

	if (!all || !read_table(l, table, 0, all, size))
		return 0;
	for (const Elf64_Rela *r = all; r < all + size / sizeof(*all); r++) {
		Elf64_Sym symbol;

		if ((ELF64_R_TYPE(r->r_info) == JUMP_SLOT || ELF64_R_TYPE(r->r_info) == GLOB_DAT) &&
		    read_table(l, DT_SYMTAB, ELF64_R_SYM(r->r_info) * sizeof(symbol), &symbol,
			       sizeof(symbol)) &&
		    symbol.st_shndx == SHN_UNDEF && has_name(l, symbol.st_name, "getpid"))
			return l->base + r->r_offset;
	}
	return 0;
}

static bool is_code(pid_t pid, uint64_t address)
{
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	struct procfs_map map;

	while (procfs_next_map(&maps, &map))
		if (address >= map.start && address < map.end)
			return map.perms[2] == 'x';
	return false;
}

/* The entry leads to no code if the file is mapped only as data, or if the loader has not relocated it yet. */
static void reseed_library(struct tracee_syscall_context *r, uint64_t base)
{
	struct library l = {r->tid, base};
	uint64_t entry, function;

	if (!read_dynamic_section(&l) || !has_name(&l, l.dynamic[DT_SONAME], LIBRARY))
		return;
	entry = find_entry(&l, DT_JMPREL, DT_PLTRELSZ) ?: find_entry(&l, DT_RELA, DT_RELASZ);
	if (entry && tracee_read(l.pid, entry, &function, sizeof(function)) && is_code(l.pid, function))
		change_getpid(r, entry, function);
}

static int reseed_process(pid_t saved_pid)
{
	struct tracee_syscall_context r = {0};
	const int err = tracee_switch_to_thread_by_saved_tid(&r, saved_pid);
	_procfs_ struct procfs maps = procfs_open(r.tid, "maps");
	struct procfs_map map;

	while (procfs_next_map(&maps, &map))
		if (map.inode && !map.offset && map.perms[3] == 'p')
			reseed_library(&r, map.start);
	return err ?: tracee_restore_saved_state(&r);
}

int tasks_reseed_openssl(int images, char error[CKPT_ERROR_MAX])
{
	_tasks_ was = {0};
	int err = task_snapshot_load_from_images(&was, images);

	for (size_t i = 0; !err && i < was.threads; i++)
		if (was.thread[i].tid == was.thread[i].pid)
			err = reseed_process(was.thread[i].pid);
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot reseed OpenSSL's generators: %s", strerror(-err));
	return err;
}
