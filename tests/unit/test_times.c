/* SPDX-License-Identifier: Apache-2.0 */
/* Files of times, as scripts, people and spreadsheets write them. */
#include "core/speed/times.h"

#include "base/err.h"
#include "base/mem.h"
#include "tap.h"

/* "100 250", or the error. */
static const char *
read(const char *text)
{
    static char shown[1024];
    struct times t = {.n = 0};
    struct err err = ERR_INIT;
    size_t len = 0;

    if (times_parse(&t, "f", text, strlen(text), 12, &err) != 0)
        snprintf(shown, sizeof shown, "%s", err.text);
    else
        for (size_t i = 0; i < t.n; i++)
            len += (size_t)snprintf(shown + len, sizeof shown - len, "%s%.10g",
                                    i ? " " : "", t.v[i]);
    times_release(&t);
    return shown;
}

#define ONE_OR_TWO "one number or two? write a point, or a space between them"
#define COUNTS                                                                 \
    "the first column counts the rows: leave it out, or name the columns in "  \
    "the line before"
#define RISES                                                                  \
    "the first column goes up from row to row, as steps and clocks do: leave " \
    "it out, or name the columns in the line before"
#define MIXED                                                                  \
    "the numbers of one column are much larger than those of another: keep "   \
    "the one with the times, or name the columns in the line before"
#define SPACE                                                                  \
    "one number or two? leave out the space, or write each number on its own " \
    "line"
#define KEEP  "keep the one with the times, or name it \"time\""
#define RANGE "expected a number from 0 to 1e+12"

