/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/program/model_text.h"

#include "base/err.h"
#include "base/json.h"
#include "net/wire/msg_lockstep.h"

/* A tensor is an object with up to four keys, and an array of up to eight
 * dimensions.  The description of the loop is shorter than 100 tensors. */
#define MOST_CONTAINERS ((size_t)2 * (WIRE_MAX_TENSORS + 100))
#define MOST_COMMAS     ((size_t)12 * (WIRE_MAX_TENSORS + 100))

int
model_text_parse(struct json_doc *to, const char *text, size_t n,
                 struct err *err)
{
    size_t n_containers = 0, n_commas = 0;
    bool is_in_string = false;

    for (size_t i = 0; i < n; i++) {
        if (text[i] == '\\') {
            i++;
        } else if (text[i] == '"') {
            is_in_string = !is_in_string;
        } else if (!is_in_string) {
            n_containers += text[i] == '{' || text[i] == '[';
            n_commas += text[i] == ',';
        }
    }
    if (n_containers > MOST_CONTAINERS || n_commas > MOST_COMMAS)
        return err_set(err, ERR_PROTO,
                       "MODEL: more values than %d tensors have",
                       WIRE_MAX_TENSORS);
    return json_doc_parse(to, "MODEL", text, n, err);
}
