/* SPDX-License-Identifier: Apache-2.0 */
/* What the table of public data sets says can be used. */
#include "tap.h"

#include "data/fetch/sha256.h"
#include "data/sets/catalogue.h"

#include <string.h>

static bool
is_complete(const struct set_file *f)
{
    return f->n_bytes > 0 && f->sha256 && sha256_is_sum(f->sha256) && !f->url;
}

static bool
is_address(const char *s)
{
    return s[strlen(s) - 1] == '/' &&
           (!strncmp(s, "https://", 8) || !strncmp(s, "http://", 7));
}

static void
test_set(const struct data_set *s)
{
    size_t n_files = 0, n_addresses = 0, n_good = 0;

    for (size_t i = 0; i < SET_MAX_FILES; i++) {
        n_files += s->file[i].name != NULL;
        n_addresses += s->address[i] != NULL;
        n_good += s->file[i].name && is_complete(&s->file[i]);
        n_good += s->address[i] && is_address(s->address[i]);
    }
    ok(n_files > 0 && n_addresses > 0 && n_good == n_files + n_addresses,
       "%s: each file has a size and a sum, each address a scheme", s->name);
    ok(catalogue_find(s->name) == s, "%s: there is one of this name", s->name);
}

int
main(void)
{
    for (const struct data_set *s = catalogue; s->name; s++)
        test_set(s);
    ok(catalogue_of_path("mnist/train") == catalogue_find("mnist") &&
           !catalogue_of_path("mnist2/train") && !catalogue_find("mnist/train"),
       "a path belongs to the set whose folder it begins with");
    return done();
}
