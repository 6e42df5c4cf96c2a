# SPDX-License-Identifier: Apache-2.0
AC_PREREQ([2.71])
AC_INIT([ebsp], [0.1.0], [], [ebsp])
AC_CONFIG_SRCDIR([src/base/err.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_HEADERS([config.h])
AC_REQUIRE_AUX_FILE([tap-driver.sh])
# The makefiles use functions of GNU make.
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects dist-xz no-dist-gzip -Wall -Wno-portability])
AM_SILENT_RULES([yes])

AS_IF([test -z "$CC" && test "$cross_compiling" = no], [CC=$("$srcdir/packaging/compiler")])
AC_PROG_CC
AM_PROG_AR
AC_PROG_RANLIB
# automake's "cru" only makes ar warn
AC_SUBST([ARFLAGS], [cr])
AC_PROG_AWK
AC_PROG_MKDIR_P

AC_MSG_CHECKING([whether $CC is GCC 16, clang 22 or later])
AC_COMPILE_IFELSE([AC_LANG_SOURCE([[
#if __GNUC__ < 16 && __clang_major__ < 22
#error
#endif
int recent;]])], [AC_MSG_RESULT([yes])], [
    AC_MSG_RESULT([no])
    AC_MSG_ERROR([$CC is too old: ebsp needs GCC 16 or clang 22 (with CC unset, ./quickstart deps installs GCC 16)])])
CC="$CC -std=gnu23"

