/* SPDX-License-Identifier: Apache-2.0 */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "cmd/top/top.h"

#include <ncurses.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MIN_ROWS 4 /* of workers, which a wrapped head must leave */
#define INDENT   2 /* of the rest of a wrapped line */

#define MAX_DESCRIPTION ((size_t)32 << 10)

static SCREEN *screen; /* a process has one terminal */

bool
top_screen_is_possible(void)
{
    const char *term = getenv("TERM");

    return isatty(STDIN_FILENO) && isatty(STDOUT_FILENO) && term && *term &&
           strcmp(term, "dumb") != 0;
}

/* https://no-color.org: any value disables colours. */
static bool
wants_colours(void)
{
    const char *no = getenv("NO_COLOR");

    return !no || !*no;
}

/* The ncurses of the portable wheel expects other names of folders than Linux
 * systems have.  So this puts the description itself into TERMINFO. */
static bool
hand_over_description(const char *term)
{
    const char *const places[][2] = {{getenv("TERMINFO"), ""},
                                     {getenv("HOME"), "/.terminfo"},
                                     {"/etc", "/terminfo"},
                                     {"/lib", "/terminfo"},
                                     {"/usr/share", "/terminfo"}};
    struct buf file = BUF_INIT(MAX_DESCRIPTION);
    struct buf hex = BUF_INIT(3 * MAX_DESCRIPTION);
    bool found = false;

    for (size_t i = 0; term && !found && i < ARRAY_LEN(places); i++) {
        char *path;

        if (!places[i][0])
            continue;
        path =
            mem_printf("%s%s/%.1s/%s", places[i][0], places[i][1], term, term);
        buf_clear(&file);
        found = path && fs_read_regular(path, &file, NULL) == 0;
        mem_free(path);
    }
    buf_adds(&hex, "hex:");
    for (size_t i = 0; i < file.len; i++)
        buf_addf(&hex, "%02X", (unsigned char)file.data[i]);
    found = found && hex.data && setenv("TERMINFO", hex.data, 1) == 0;
    buf_release(&file);
    buf_release(&hex);
    return found;
}

int
top_screen_open(struct err *err)
{
    screen = newterm(NULL, stdout, stdin);
    if (!screen && hand_over_description(getenv("TERM")))
        screen = newterm(NULL, stdout, stdin);
    if (!screen)
        return err_set(err, ERR_SYS,
                       "the terminal \"%s\" (TERM) is not known; --once prints "
                       "the table as text",
                       getenv("TERM"));
    cbreak();
    noecho();
    keypad(stdscr, TRUE);
    curs_set(0);
    if (wants_colours() && has_colors() && start_color() == OK) {
        use_default_colors();
        init_pair(TOP_WARN, COLOR_YELLOW, -1);
        init_pair(TOP_BAD, COLOR_RED, -1);
    }
    return 0;
}

void
top_screen_close(void)
{
    if (!screen)
        return;
    endwin();
    delscreen(screen);
    screen = NULL;
}

/* Errors are also bold, for terminals without colours. */
static attr_t
get_attributes(enum top_look look)
{
    attr_t a = look == TOP_HEAD || look == TOP_BAD ? A_BOLD : A_NORMAL;

    if (look == TOP_WARN || look == TOP_BAD)
        a |= COLOR_PAIR(look);
    return a;
}

/* The length of the whole words that fit.  Only a word that is wider than the
 * screen is cut. */
static size_t
fit_words(const char *text, int columns)
{
    size_t width = columns > 0 ? (size_t)columns : 1, n = width;

    if (strlen(text) <= width)
        return strlen(text);
    while (n > 0 && text[n] != ' ')
        n--;
    return n > 0 ? n : width;
}

/* Draws from row y on, and wraps no further than into row `last`.  Returns the
 * next free row. */
static size_t
draw_line(size_t y, size_t last, const struct top_line *l)
{
    attr_t a = get_attributes(l->look);
    const char *text = l->text;
    int x = 0;

    attron(a);
    do {
        size_t n = fit_words(text, COLS - x);

        mvaddnstr((int)y, x, text, (int)n);
        text += n + strspn(text + n, " ");
        x = INDENT;
    } while (++y <= last && *text);
    attroff(a);
    return y;
}

size_t
top_screen_draw(const struct top_page *p, size_t first, size_t *rows)
{
    size_t height = LINES > 0 ? (size_t)LINES : 1, n = p->n - p->n_head;
    size_t needed = p->n_head + (n < MIN_ROWS ? n : MIN_ROWS) + 1;
    size_t spare = height > needed ? height - needed : 0, y = 0;

    erase();
    /* The last line of the head has the titles of the columns. */
    for (size_t i = 0; i < p->n_head && y < height; i++)
        y = draw_line(y, i + 1 < p->n_head ? i + spare : y, &p->line[i]);
    *rows = height > y + 1 ? height - y - 1 : 0;
    if (first + *rows > n)
        first = n > *rows ? n - *rows : 0;
    for (size_t i = 0; i < *rows && first + i < n; i++)
        y = draw_line(y, y, &p->line[p->n_head + first + i]);
    if (height > y) {
        move((int)height - 1, 0);
        addnstr("q quit   < > sort   r reverse   arrows scroll", COLS - 1);
    }
    refresh();
    return first;
}

enum top_key
top_screen_wait(int ms)
{
    timeout(ms);
    switch (getch()) {
    case 'q':
    case 'Q':
        return TOP_KEY_QUIT;
    case '<':
    case KEY_LEFT:
        return TOP_KEY_LEFT;
    case '>':
    case KEY_RIGHT:
        return TOP_KEY_RIGHT;
    case 'r':
        return TOP_KEY_REVERSE;
    case KEY_UP:
        return TOP_KEY_UP;
    case KEY_DOWN:
        return TOP_KEY_DOWN;
    case KEY_PPAGE:
        return TOP_KEY_PAGE_UP;
    case KEY_NPAGE:
        return TOP_KEY_PAGE_DOWN;
    default: /* KEY_RESIZE, too: ncurses has the new size */
        return TOP_KEY_NONE;
    }
}
