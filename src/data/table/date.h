/* SPDX-License-Identifier: Apache-2.0 */
/* Dates as people and programs write them. */
#ifndef EBSP_DATA_TABLE_DATE_H
#define EBSP_DATA_TABLE_DATE_H

#include "data/table/value.h"

/* Days since 1970-01-01 of a date in the order of the type (not VALUE_NUMBER),
 * with the time of day as a fraction, or this alone; a zone is not regarded.
 * Years of two digits are 1969 to 2068, as POSIX has it. */
bool date_read(const struct table_cell *c, enum value_type type, double *v);
/* Reads the first day of a month, quarter or ISO week: "2024-12", "12/2024",
 * "Dec 2024", "Dec-24", "2024M12", "2024-Q4", "Q4 2024", "2024-W52". */
bool date_read_period(const struct table_cell *c, double *v);
/* True for a month such as "03.2024", which is also a number. */
bool date_is_dotted_month(const struct table_cell *c);
/* True for a year and the next one, such as "2023-24".  "2011-12" may also be
 * a month. */
bool date_is_season(const struct table_cell *c);
/* Reads a date that is not written as its column of this type has them, if it
 * can mean only one day. */
bool date_read_other(const struct table_cell *c, enum value_type type,
                     double *v);
/* Returns VALUE_DMY for a date such as 31/12/24 and VALUE_MDY for 12/31/24,
 * which have only this order, and VALUE_YMD for any other cell. */
enum value_type date_prove_order(const struct table_cell *c);

#endif