# EBSP_TRY_FLAG(VARIABLE, FLAG): append FLAG when the compiler and linker know it
AC_DEFUN([EBSP_TRY_FLAG], [
    ebsp_save_CFLAGS=$CFLAGS
    CFLAGS="$CFLAGS -Werror $2"
    AC_MSG_CHECKING([whether $CC accepts $2])
    AC_LINK_IFELSE([AC_LANG_PROGRAM([[#include <stdlib.h>]], [])],
        [AC_MSG_RESULT([yes]); $1="$$1 $2"], [AC_MSG_RESULT([no])])
    CFLAGS=$ebsp_save_CFLAGS
])

WARN_CFLAGS=
for flag in -Wall -Wextra -Wpedantic -Wshadow -Wstrict-prototypes \
    -Wmissing-prototypes -Wvla -Wundef -Wformat=2 -Wwrite-strings \
    -Wcast-qual -Wconversion; do
    EBSP_TRY_FLAG([WARN_CFLAGS], [$flag])
done
AC_ARG_ENABLE([werror],
    [AS_HELP_STRING([--enable-werror], [treat warnings as errors])])
AS_IF([test "x$enable_werror" = xyes], [WARN_CFLAGS="$WARN_CFLAGS -Werror"])

# The same bits on every machine: no fused multiply-add that one compiler or
# processor would contract and another would not.
HARD_CFLAGS=
EBSP_TRY_FLAG([HARD_CFLAGS], [-ffp-contract=off])
# The kernels of base/vec.c and nn/optim_kernels.c: at -O2 gcc vectorizes no loop
# of unknown length, and none with a square root that might set errno.
EBSP_TRY_FLAG([HARD_CFLAGS], [-fvect-cost-model=dynamic])
EBSP_TRY_FLAG([HARD_CFLAGS], [-fno-math-errno])
# Without this GCC leaves the padding of an initialized struct undefined, and also the
# bytes of a union behind its first member.  clang clears both by itself.
EBSP_TRY_FLAG([HARD_CFLAGS], [-fzero-init-padding-bits=all])
AC_ARG_ENABLE([hardening],
    [AS_HELP_STRING([--disable-hardening], [no FORTIFY_SOURCE, stack protector])])
HARD_LDFLAGS=
AS_IF([test "x$enable_hardening" != xno], [
    EBSP_TRY_FLAG([HARD_CFLAGS], [-fstack-protector-strong])
    EBSP_TRY_FLAG([HARD_CFLAGS], [-fstack-clash-protection])
    EBSP_TRY_FLAG([HARD_LDFLAGS], [-Wl,-z,relro])
    EBSP_TRY_FLAG([HARD_LDFLAGS], [-Wl,-z,now])
])

AC_ARG_ENABLE([sanitizers],
    [AS_HELP_STRING([--enable-sanitizers=LIST],
        [build with -fsanitize=LIST, for example address,undefined])])
AC_ARG_ENABLE([fuzzing],
    [AS_HELP_STRING([--enable-fuzzing],
        [build tests/fuzz as libFuzzer programs (needs clang 22); no other tests])])
AS_IF([test "x$enable_sanitizers" = xno], [enable_sanitizers=])
AS_IF([test "x$enable_sanitizers" = xyes || test "x$enable_fuzzing" = xyes],
    [enable_sanitizers=address,undefined])
SAN_CFLAGS=
AS_IF([test -n "$enable_sanitizers"], [
    # gcc has no macro of its own that covers all sanitizers.
    SAN_CFLAGS="-fsanitize=$enable_sanitizers -fno-sanitize-recover=all \
-fno-omit-frame-pointer -DEBSP_SANITIZED"
], [AS_IF([test "x$enable_hardening" != xno], [
    # Refused where the user's CFLAGS switch optimization off.
    EBSP_TRY_FLAG([HARD_CFLAGS], [-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2])
])])
AS_IF([test "x$enable_fuzzing" = xyes], [
    SAN_CFLAGS="$SAN_CFLAGS -fsanitize=fuzzer-no-link"
    FUZZ_ENGINE=-fsanitize=fuzzer
    ebsp_save_CFLAGS=$CFLAGS
    CFLAGS="$CFLAGS $SAN_CFLAGS"
    AC_LINK_IFELSE([AC_LANG_PROGRAM([], [])], [],
        [AC_MSG_ERROR([--enable-fuzzing needs clang with libFuzzer: CC=clang-22])])
    CFLAGS=$ebsp_save_CFLAGS
])
AC_SUBST([FUZZ_ENGINE])
AM_CONDITIONAL([FUZZING], [test "x$enable_fuzzing" = xyes])
# A plugin sees nothing of the program that loads it: -z defs says so at link
# time.  (The sanitizers' run time is in the program, hence the exception.)
PLUGIN_LDFLAGS="-shared $HARD_LDFLAGS"
AS_IF([test -z "$SAN_CFLAGS"], [PLUGIN_LDFLAGS="$PLUGIN_LDFLAGS -Wl,-z,defs"])
AC_SUBST([PLUGIN_LDFLAGS])
AC_SUBST([WARN_CFLAGS])
AC_SUBST([HARD_CFLAGS])
AC_SUBST([HARD_LDFLAGS])
AC_SUBST([SAN_CFLAGS])

AC_DEFUN([EBSP_NEED], [AC_MSG_ERROR([$1 not found: install the Debian package $2 (./quickstart does)])])
m4_pattern_forbid([^PKG_CHECK])
PKG_PROG_PKG_CONFIG
AS_IF([test -z "$PKG_CONFIG"], [EBSP_NEED([pkg-config], [pkg-config])])
PKG_CHECK_MODULES([JANSSON], [jansson >= 2.13], [], [EBSP_NEED([jansson], [libjansson-dev])])
PKG_CHECK_MODULES([UV], [libuv >= 1.42], [], [EBSP_NEED([libuv], [libuv1-dev])])
PKG_CHECK_MODULES([CRYPTO], [libcrypto >= 3.0 libssl >= 3.0], [], [EBSP_NEED([OpenSSL], [libssl-dev])])
PKG_CHECK_MODULES([ARCHIVE], [libarchive >= 3.4], [], [EBSP_NEED([libarchive], [libarchive-dev])])
PKG_CHECK_MODULES([ZLIB], [zlib], [], [EBSP_NEED([zlib], [zlib1g-dev])])
PKG_CHECK_MODULES([IMAGE], [libjpeg libpng >= 1.6 libwebp], [], [EBSP_NEED([libjpeg, libpng or libwebp], [libjpeg-dev, libpng-dev or libwebp-dev])])
PKG_CHECK_MODULES([XXHASH], [libxxhash >= 0.8], [], [EBSP_NEED([xxHash], [libxxhash-dev])])
# Its functions that choose among the vector instructions at run time; without
# them src/net/wire/hash_avx2.c takes their place.
AS_VAR_COPY([ebsp_libs], [LIBS])
LIBS="$XXHASH_LIBS $LIBS"
AC_MSG_CHECKING([whether xxHash chooses vector instructions])
AC_LINK_IFELSE([AC_LANG_PROGRAM([[#include <xxh_x86dispatch.h>]],
        [[return (int)XXH3_64bits("", 0);]])],
    [AC_MSG_RESULT([yes])
     AC_DEFINE([XXHASH_DISPATCHES], [1], [xxh_x86dispatch.h works])],
    [AC_MSG_RESULT([no])])
AS_VAR_COPY([LIBS], [ebsp_libs])
PKG_CHECK_MODULES([MHD], [libmicrohttpd >= 0.9.71], [], [EBSP_NEED([libmicrohttpd], [libmicrohttpd-dev])])
PKG_CHECK_MODULES([CURL], [libcurl >= 7.74], [], [EBSP_NEED([libcurl], [libcurl4-openssl-dev])])
PKG_CHECK_MODULES([NCURSES], [ncurses >= 6], [], [EBSP_NEED([ncurses], [libncurses-dev])])
PKG_CHECK_MODULES([PCRE2], [libpcre2-8 >= 10.34], [], [EBSP_NEED([PCRE2], [libpcre2-dev])])
PKG_CHECK_MODULES([UCHARDET], [uchardet >= 0.0.7], [], [EBSP_NEED([uchardet], [libuchardet-dev])])
# libunistring has no file for pkg-config.
AC_CHECK_LIB([unistring], [uc_composition], [UNISTRING_LIBS=-lunistring], [EBSP_NEED([libunistring], [libunistring-dev])])
AC_SUBST([UNISTRING_LIBS])
# oneDNN has no file for pkg-config, but its headers know what they are.
AC_MSG_CHECKING([for oneDNN])
AC_DEFUN([EBSP_DNNL], [AC_COMPUTE_INT([$1], [$2], [#include <dnnl.h>], [$1=none])])
EBSP_DNNL([ebsp_major], [DNNL_VERSION_MAJOR])
EBSP_DNNL([ebsp_minor], [DNNL_VERSION_MINOR])
EBSP_DNNL([ebsp_patch], [DNNL_VERSION_PATCH])
EBSP_DNNL([ebsp_omp], [DNNL_CPU_THREADING_RUNTIME == DNNL_RUNTIME_OMP])
ebsp_dnnl="$ebsp_major.$ebsp_minor.$ebsp_patch"
AS_IF([test "$ebsp_major" = none], [AC_MSG_RESULT([no]); EBSP_NEED([oneDNN], [libdnnl-dev])])
AC_MSG_RESULT([$ebsp_dnnl])
AS_CASE([$ebsp_major.$ebsp_minor],
    [2.@<:@012@:>@|@<:@01@:>@.*|@<:@4-9@:>@.*|??.*],
    [AC_MSG_ERROR([oneDNN $ebsp_dnnl cannot be used: expected 2.3 or later, or 3.x (Debian package libdnnl-dev)])])
AS_IF([test "$ebsp_omp" != 1],
    [AC_MSG_ERROR([oneDNN $ebsp_dnnl cannot be used: it was built without OpenMP for processors (Debian package libdnnl-dev has it)])])
AC_CHECK_LIB([dnnl], [dnnl_primitive_execute], [DNNL_LIBS=-ldnnl], [EBSP_NEED([oneDNN], [libdnnl-dev])])
# oneDNN's own OpenMP runtime (see src/nn/cpu/par.c).
AC_CHECK_LIB([gomp], [GOMP_parallel], [DNNL_LIBS="$DNNL_LIBS -lgomp"], [EBSP_NEED([libgomp], [gcc])])
AC_SUBST([DNNL_LIBS])
AC_SEARCH_LIBS([dlopen], [dl], [], [EBSP_NEED([dlopen], [libc6-dev])])
AC_SEARCH_LIBS([sqrt], [m])
AC_SEARCH_LIBS([pthread_create], [pthread])

AC_ARG_VAR([POD2MAN], [makes the manual pages])
AC_CHECK_PROGS([POD2MAN], [pod2man])
AS_IF([test -z "$POD2MAN"], [EBSP_NEED([pod2man], [perl])])
AC_CHECK_PROGS([BATS], [bats])
AM_CONDITIONAL([HAVE_BATS], [test -n "$BATS"])

AC_CONFIG_FILES([Makefile ebsp.pc ebsp-client.pc])
# A program that is not installed finds what comes with it beside itself
# (base/os/installed.c).
AC_CONFIG_COMMANDS([build-tree], [
    for folder in include models python scenarios; do
        test "$srcdir" = . || { rm -f $folder && ln -s "$srcdir/$folder" $folder; }
    done
])
AC_OUTPUT
