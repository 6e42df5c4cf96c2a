/* SPDX-License-Identifier: Apache-2.0 */
/* Hosts: lists, files, names, slots; addresses to listen on. */
#include "tap.h"

#include "base/err.h"
#include "hosts/launch/hosts.h"
#include "hosts/launch/route.h"

#include <unistd.h>

/* "a:2 b:1 " of what was parsed; the error's text when it was not. */
static char shown[4096];

static const char *
show(struct hosts *h, int r, const struct err *e)
{
    size_t n = 0;

    shown[0] = '\0';
    if (r != 0)
        snprintf(shown, sizeof shown, "%d %s", (int)e->code, e->text);
    for (size_t i = 0; r == 0 && i < h->n; i++)
        n += (size_t)snprintf(
            shown + n, sizeof shown - n,
            h->v[i].max_slots > h->v[i].slots ? "%s%s %u-%u" : "%s%s %u",
            i ? ", " : "", h->v[i].name, h->v[i].slots, h->v[i].max_slots);
    hosts_release(h);
    return shown;
}

static const char *
list(const char *text)
{
    struct hosts h = HOSTS_INIT;
    struct err e = ERR_INIT;

    return show(&h, hosts_parse_list(&h, text, &e), &e);
}

static const char *
file(const char *text)
{
    struct hosts h = HOSTS_INIT;
    struct err e = ERR_INIT;

    return show(&h, hosts_parse_text(&h, "F", text, strlen(text), &e), &e);
}

static void
test_lists(void)
{
    is_str(list("node-a"), "node-a 1", "a host has one slot");
    is_str(list("a:2,b,ada@c.example:4"), "a 2, b 1, ada@c.example 4",
           "several, slots, a user");
    is_str(list("[::1]:3,ada@[2001:db8::7],[fe80::1%eth0]"),
           "[::1] 3, ada@[2001:db8::7] 1, [fe80::1%eth0] 1", "IPv6");
    is_str(list("local:4,localhost"), "local 4, localhost 1", "this machine");
    is_str(list("local,a python=~/ml/bin/python"), "local 1, a 1",
           "python= behind the last host");
    is_str(list("a python=/p, b:2 python='/x,y',c"), "a 1, b 2, c 1",
           "and behind the others");
    is_str(list("a:0"), "3 expected 1 to 65536 slots, got \"0\"", "no slot");
    is_str(list("a:x"), "3 expected 1 to 65536 slots, got \"x\"", "no number");
    is_str(list("a:"), "3 expected 1 to 65536 slots, got \"\"", "nothing");
    is_str(list("::1"),
           "3 an IPv6 address needs brackets, as in \"[::1]\", got \"::1\"",
           "an address without brackets");
    is_str(list("ada@fe80::1%eth0"),
           "3 an IPv6 address needs brackets, as in \"ada@[fe80::1%eth0]\", "
           "got \"ada@fe80::1%eth0\"",
           "and with a user and a zone");
    is_str(list(":3"), "3 expected [USER@]HOST[:SLOTS], got \":3\"", "no name");
    is_str(list("a-x:2:3"), "3 expected [USER@]HOST[:SLOTS], got \"a-x:2:3\"",
           "two numbers");
    is_str(list("a:65536"), "a 65536", "the most");
    is_str(list("a:65536,b"),
           "3 b: expected 1 to 65536 slots, of all hosts together, got 65537",
           "of all hosts together");
}

