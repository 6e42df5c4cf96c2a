/* SPDX-License-Identifier: Apache-2.0 */
/* What the name of a folder or table says about the use of its photos. */
#ifndef EBSP_DATA_SETS_FORMATS_PHOTO_SPLIT_H
#define EBSP_DATA_SETS_FORMATS_PHOTO_SPLIT_H

/* The samples of a data set are in this order. */
enum photo_split { PHOTO_TRAIN, PHOTO_VALIDATION, PHOTO_TEST, PHOTO_SPLITS };

/* Finds a word such as "train" in a name, up to its first slash: "seg_train",
 * "TrainingSet", "val2017". Returns PHOTO_SPLITS if there is none. */
enum photo_split photo_split_find(const char *name);
/* True for "seg_train" and "seg_test", and if `held_out` says nothing but its
 * split, as "test_set" does; false for "bullet_train" and "test_tube". */
bool photo_split_are_alike(const char *train, const char *held_out);

#endif
