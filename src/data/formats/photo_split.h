/* SPDX-License-Identifier: Apache-2.0 */
/* What the name of a folder or table says about the use of its photos. */
#ifndef EBSP_DATA_FORMATS_PHOTO_SPLIT_H
#define EBSP_DATA_FORMATS_PHOTO_SPLIT_H

/* The samples of a data set are in this order. */
enum photo_split { PHOTO_TRAIN, PHOTO_VALIDATION, PHOTO_TEST, PHOTO_SPLITS };

/* Finds a word such as "train" in a name, up to its first slash: "seg_train",
 * "TrainingSet", "val2017". Returns PHOTO_SPLITS if there is none. */
enum photo_split photo_split_find(const char *name);

#endif
