/* SPDX-License-Identifier: Apache-2.0 */
/* Says why a text is not JSON. */
#ifndef EBSP_BASE_JSON_MISTAKE_H
#define EBSP_BASE_JSON_MISTAKE_H

#include "base/json.h"

/* Names a comment or a trailing comma at which Jansson has stopped in these n
 * bytes.  For any other mistake it returns Jansson's own words. */
const char *json_name_mistake(const json_error_t *e, const char *text,
                              size_t n);

#endif
