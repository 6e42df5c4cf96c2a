/* SPDX-License-Identifier: Apache-2.0 */
#include "data/fetch/sha256.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define BLOCK ((size_t)1 << 18)

static int
add_file(EVP_MD_CTX *ctx, int fd, void *block, const char *path,
         struct err *err)
{
    ssize_t n;

    while ((n = read(fd, block, BLOCK)) != 0) {
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return err_errno(err, "%s", path);
        if (!EVP_DigestUpdate(ctx, block, (size_t)n))
            return err_nomem(err);
    }
    return 0;
}

/* Sums the n_head bytes of `head`, then the file. */
static int
sum_file(const EVP_MD *kind, const char *head, size_t n_head, const char *path,
         char sum[SHA256_CHARS], struct err *err)
{
    static const char digits[] = "0123456789abcdef";
    unsigned char bytes[EVP_MAX_MD_SIZE];
    unsigned n = 0;
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    void *block = mem_alloc(BLOCK, 1);
    int fd = open(path, O_RDONLY | O_CLOEXEC), r = -1;

    if (fd < 0)
        err_errno(err, "%s", path);
    else if (!ctx || !block || !EVP_DigestInit_ex(ctx, kind, NULL) ||
             !EVP_DigestUpdate(ctx, head, n_head))
        err_nomem(err);
    else
        r = add_file(ctx, fd, block, path, err);
    if (r == 0 && !EVP_DigestFinal_ex(ctx, bytes, &n))
        r = err_nomem(err);
    for (size_t i = 0; i < n; i++) {
        sum[2 * i] = digits[bytes[i] >> 4];
        sum[2 * i + 1] = digits[bytes[i] & 15];
    }
    sum[2 * (size_t)n] = '\0';
    if (fd >= 0)
        close(fd);
    mem_free(block);
    EVP_MD_CTX_free(ctx);
    return r;
}

int
sha256_file(const char *path, char sum[SHA256_CHARS], struct err *err)
{
    return sum_file(EVP_sha256(), "", 0, path, sum, err);
}

int
git_id_of_file(const char *path, char sum[SHA256_CHARS], struct err *err)
{
    char head[32];
    uint64_t size;

    if (fs_size(path, &size, err) != 0)
        return -1;
    (void)str_printf(head, sizeof head, "blob %llu", (unsigned long long)size);
    return sum_file(EVP_sha1(), head, strlen(head) + 1, path, sum, err);
}

bool
sha256_is_sum(const char *text)
{
    return strlen(text) == SHA256_CHARS - 1 &&
           strspn(text, "0123456789abcdefABCDEF") == SHA256_CHARS - 1;
}

bool
sha256_equal(const char *a, const char *b)
{
    return strcasecmp(a, b) == 0;
}
