/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/confine.h"

#include "base/err.h"
#include "base/os/kernel.h"

#include <fcntl.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define READ (LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_READ_DIR)
#define WRITE                                                                  \
    (LANDLOCK_ACCESS_FS_WRITE_FILE | LANDLOCK_ACCESS_FS_MAKE_REG |             \
     LANDLOCK_ACCESS_FS_MAKE_DIR | LANDLOCK_ACCESS_FS_REMOVE_FILE |            \
     LANDLOCK_ACCESS_FS_REMOVE_DIR)
/* The rights that the first version of Landlock knows. */
#define ALL ((LANDLOCK_ACCESS_FS_MAKE_SYM << 1) - 1)

static int
allow(int rules, const char *folder, uint64_t access, struct err *err)
{
    struct landlock_path_beneath_attr below = {
        .allowed_access = access,
        .parent_fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC)};
    int r = 0;

    if (below.parent_fd < 0)
        return err_errno(err, "%s", folder);
    if (syscall(SYS_landlock_add_rule, rules, LANDLOCK_RULE_PATH_BENEATH,
                &below, 0) != 0)
        r = err_errno(err, "Landlock: %s", folder);
    close(below.parent_fd);
    return r;
}

int
confine_thread(const char *readable, const char *writable, struct err *err)
{
    const struct landlock_ruleset_attr attr = {.handled_access_fs = ALL};
    int rules =
        (int)syscall(SYS_landlock_create_ruleset, &attr, sizeof attr, 0);
    int r = 0;

    if (rules < 0)
        return err_errno(err, "this kernel offers no Landlock");
    if (allow(rules, readable, READ, err) != 0 ||
        allow(rules, writable, READ | WRITE, err) != 0)
        r = -1;
    else if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
             syscall(SYS_landlock_restrict_self, rules, 0) != 0)
        r = err_errno(err, "Landlock");
    close(rules);
    return r;
}
