/* SPDX-License-Identifier: Apache-2.0 */
/* What a file is called that an address leads to. */
#ifndef EBSP_DATA_FETCH_URL_NAME_H
#define EBSP_DATA_FETCH_URL_NAME_H

struct err;

/* The last part of the path: "my flowers.zip" of
 * "https://h/my%20flowers.zip?raw=1".  It has no '/' and does not begin with a
 * '.'.  Free with mem_free. */
char *url_name(const char *url, struct err *err);

#endif
