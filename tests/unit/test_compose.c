/* SPDX-License-Identifier: Apache-2.0 */
/* Text whose marks are characters of their own, as Mac OS stores names. */
#include "tap.h"

#include "base/compose.h"
#include "base/mem.h"

static void
check(const char *text, const char *want)
{
    char *got = compose_text(text), *again = compose_text(want);

    is_str(got, want, want);
    is_str(again, want, "and stays");
    mem_free(got);
    mem_free(again);
}

int
main(void)
{
    check("", "");
    check("plain", "plain");
    check("Cafe\xcc\x81 Mu\xcc\x88ller", "Café Müller");
    check("A\xcc\x8angstro\xcc\x88m", "Ångström");
    check("Vie\xcc\xa3\xcc\x82t", "Việt"); /* two marks */
    check("и\xcc\x86", "й");
    check("か\xe3\x82\x99", "が");
    check("\xe1\x84\x92\xe1\x85\xa1\xe1\x86\xab\xe1\x84\x80\xe1\x85\xb3"
          "\xe1\x86\xaf",
          "한글");
    check("q\xcc\x81", "q\xcc\x81"); /* no such letter */
    check("\xcc\x81 alone", "\xcc\x81 alone");
    check("latin-1: caf\xe9\xcc\x81", "latin-1: caf\xe9\xcc\x81");

    /* Full NFC changes these, and with them the hashes of stored data sets. */
    check("\xe2\x84\xa6", "\xe2\x84\xa6");          /* the ohm sign */
    check("\xe0\xa5\x98", "\xe0\xa5\x98");          /* Devanagari qa */
    check("e\xcc\x82\xcc\xa3", "\xc3\xaa\xcc\xa3"); /* marks out of order */
    check("\xf0\x91\x82\x99\xf0\x91\x82\xba",       /* above U+FFFF */
          "\xf0\x91\x82\x99\xf0\x91\x82\xba");
    return done();
}