static void
test_ranges(void)
{
    static const char *const wrong[] = {
        "n[]",   "n[1",    "n[1-]",    "n[-1]",   "n[3-1]",        "n[1,]",
        "n[,1]", "n[a-c]", "n[1-2-3]", "n[1-03]", "n[1234567890]", "n[1 2]",
    };

    is_str(list("node[01-03,07]:2,x"),
           "node01 2, node02 2, node03 2, node07 2, x 1",
           "as schedulers write it: commas in brackets, slots of each");
    is_str(list("n[8-10],m[08-10]"), "n8 1, n9 1, n10 1, m08 1, m09 1, m10 1",
           "leading zeros as in the first");
    is_str(list("r[1-2]n[1-2].x"), "r1n1.x 1, r1n2.x 1, r2n1.x 1, r2n2.x 1",
           "two ranges, the last fastest, and more behind them");
    is_str(list("ada@10.0.0.[7-8]"), "ada@10.0.0.7 1, ada@10.0.0.8 1",
           "users and addresses");
    is_str(list("n[1-99999]"), "3 n[1-99999]: more than 65536 hosts",
           "a range that is too long");
    is_str(list("r[1-256]n[1-200,301-357]"),
           "3 r[1-256]n[1-200,301-357]: more than 65536 hosts",
           "ranges multiply");
    is_str(list("n[1-65536],n65537"),
           "3 n65537: expected 1 to 65536 slots, of all hosts together, got "
           "65537",
           "too many");
    is_str(list("a[1]b[1]c[1]d[1]e[1]"),
           "3 more than 4 pairs of brackets in one name", "too many ranges");
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        ok(strstr(list(wrong[i]), "expected numbers in the brackets"), "%s",
           wrong[i]);
}

static void
test_files(void)
{
    is_str(file("# two\n\nnode-a slots=2\r\n\tada@b\t # x\n[::1] slots=3#y"),
           "node-a 2, ada@b 1, [::1] 3", "comments, blanks, no last newline");
    is_str(file("\n\n# none\n"), "3 F: no host in it", "none");
    is_str(file("a\nb slots=none\n"),
           "3 F:2: expected 1 to 65536 slots, got \"none\"", "a bad number");
    is_str(file("a:2\nb[1-2]:3, c\n"), "a 2, b1 3, b2 3, c 1",
           "all that a list may have");
    is_str(list("a\nb\n\nb"), "a 1, b 2", "and a list may have lines");
    is_str(list("a\nb:0"), "3 line 2: expected 1 to 65536 slots, got \"0\"",
           "with numbers");
}

/* The number of lines gives the slots. */
static void
test_repeated(void)
{
    is_str(file("n1\nn1\nn2\nn2\nn1\n"), "n1 3, n2 2",
           "PBS: a line for each slot, in any order");
    is_str(list("a:2,b,a,ada@b"), "a 3, b 1, ada@b 1",
           "in lists, too; another user is another host");
    is_str(file("a slots=2 max_slots=4\na\n"), "a 3-5", "limits add up");
    is_str(list("n[1,1-2]"), "n1 2, n2 1", "in ranges");
}

/* The spellings of other programs, from their documentation. */
static void
test_schedulers(void)
{
    is_str(file("a slots=2 max_slots=4\nb max-slots=3\nc count = 2\n"),
           "a 2-4, b 3, c 2", "Open MPI");
    is_str(file("a cpu=2 user=ada\nb user-name=bob\n"), "ada@a 2, bob@b 1",
           "LAM, MPICH: users");
    is_str(file("a np=4\n"), "a 4", "Torque");
    is_str(file("a 3\nb\t1\n"), "a 3, b 1", "LSF");
    is_str(file("a.x 4 all.q@a.x UNDEFINED\nb 2 all.q@b <NULL>\n"),
           "a.x 4, b 2", "Grid Engine");
    is_str(file("node[01-02,07],login\n"),
           "node01 1, node02 1, node07 1, login 1", "Slurm");
    is_str(file("\"a\",'b:2'\n\"ada@c\" slots=\"3\"\n"), "a 1, b 2, ada@c 3",
           "spreadsheets and scripts: quotes");
    is_str(file("\"a slots=2\"\n"), "a 2", "around all of a line");
}

