/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp help [SUB]: prints the overview, or the output of SUB --help. */
#include "base/err.h"
#include "base/mem.h"
#include "cmd/cmd.h"

#include <stdio.h>

static void
overview(void)
{
    puts("usage: ebsp SUBCOMMAND [options]\n"
         "\n"
         "Trains neural networks data-parallel on machines that are not "
         "equally fast.");
    for (const struct cmd_row *row = cmd_table; row->cmd; row++) {
        if (row->heading)
            printf("\n%s:\n", row->heading);
        if (!row->cmd->hidden)
            printf("  %-9s %s\n", row->cmd->name, row->cmd->summary);
    }
    puts("\n\"ebsp help SUB\" or \"ebsp SUB --help\" lists the options of a "
         "subcommand.\nThe manual begins at \"man ebsp\" and "
         "\"man ebsp-guide\".");
}

/* Prints the output of `ebsp SUB [PART] --help`. */
static int
show(const struct cmd *c, char *part, struct err *err)
{
    char flag[] = "--help", *name = mem_printf("ebsp %s", c->name);
    char *args[] = {name, part ? part : flag, part ? flag : NULL, NULL};
    int r = name ? c->run(part ? 3 : 2, args, err) : err_nomem(err);

    mem_free(name);
    return r;
}

static int
run(int argc, char **argv, struct err *err)
{
    const struct cmd *c;

    if (argc < 2 || cmd_is_help(argv[1])) {
        overview();
        return 0;
    }
    if (argc > 3)
        return err_set(err, ERR_USAGE, "expected one subcommand, got %d words",
                       argc - 1);
    c = cmd_find(argv[1]);
    if (!c)
        return cmd_unknown(argv[1], err);
    if (c != &cmd_help)
        return show(c, argv[2], err);
    overview();
    return 0;
}

const struct cmd cmd_help = {
    .name = "help",
    .args = "[SUB]",
    .summary = "list the subcommands, or the options of one",
    .run = run,
};
