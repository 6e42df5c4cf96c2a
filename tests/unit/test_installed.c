/* SPDX-License-Identifier: Apache-2.0 */
/* Where an installation lies that was moved.  Finding files in it is tested by
 * tests/bats/names.bats and install.bats with whole installations. */
#include "base/mem.h"
#include "base/os/installed.h"
#include "tap.h"

static void
is_moved(const char *exe_dir, const char *bin, const char *dir,
         const char *want)
{
    char *got = installed_relocate(exe_dir, bin, dir);

    is_str(got, want, want);
    mem_free(got);
}

static void
an_installation_can_be_moved(void)
{
    static const char share[] = "/usr/local/share/ebsp/models";

    is_moved("/usr/local/bin", "/usr/local/bin", share, share);
    is_moved("/opt/x/bin", "/usr/local/bin", share, "/opt/x/share/ebsp/models");
    is_moved("/bin", "/usr/local/bin", share, "/share/ebsp/models");
    is_moved("/opt/x/bin", "/usr/bin", "/usr/lib/x86_64-linux-gnu/ebsp",
             "/opt/x/lib/x86_64-linux-gnu/ebsp");
}

static void
folders_may_have_nothing_in_common(void)
{
    is_moved("/r/opt/ebsp/bin", "/opt/ebsp/bin", "/srv/ebsp", "/r/srv/ebsp");
    /* "share" begins like "sbin", which makes no common folder */
    is_moved("/r/usr/sbin", "/usr/sbin", "/usr/share", "/r/usr/share");
    is_moved("/r/tools", "/tools", "/tools/ebsp", "/r/tools/ebsp");
    is_moved("/r/tools/bin", "/tools/bin", "/tools", "/r/tools");
}

static void
fewer_folders_than_expected_end_at_the_root(void)
{
    is_moved("/", "/usr/bin", "/usr/share", "/share");
    is_moved("/x", "/a/b/c/bin", "/share", "/share");
}

int
main(void)
{
    an_installation_can_be_moved();
    folders_may_have_nothing_in_common();
    fewer_folders_than_expected_end_at_the_root();
    return done();
}
