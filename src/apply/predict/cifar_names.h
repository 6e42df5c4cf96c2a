/* SPDX-License-Identifier: Apache-2.0 */
/* The classes of CIFAR-10 and CIFAR-100 (the fine ones), whose files have only
 * their numbers. */
#ifndef EBSP_APPLY_PREDICT_CIFAR_NAMES_H
#define EBSP_APPLY_PREDICT_CIFAR_NAMES_H

extern const char *const cifar10_names[10];
extern const char *const cifar100_names[100];

#endif
