/* SPDX-License-Identifier: Apache-2.0 */
/* Patterns for the libraries of glibc.  These fit only the loader of their own
 * system, so no bundle has them.  packaging/bundle takes all strings of this
 * file. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_GLIBC_NAMES_H
#define EBSP_HOSTS_LAUNCH_SEND_GLIBC_NAMES_H

static const char *const glibc_names[] = {
    "ld-*",        "ld64*",         "libc.so*",       "libm.so*",
    "libmvec.so*", "libdl.so*",     "libpthread.so*", "librt.so*",
    "libanl.so*",  "libresolv.so*", "libutil.so*",    "libnss_*"};

#endif