/* Each message has the text and what is expected instead. */
static void
test_refused(void)
{
    static const struct {
        const char *text, *why;
    } v[] = {
        {"a b",
         "other hosts behind a comma or on their own lines, got \"a b\""},
        {"192.0.2.7 node-a", "got \"192.0.2.7 node-a\""},
        {"a 2 b 4", "got \"a 2 b 4\""},
        {"a,b slots=2", "got \"a,b slots=2\""},
        {"4 a", "got \"4 a\""},
        {"a slots=1 slots=2", "slots are given twice"},
        {"a:1 slots=2", "slots are given twice"},
        {"a slots", "got \"a slots\""},
        {"a slots=", "expected 1 to 65536 slots, got \"\""},
        {"a slots=4 max_slots=2", "a: max_slots=2 is less than its 4 slots"},
        {"a gpus=2", "unknown \"gpus=\": expected slots=N, max_slots=N"},
        {"a port=22", "port=22: ssh has to know that; give it as Port in"},
        {"ada@a user=bob", "a user is given twice"},
        {"a user=", "expected user=NAME"},
        {"a,", "a comma without a host beside it"},
        {",a", "a comma without a host beside it"},
        {"2001:db8::7", "brackets, as in \"[2001:db8::7]\""},
        {"^a", "got \"^a\""},
        {"4*a", "got \"4*a\""},
        {"n{1..3}", "got \"n{1..3}\""},
        {"localhost,2", "\"2\" is no host: slots stand behind a colon"},
        {"2", "\"2\" is no host"},
        {"\"a", "got \"\"a\""},
        {"[workers]", "\"[workers]\" begins a section, as in INI files"},
        {"[all:vars]", "\"[all:vars]\" begins a section"},
        {"a user=-oProxyCommand=x", "got \"-oProxyCommand=x@a\""},
    };

    for (size_t i = 0; i < sizeof v / sizeof v[0]; i++) {
        const char *got = file(v[i].text);

        ok(strncmp(got, "3 F:1: ", 7) == 0 && strstr(got, v[i].why),
           "\"%s\": %s", v[i].text, got);
    }
}

/* What ssh or a shell might take for something else. */
static void
test_hostile(void)
{
    static const char *const names[] = {
        "",         "-oProxyCommand=x",
        "-",        "ada@-x",
        "-l@b",     "@b",
        "ada@",     "a@b@c",
        "a b",      "a\tb",
        "a\nb",     "a\x1b[31m",
        "a;b",      "a$(b)",
        "a`b`",     "a|b",
        "a&b",      "a>b",
        "a'b",      "a\"b",
        "a\\b",     "a/b",
        "a*b",      "a~",
        "[::1",     "::1",
        "[]",       "[a]",
        "[-::1]",   "[::1]x",
        "[::1]]",   "a,b",
        "\xc3\xa4", "a=b",
        "a%b",      "ada:pass@b",
        "[::1;x]",  "[:: 1]",
        "#a",       "[::1]@b",
    };
    char name[HOST_MAX_NAME + 2], address[HOST_MAX_NAME + 1];
    struct err e = ERR_INIT;

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        err_clear(&e);
        ok(hosts_check_name(names[i], &e) == -1 && e.code == ERR_CONFIG,
           "name %zu is refused", i);
    }
    err_clear(&e);
    hosts_check_name("a\x1b[31m", &e);
    ok(strstr(e.text, "\"a\\x1b[31m\""), "what is shown of it is escaped");
    memset(name, 'a', sizeof name);
    name[HOST_MAX_NAME] = '\0';
    is_int(hosts_check_name(name, NULL), 0, "a name of 255 characters");
    name[HOST_MAX_NAME] = 'a';
    name[HOST_MAX_NAME + 1] = '\0';
    is_int(hosts_check_name(name, NULL), -1, "is the longest");
    ok(strncmp(list(name), "3 expected", 10) == 0 &&
           strncmp(file(name), "3 F:1: expected", 15) == 0,
       "in lists and files, too");
    host_address(address, "ada@[2001:db8::7]");
    is_str(address, "2001:db8::7", "the address alone");
    ok(host_is_local("local") && !host_is_local("localhost") &&
           !host_is_local("ada@local"),
       "one word is this machine");
}

