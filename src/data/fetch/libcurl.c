/* SPDX-License-Identifier: Apache-2.0 */
#include "data/fetch/libcurl.h"

#include "base/err.h"

#include <dlfcn.h>
#include <string.h>

static bool
find(void *dl, const char *name, void *function)
{
    void *symbol = dlsym(dl, name);

    memcpy(function, &symbol, sizeof symbol); /* ISO C lacks this cast */
    return symbol != NULL;
}

int
libcurl_load(struct libcurl *lib, struct err *err)
{
    void *dl = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);

#define FIND(name) find(dl, "curl_" #name, &lib->name)
    if (dl && FIND(easy_init) && FIND(easy_setopt) && FIND(easy_perform) &&
        FIND(easy_getinfo) && FIND(easy_strerror) && FIND(easy_cleanup) &&
        FIND(slist_append) && FIND(slist_free_all))
        return 0;
#undef FIND
    return err_set(err, ERR_SYS,
                   "downloads need libcurl (Debian package libcurl4): %s",
                   dlerror());
}
