/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/foreign.h"

#include "base/mem.h"

#include <string.h>
#include <strings.h>

#define TAR_MAGIC_AT 257

static const char save[] = "save it as CSV";
static const char save_table[] = "save the table in it as CSV";
static const char use_npy[] = "the type of these data is \"npy\"";
static const char use_images[] =
    "a folder of pictures is read by the type \"images\"";

/* By their first bytes; there is a zero among those behind them. */
static const struct format {
    const char *magic;
    size_t n;
    struct foreign is;
} formats[] = {
    {"\x93NUMPY", 6, {"an array of NumPy (.npy)", use_npy, FOREIGN_NPY}},
    {"\xd0\xcf\x11\xe0", 4, {"an old Excel workbook (.xls)", save, 0}},
    {"PAR1", 4, {"a Parquet file", save, 0}},
    {"ARROW1", 6, {"an Arrow file", save, 0}},
    {"SQLite format 3", 15, {"a database of SQLite", save_table, 0}},
    {"\x89HDF\r\n", 6, {"an HDF5 file", save, 0}},
    {"\x89PNG", 4, {"a picture (PNG)", use_images, 0}},
    {"\xff\xd8\xff", 3, {"a picture (JPEG)", use_images, 0}},
    {"BZh", 3, {"compressed by bzip2", "expand it", FOREIGN_WRAPPED}},
    {"\xfd"
     "7zXZ",
     5,
     {"compressed by xz", "expand it", FOREIGN_WRAPPED}},
    {"\x28\xb5\x2f\xfd",
     4,
     {"compressed by zstd", "expand it", FOREIGN_WRAPPED}},
    {"7z\xbc\xaf", 4, {"a 7z archive", "unpack it", FOREIGN_WRAPPED}},
    {"Rar!", 4, {"a RAR archive", "unpack it", FOREIGN_WRAPPED}},
    {"X\n\0\0\0", 5, {"a file of R (.rds)", "save it by write.csv()", 0}},
    {"<stata_dta>", 11, {"a file of Stata (.dta)", save, 0}},
    {"$FL", 3, {"a file of SPSS (.sav)", save, 0}},
    {"HEADER RECORD*", 14, {"a file of SAS (.xpt)", save, 0}},
    {"\0\0\0\0\0\0\0\0\0\0\0\0\xc2\xea\x81\x60",
     16,
     {"a file of SAS (.sas7bdat)", save, 0}},
    {"MATLAB ", 7, {"a file of MATLAB (.mat)", save, 0}},
    {"Obj\1", 4, {"an Avro file", save, 0}},
    {"RDX", 3, {"a file of R (.RData)", "save it by write.csv()", 0}},
    {"\x80\4\x95", 3, {"a pickle of Python", "save it as CSV", 0}},
};

/* By a name near the beginning of a zip archive. */
static const struct format members[] = {
    {"opendocument.spreadsheet", 24, {"a spreadsheet (.ods)", save, 0}},
    {"opendocument.text", 17, {"a document (.odt)", save_table, 0}},
    {"application/epub", 16, {"a book (.epub)", save_table, 0}},
    {"word/_rels", 10, {"a Word document (.docx)", save_table, 0}},
    {"word/document", 13, {"a Word document (.docx)", save_table, 0}},
    {"xl/", 3, {"an Excel workbook (.xlsx)", save, 0}},
    {"[Content_Types].xml", 19, {"an Excel workbook (.xlsx)", save, 0}},
    {".npy", 4, {"arrays of NumPy (.npz)", use_npy, FOREIGN_NPZ}},
    {"", 0, {"a zip archive", "unpack it", FOREIGN_WRAPPED}},
};

/* Texts, behind white space and in any letter case. */
static const struct format texts[] = {
    {"%PDF-", 5, {"a PDF document", save_table, 0}},
    {"%!PS-Adobe", 10, {"a PostScript document", save_table, 0}},
    /* A short one may have no zero byte. */
    {"BZh91AY&SY", 10, {"compressed by bzip2", "expand it", FOREIGN_WRAPPED}},
    {"<!doctype html", 14, {"an HTML page", save_table, FOREIGN_MARKUP}},
    {"<html", 5, {"an HTML page", save_table, FOREIGN_MARKUP}},
    {"<table", 6, {"an HTML page", save_table, FOREIGN_MARKUP}},
    {"<?xml", 5, {"an XML document", save_table, FOREIGN_MARKUP}},
    {"version https://git-lfs",
     23,
     {"a pointer of Git LFS", "get the file by \"git lfs pull\"",
      FOREIGN_WRAPPED}},
    {"{\\rtf", 5, {"a document (.rtf)", save_table, 0}},
};

static const struct foreign tar = {"a tar archive", "unpack it",
                                   FOREIGN_WRAPPED};
static const struct foreign arff = {"a file of Weka (.arff)", save,
                                    FOREIGN_MARKUP};
static const struct foreign json = {"a JSON document", save, FOREIGN_MARKUP};
static const struct foreign json_lines = {"JSON lines", save, FOREIGN_LINES};

static size_t
skip_space(const char *head, size_t at, size_t n)
{
    while (at < n && strchr(" \t\r\n", head[at]))
        at++;
    return at;
}

/* A file of Weka may begin with remarks. */
static bool
is_arff(const char *head, size_t at, size_t n)
{
    static const char first[] = "@relation";
    const char *end;

    while (at < n && head[at] == '%' && (end = memchr(head + at, '\n', n - at)))
        at = skip_space(head, (size_t)(end - head), n);
    return n - at >= sizeof first &&
           !strncasecmp(head + at, first, sizeof first - 1);
}

/* JSON lines have a whole object in each line. */
static const struct foreign *
find_json(const char *p, size_t n)
{
    size_t second = skip_space(p, 1, n);
    const char *end = memchr(p, '\n', n);
    size_t next = end ? skip_space(p, (size_t)(end - p), n) : n;

    if (second >= n || !((*p == '{' && p[second] == '"') ||
                         (*p == '[' && strchr("{[", p[second]))))
        return NULL;
    if (*p == '{' && next < n && p[next] == '{' &&
        end[end[-1] == '\r' ? -2 : -1] == '}')
        return &json_lines;
    return &json;
}

const struct foreign *
foreign_find(const char *head, size_t n)
{
    size_t at = n >= 3 && !memcmp(head, "\xef\xbb\xbf", 3) ? 3 : 0;

    for (size_t i = 0; i < ARRAY_LEN(formats) && memchr(head, '\0', n); i++)
        if (n >= formats[i].n && !memcmp(head, formats[i].magic, formats[i].n))
            return &formats[i].is;
    if (n >= 4 && !memcmp(head, "PK\3\4", 4))
        for (size_t i = 0; i < ARRAY_LEN(members); i++)
            if (memmem(head, n, members[i].magic, members[i].n))
                return &members[i].is;
    if (n > TAR_MAGIC_AT + 5 && !memcmp(head + TAR_MAGIC_AT, "ustar", 5) &&
        memchr(head, '\0', TAR_MAGIC_AT))
        return &tar;
    at = skip_space(head, at, n);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        if (n - at >= texts[i].n &&
            !strncasecmp(head + at, texts[i].magic, texts[i].n))
            return &texts[i].is;
    return is_arff(head, at, n) ? &arff : find_json(head + at, n - at);
}

bool
foreign_is_arrays(const struct foreign *f)
{
    return f && (f->kind == FOREIGN_NPY || f->kind == FOREIGN_NPZ);
}

bool
foreign_is_text(const struct foreign *f)
{
    return !f || f->kind == FOREIGN_MARKUP || f->kind == FOREIGN_LINES;
}
