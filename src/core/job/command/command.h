/* SPDX-License-Identifier: Apache-2.0 */
/* The command of a program, with a hash of each file that it names.  Each agent
 * describes its own, and the coordinator compares it with that of the run's
 * start.  So a joiner is told nothing about the run's command. */
#ifndef EBSP_CORE_JOB_COMMAND_COMMAND_H
#define EBSP_CORE_JOB_COMMAND_COMMAND_H

#include "base/json.h"

struct buf;
struct err;

struct command_word {
    const char *text;
    int64_t hash;   /* of the file that it names; 0: none, or one of data */
    bool is_script; /* that file is source code */
};

struct command {
    struct command_word *word; /* [n] */
    size_t n;
    struct json_doc doc; /* owns the texts of a command that was parsed */
};

/* Hashes the files as they are in `dir` now.  argv has at least one word, ends
 * with NULL, and must outlive the command. */
int command_init(struct command *c, const char *const *argv, const char *dir,
                 struct err *err);
/* Reads what command_dump has written, which is hostile.  Release the command
 * also after a failure. */
int command_parse(struct command *c, const char *text, size_t n,
                  struct err *err);
int command_dump(const struct command *c, struct buf *to, struct err *err);
void command_release(struct command *c);

/* ERR_CONFIG if `c` has another script than `known`.  The name of the script
 * does not count, nor does one in a language that only one of them has.  The
 * error quotes nothing of `known`. */
int command_check_script(const struct command *c, const struct command *known,
                         struct err *err);
/* Returns the next word from *i on that both commands have, and whose file
 * differs; NULL after the last. */
const struct command_word *command_find_other_file(const struct command *c,
                                                   const struct command *known,
                                                   size_t *i);
/* Compares the words behind the script, or else behind the first word, because
 * each machine has its own interpreter.  Two names of the same content are
 * equal, and so are two paths that name no file with a hash.  If the words
 * differ, `own` and `other` get those of either command, from the first
 * difference on. */
bool command_has_other_arguments(const struct command *c,
                                 const struct command *known, struct buf *own,
                                 struct buf *other);

/* Appends "a.py, b/c.py": the first few modules in the folder of the script
 * that were written after a time of clock_real_ns.  The command runs in `dir`.
 * (edited.c) */
void command_list_edited(const struct command *c, const char *dir,
                         int64_t since_ns, struct buf *to);

#endif
