/* SPDX-License-Identifier: Apache-2.0 */
/* Reads which releases of glibc the ELF files of a bundle ask for.  That of
 * this machine would not do: a wheel runs with much older ones. */
#include "hosts/launch/send/bundle.h"

#include <fcntl.h>
#include <link.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PREFIX "GLIBC_2."

static bool
read_at(int fd, uint64_t at, void *to, size_t n)
{
    return pread(fd, to, n, (off_t)at) == (ssize_t)n;
}

/* Relative relocations came with 2.36, and have a name of their own. */
static void
note_name(int fd, uint64_t at, unsigned *newest)
{
    char name[32] = "";
    unsigned minor = 0;

    if (!read_at(fd, at, name, sizeof name - 1))
        return;
    if (strcmp(name, "GLIBC_ABI_DT_RELR") == 0)
        minor = 36;
    else if (strncmp(name, PREFIX, strlen(PREFIX)) == 0)
        minor = (unsigned)strtoul(name + strlen(PREFIX), NULL, 10);
    if (minor > *newest)
        *newest = minor;
}

/* At `at` begins a list of n libraries, each with a list of versions. */
static void
note_needs(int fd, uint64_t at, uint32_t n, uint64_t names, unsigned *newest)
{
    ElfW(Verneed) library;
    ElfW(Vernaux) version;

    for (; n > 0 && read_at(fd, at, &library, sizeof library); n--) {
        uint64_t next = at + library.vn_aux;

        for (unsigned i = 0;
             i < library.vn_cnt && read_at(fd, next, &version, sizeof version);
             i++) {
            note_name(fd, names + version.vna_name, newest);
            next += version.vna_next;
        }
        at += library.vn_next;
    }
}

static void
note_file(int fd, unsigned *newest)
{
    ElfW(Ehdr) head;
    ElfW(Shdr) s, names;

    if (!read_at(fd, 0, &head, sizeof head) ||
        memcmp(head.e_ident, ELFMAG, SELFMAG) != 0)
        return;
    for (size_t i = 0; i < head.e_shnum; i++)
        if (read_at(fd, head.e_shoff + i * sizeof s, &s, sizeof s) &&
            s.sh_type == SHT_GNU_verneed &&
            read_at(fd, head.e_shoff + s.sh_link * sizeof s, &names, sizeof s))
            note_needs(fd, s.sh_offset, s.sh_info, names.sh_offset, newest);
}

/* A file that cannot be read is reported when it is sent. */
unsigned
bundle_find_glibc(const struct bundle *b)
{
    unsigned newest = 0;

    for (size_t i = 0; i < b->n; i++) {
        int fd = open(b->v[i].source, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

        if (fd >= 0) {
            note_file(fd, &newest);
            (void)close(fd);
        }
    }
    return newest;
}
