/* SPDX-License-Identifier: Apache-2.0 */
/* Copies this ebsp into the cache of a host, for --send-ebsp.  The host needs
 * only sh and tar.
 *
 * The bundle is put together from the files that this process really uses, so
 * it does not matter how ebsp was installed.  It has the libraries of `make
 * bundle`: all but those of glibc.
 *
 *   ebsp          a script that runs the program with these libraries
 *   lib/          the libraries
 *   tree/         the program, and beside it plugins/, models/, python/ and
 *                 libebsp.so.1, as in a build tree (base/os/installed.h) */
#ifndef EBSP_HOSTS_LAUNCH_SEND_BUNDLE_H
#define EBSP_HOSTS_LAUNCH_SEND_BUNDLE_H

#include <stddef.h>
#include <stdint.h>

struct err;

/* Below the home folder of a host; each bundle has a folder with its name. */
#define BUNDLE_CACHE    ".cache/ebsp/bundle"
#define BUNDLE_CAP_NAME 64
#define BUNDLE_MAX_FILE ((size_t)2 << 30)
/* Exit status of the installer: the host has this ebsp, and needs none. */
#define BUNDLE_NOT_NEEDED 76

struct bundle_file {
    char *name;   /* in the bundle */
    char *source; /* on this machine */
};

struct bundle {
    struct bundle_file *v;
    size_t n;
    uint64_t n_bytes;
    char name[BUNDLE_CAP_NAME]; /* "0.1.0-HASH": changes when a file does */
    /* Hashes of the content, by which two installations of one version differ:
     * of the program with its policies, and of these with libebsp.so.1 and the
     * Python package. */
    uint64_t program, whole;
};

/* ---- bundle.c ------------------------------------------------------------ */

/* Finds the files.  Release it also after a failure. */
int bundle_init(struct bundle *b, struct err *err);
void bundle_release(struct bundle *b);
/* Has this ebsp what a program needs: libebsp.so.1 and the Python package? */
bool bundle_has_client(void);
/* Returns such a hash of the Python package alone; 0: there is none. */
uint32_t bundle_hash_package(void);

/* ---- glibc.c ------------------------------------------------------------- */

/* Returns N if glibc 2.N is the oldest that all files of the bundle run with,
 * or 0 if none of them asks for a release. */
unsigned bundle_find_glibc(const struct bundle *b);

/* ---- install.c ----------------------------------------------------------- */

/* `ssh` runs sh on the host, and `own` is where the host may have ebsp.  That
 * one is kept if "ebsp worker" with the option `trial` greets as this version,
 * and if it has the same hash: `whole` for --has-client, else `program`.
 * Prints a greeting (wire/join.h) when the host has answered.  *status is that
 * of waitpid for ssh. */
int bundle_run_installer(const char *name, const char *own, const char *trial,
                         const char *const *ssh, int *status, struct err *err);

#endif
