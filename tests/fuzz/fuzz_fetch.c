/* SPDX-License-Identifier: Apache-2.0 */
/* The bytes as all that a hostile host says when its files are fetched: it can
 * make only plain files in its own folder, within the limit. */
#include "base/fs.h"
#include "base/str.h"
#include "hosts/launch/send/fetch.h"

#include <fcntl.h>
#include <fts.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAX_BYTES 64

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

static void
check_tree(char *top, const char *here)
{
    char *tops[] = {top, NULL};
    FTS *walk = fts_open(tops, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    off_t n_bytes = 0;

    for (FTSENT *e; (e = fts_read(walk));) {
        if (e->fts_level > 0 &&
            (strncmp(e->fts_path, here, strlen(here)) != 0 ||
             !strcmp(e->fts_name, ".git")))
            abort();
        if (e->fts_info == FTS_D || e->fts_info == FTS_DP)
            continue;
        n_bytes += e->fts_statp->st_size;
        if (e->fts_info != FTS_F || (e->fts_statp->st_mode & 07111) ||
            n_bytes > MAX_BYTES)
            abort();
    }
    (void)fts_close(walk);
}

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    char top[] = "/tmp/ebsp-fuzz-XXXXXX", here[sizeof top + 8];
    const struct fetch_task t = {.here = here,
                                 .there = "there",
                                 .claim = "claim",
                                 .limit = {MAX_BYTES, SEND_DEFAULT_FILES}};
    int from = memfd_create("host", MFD_CLOEXEC);
    int to = open("/dev/null", O_WRONLY | O_CLOEXEC);
    struct fetch_result result;

    if (!mkdtemp(top) || fs_write_all(from, data, n, NULL) != 0 ||
        lseek(from, 0, SEEK_SET) != 0)
        abort();
    (void)str_printf(here, sizeof here, "%s/host", top);
    (void)fetch_take(&t, from, to, &result, NULL);
    buf_release(&result.left);
    check_tree(top, here);
    (void)fs_remove(top, NULL);
    close(from);
    close(to);
    return 0;
}
