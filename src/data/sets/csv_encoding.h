/* SPDX-License-Identifier: Apache-2.0 */
/* The guess at the encoding of a table.  It is made once, for a new job, and
 * becomes its key "encoding", because the versions of uchardet differ and every
 * worker and later session must read the same samples. */
#ifndef EBSP_DATA_SETS_CSV_ENCODING_H
#define EBSP_DATA_SETS_CSV_ENCODING_H

#include "base/json.h"

/* Sets data.encoding if the job's table is no Unicode, and has another script
 * than Latin.  Data that name their encoding or their rules stay as they are.
 * A file that cannot be read is reported when the data are opened. */
int csv_encoding_guess(struct json_doc *job, const char *data_dir,
                       const char *job_dir, struct err *err);
/* The encoding of the data if csv_encoding_guess has set it, else NULL. */
const char *csv_encoding_find_guess(const struct jcur *data);

#endif