static const char *
deal(const char *text, uint32_t n)
{
    struct hosts h = HOSTS_INIT;
    struct err e = ERR_INIT;
    uint32_t at[16];
    size_t len = 0;

    shown[0] = '\0';
    if (hosts_parse_list(&h, text, &e) != 0 || hosts_deal(&h, n, at, &e) != 0)
        snprintf(shown, sizeof shown, "%d %s", (int)e.code, e.text);
    else
        for (uint32_t i = 0; i < n; i++)
            len += (size_t)snprintf(shown + len, sizeof shown - len, "%s",
                                    h.v[at[i]].name);
    hosts_release(&h);
    return shown;
}

static void
test_deal(void)
{
    is_str(deal("a:3,b,c:2", 6), "abcaca", "one to each host in turn");
    is_str(deal("a:3,b,c:2", 2), "ab", "as many as asked for");
    is_str(deal("a:2,b,a", 4), "abaa", "a host that is given twice is one");
    is_str(deal("a slots=1 max_slots=3\nb:2\nc max_slots=1", 6), "abcbaa",
           "beyond its slots only when there are no others");
    is_str(deal("a slots=1 max_slots=3", 4),
           "3 4 workers, but the hosts have 3 slots: give a host more, as in "
           "HOST:4, or start fewer",
           "and never beyond max_slots");
    is_str(deal("a:2,b", 4),
           "3 4 workers, but the hosts have 3 slots: give a host more, as in "
           "HOST:4, or start fewer",
           "too many");
}

static void
test_argument(void)
{
    char name[] = "/tmp/ebsp-hosts-XXXXXX";
    struct hosts h = HOSTS_INIT;
    struct err e = ERR_INIT;
    int fd = mkstemp(name), r = -1;

    if (fd >= 0 && write(fd, "b slots=2\n", 10) == 10)
        r = hosts_parse(&h, name, &e);
    close(fd);
    is_str(show(&h, r, &e), "b 2", "an argument with a slash is a file");
    unlink(name);
    r = hosts_parse(&h, name, &e);
    is_int(r != 0 && e.code == ERR_CONFIG, 1, "one that is not there: error");
    is_int(chdir("/"), 0, "in the root folder");
    is_str(show(&h, hosts_parse(&h, "tmp,b", &e), &e), "tmp 1, b 1",
           "a folder of that name is no file");
}

static const char *
listen_at(const char *text)
{
    char address[ROUTE_CAP];
    struct err e = ERR_INIT;
    unsigned port;

    if (route_parse(text, address, &port, &e) != 0)
        snprintf(shown, sizeof shown, "%d", (int)e.code);
    else
        snprintf(shown, sizeof shown, "%s %u", address, port);
    return shown;
}

static void
test_routes(void)
{
    static const char *const wrong[] = {
        "",       "0.0.0.0",       "[::]",      "::",
        "node-a", "1.2.3.4:",      "1.2.3.4:0", "1.2.3",
        "[::1",   "1.2.3.4:65536", "[::1]1",    "*:1",
    };
    char source[ROUTE_CAP];
    struct err e = ERR_INIT;
    bool loopback = false;

    is_str(listen_at("192.0.2.7"), "192.0.2.7 0", "an address");
    is_str(listen_at("192.0.2.7:4711"), "192.0.2.7 4711", "and a port");
    is_str(listen_at("[2001:db8::7]:1"), "2001:db8::7 1", "IPv6");
    is_str(listen_at("2001:db8::7"), "2001:db8::7 0", "IPv6 without brackets");
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        is_str(listen_at(wrong[i]), "2", wrong[i]);
    ok(route_source("127.0.0.3", source, &loopback, &e) == 0 && loopback,
       "127.0.0.3 is of the loopback");
    is_int(route_source("no-such-host.invalid", source, &loopback, &e), -1,
           "a name that does not resolve");
    is_int(e.code, ERR_CONFIG, "is a wrong name");
}

int
main(void)
{
    test_lists();
    test_ranges();
    test_files();
    test_repeated();
    test_schedulers();
    test_refused();
    test_hostile();
    test_deal();
    test_argument();
    test_routes();
    return done();
}
