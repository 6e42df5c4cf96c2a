/* SPDX-License-Identifier: Apache-2.0 */
/* What Linux has gained since 4.18, whose headers the portable wheel is built
 * with.  The wheel uses all this where the running kernel has it.  The numbers
 * of the system calls are the same on x86-64 and arm64. */
#ifndef EBSP_BASE_OS_KERNEL_H
#define EBSP_BASE_OS_KERNEL_H

#include <fcntl.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>

#ifndef F_SEAL_FUTURE_WRITE
#    define F_SEAL_FUTURE_WRITE 0x10
#endif
#ifndef MADV_POPULATE_WRITE
#    define MADV_POPULATE_WRITE 23
#endif
#ifndef SYS_pidfd_send_signal
#    define SYS_pidfd_send_signal 424
#endif
#ifndef SYS_pidfd_open
#    define SYS_pidfd_open 434
#endif

#ifdef SYS_landlock_create_ruleset
#    include <linux/landlock.h>
#else
#    define SYS_landlock_create_ruleset 444
#    define SYS_landlock_add_rule       445
#    define SYS_landlock_restrict_self  446

#    define LANDLOCK_RULE_PATH_BENEATH     1
#    define LANDLOCK_ACCESS_FS_WRITE_FILE  (1ULL << 1)
#    define LANDLOCK_ACCESS_FS_READ_FILE   (1ULL << 2)
#    define LANDLOCK_ACCESS_FS_READ_DIR    (1ULL << 3)
#    define LANDLOCK_ACCESS_FS_REMOVE_DIR  (1ULL << 4)
#    define LANDLOCK_ACCESS_FS_REMOVE_FILE (1ULL << 5)
#    define LANDLOCK_ACCESS_FS_MAKE_DIR    (1ULL << 7)
#    define LANDLOCK_ACCESS_FS_MAKE_REG    (1ULL << 8)
#    define LANDLOCK_ACCESS_FS_MAKE_SYM    (1ULL << 12)

struct landlock_ruleset_attr {
    uint64_t handled_access_fs;
};

struct landlock_path_beneath_attr {
    uint64_t allowed_access;
    int32_t parent_fd;
} __attribute__((packed));
#endif

#endif