static const struct {
    const char *text, *is;
} cases[] = {
    /* lists */
    {"100\n250\n", "100 250"},
    {"100 250\t300", "100 250 300"},
    {"1,2,3", "1 2 3"},
    {"100, 250,\n300\n", "100 250 300"},
    {"1,2,3\n4,5\n", "1 2 3 4 5"},
    {"100.5,200.5\n", "100.5 200.5"},
    {"# ms\n100 # first\n\n\n250 #", "100 250"},
    {"100;250;300\n", "100 250 300"},
    {"100\t250\n300\t350\n", "100 250 300 350"},
    {"\"100\"\n\"250\"\n", "100 250"},
    {".5 1e2 1_000", "0.5 100 1000"},
    /* decimal commas */
    {"100,5\n120,25\n", "f:1:1: \"100,5\": " ONE_OR_TWO},
    {"100,50\n98,25\n101,00\n", "100.5 98.25 101"},
    {"1,250\n1,310\n", "f:1:1: \"1,250\": " ONE_OR_TWO},
    {"100,5, 200,7\n", "f:1:1: \"100,5\": " ONE_OR_TWO},
    {"100,5;120,25\n", "100.5 120.25"},
    {"950,5;1.234\n", "950.5 1234"},
    {"\"100,5\"\n\"120,25\"\n", "100.5 120.25"},
    {"\"1 234,5\"\n\"120,25\"\n", "1234.5 120.25"},
    {"1.234,5\n980,5\n", "1234.5 980.5"},
    {"1.234,5\n980.5,7.5\n", "f:1:1: \"1.234,5\": " ONE_OR_TWO},
    {"100.5,200\n", "100.5 200"},
    {"100,5\t120,25\n", "100.5 120.25"},
    {"1 234,5;2\n", "f:1:1: \"1 234,5\": " ONE_OR_TWO},
    {"1,234;2\n", "f:1:1: \"1,234\": " RANGE
                  ": ambiguous comma: write it like 1000 or like 1.0"},
    /* tables */
    {"time_ms\n100\n250\n", "100 250"},
    {"Monday's run\n\ntime\n100\n", "100"},
    {"\"\",\"x\"\n\"1\",100.5\n\"2\",250\n", "100.5 250"},
    {"\"x\"\n\"1\" 100.5\n\"2\" 250\n", "100.5 250"},
    {"iteration;ms\n0;100,5\n1;250,25\n2;300\n", "100.5 250.25 300"},
    {"a,b\n5,100\n9,250\n", "f:2: 2 columns: " KEEP},
    {"1 100\n2 250\n3 300\n", "f:1: " COUNTS},
    {"0,100.5\n1,250.5\n", "f:1: " COUNTS},
    {"5 100\n10 98\n15 101\n", "f:1: " RISES},
    {"5,100.5\n10,98.25\n15,101.5\n", "f:1: " RISES},
    {"1700000000;100,5\n1700000007;98,5\n1700000011;99\n", "f:1: " RISES},
    {"3 100\n1 98\n3 101\n2 100.5\n", "f:1: " MIXED},
    {"100 0.5 3\n98 0.4 1\n101 0.45 3\n", "f:1: " MIXED},
    {"10 20\n30 40\n50 60\n70 80\n", "10 20 30 40 50 60 70 80"},
    {"100 140 90\n120 95 130\n99 101\n", "100 140 90 120 95 130 99 101"},
    {"1 234\n1 250\n980\n", "f:1:1: \"1 234\": " SPACE},
    {"980\n1 034,50\n1 250,25\n", "f:2:1: \"1 034,50\": " SPACE},
    {"99 101\n", "99 101"},
    /* tables with names */
    {"\"time\",\"worker\"\n100,1\n98,2\n", "100 98"},
    {"worker;time (ms)\n1;100,5\n0;98\n", "100.5 98"},
    {"worker,time_s\n1,0.1\n0,0.25\n", "100 250"},
    {"\"w\" \"time\"\n\"1\" 7 100\n\"2\" 7 98\n", "100 98"},
    {"seconds\n0.5\n", "500"},
    {"step,factor\n5,1.5\n9,2\n", "1.5 2"},
    {"start time,end time\n5,9\n3,4\n", "f:2: 2 columns: " KEEP},
    {"time,loss\n1,9\n2,8\n4,8\n5,7\n7,7\n9,6\n",
     "f: column 1 goes up from row to row, as clocks do: keep the column that "
     "says how long each iteration took"},
    {"time,loss\n1,9\n2\n4,8,3\n",
     "f:4: 3 columns, expected 2 as in the rows before"},
    {"time\n100,50\n98,25\n101,05\n", "100.5 98.25 101.05"},
    {"time\n100,5\n98,2\n", "f:2:1: \"100,5\": " ONE_OR_TWO},
    {"times\n100 250\n98 101\n", "f:2: 2 columns: " KEEP},
    {"time_ms\nabout 100\n98\n", "f:2:1: \"about\": expected a number"},
    {"worker,time\n1,\n2,98\n", "f:2: no time in column 2"},
    {"My trace\n100\n98\n", "100 98"},
    {"worker\n1\n2\n1\n", "f:1:1: \"worker\": expected a column with times"},
    {"step,loss\n0,3\n1,2\n", "f:1:6: \"loss\": expected a column with times"},
    /* units behind the numbers */
    {"100ms\n0.25 s\n", "100 250"},
    {"980ms 1.2s 1us", "980 1200 0.001"},
    {"100 ms, 250 ms # 7 s\n", "100 250"},
    {"0,50 s\n1,05 s\n", "500 1050"},
    {"5,5 s\n0,2 s\n", "f:1:1: \"5,5\": " ONE_OR_TWO},
    {"0,5 s;1,25 s\n", "500 1250"},
    {"1,250 ms\n", "f:1:1: \"1,250\": " ONE_OR_TWO},
    {"worker,time\n1,\"0,1 s\"\n0,98 \xc2\xb5s\n", "100 0.098"},
    {"time_s\n0.5\n100 ms\n", "500 100"},
    {"100 m/s\n", "f:1:5: \"m/s\": " RANGE},
    {"100 msx\n", "f:1:5: \"msx\": " RANGE},
    {"2e12 ns 2e12 s\n", "f:1:9: \"2e12\": expected a number from 0 to 1e+09"},
    /* what is no number */
    {"~100\n98\n", "f:1:1: \"~100\": " RANGE},
    {"\xef\xbc\x91\n98\n", "f:1:1: \"\xef\xbc\x91\": " RANGE},
    {"#DIV/0!\n98\n", "f:1:1: \"#DIV/0!\": " RANGE},
    {"time;n\n98;1\n#N/A;1\n", "f:3:1: \"#N/A\": " RANGE},
    {"\"100 250\"\n", "f:1:2: \"100 250\": " ONE_OR_TWO},
    {"", "f: no number in this trace"},
    {"# none\n", "f: no number in this trace"},
    {"ms\n", "f: no number in this trace"},
    {"100\nx\n", "f:2:1: \"x\": " RANGE},
    {"nan\n100\n", "f:1:1: \"nan\": " RANGE},
    {"-1\n", "f:1:1: \"-1\": " RANGE},
    {"100\n\n2e12\n", "f:3:1: \"2e12\": " RANGE},
    {"1 2 3 4 5 6 7 8 9 10 11 12", "1 2 3 4 5 6 7 8 9 10 11 12"},
    {"1 2 3 4 5 6 7 8 9 10 11 12 13", "f:1:28: \"13\": too many numbers"},
};

int
main(void)
{
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char name[60];
        size_t n = 0;

        for (const char *p = cases[i].text; *p && n < sizeof name - 1; p++)
            name[n++] = (char)(*p == '\n' ? '/' : *p == '#' ? '~' : *p);
        name[n] = '\0';
        is_str(read(cases[i].text), cases[i].is, name);
    }
    return done();
}
