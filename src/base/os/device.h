/* SPDX-License-Identifier: Apache-2.0 */
/* What computes a network: a device of PyTorch, or the native engine. */
#ifndef EBSP_BASE_OS_DEVICE_H
#define EBSP_BASE_OS_DEVICE_H

struct err;

#define DEVICE_CAP    32       /* bytes of a name */
#define DEVICE_NATIVE "native" /* what users call the absence of a device */

struct device {
    const char *name;   /* as PyTorch has it; NULL: the native engine */
    const char *python; /* the interpreter; NULL: python3 in PATH */
    bool has_bfloat16;  /* by autocast */
};

/* ERR_CONFIG unless a user's word has the form of "cuda" or "cuda:1". */
int device_check_word(const char *word, struct err *err);
/* Returns the name for such a word; NULL for DEVICE_NATIVE, "" and NULL. */
const char *device_get_name(const char *word);
/* Does the word leave open which GPU of a host is meant? */
bool device_is_any_gpu(const char *word);
/* Does it name anything but the processors? */
bool device_is_accelerator(const char *word);

#endif
