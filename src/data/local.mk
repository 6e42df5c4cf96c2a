# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/data/archive.c src/data/archive.h \
	src/data/assign.c src/data/assign.h \
	src/data/assign_impl.h \
	src/data/assign_state.c \
	src/data/augment.c src/data/augment.h \
	src/data/catalogue.c src/data/catalogue.h \
	src/data/contact_sheet.c src/data/contact_sheet.h \
	src/data/cursors.c src/data/cursors.h \
	src/data/dataset.c src/data/dataset.h \
	src/data/hold_out.c \
	src/data/kind.h \
	src/data/loader.c src/data/loader.h \
	src/data/numtype.c src/data/numtype.h \
	src/data/photo.c src/data/photo.h \
	src/data/prepared.c src/data/prepared.h \
	src/data/progress.c src/data/progress.h \
	src/data/row_code.c src/data/row_code.h \
	src/data/rules.c src/data/rules.h \
	src/data/scale.c src/data/scale.h \
	src/data/serialized.c src/data/serialized.h \
	src/data/sets.c src/data/sets.h \
	src/data/shards.c \
	src/data/test_share.h \
	src/data/formats/cifar.c \
	src/data/formats/column_guess.c src/data/formats/column_guess.h \
	src/data/formats/csv_warning.c src/data/formats/csv_warning.h \
	src/data/formats/columns.c src/data/formats/columns.h \
	src/data/formats/csv.c \
	src/data/formats/csv_fill.c \
	src/data/formats/csv_impl.h \
	src/data/formats/csv_survey.c \
	src/data/formats/digits.c src/data/formats/digits.h \
	src/data/formats/digits_draw.c \
	src/data/formats/digits_glyphs.c \
	src/data/formats/dtype.c src/data/formats/dtype.h \
	src/data/formats/gaussian.c \
	src/data/formats/idx.c \
	src/data/formats/images.c \
	src/data/formats/npy.c \
	src/data/formats/npy_header.c src/data/formats/npy_header.h \
	src/data/formats/npy_labels.c src/data/formats/npy_labels.h \
	src/data/formats/npy_samples.c src/data/formats/npy_samples.h \
	src/data/formats/npz.c src/data/formats/npz.h \
	src/data/formats/photo_folder.c src/data/formats/photo_folder.h \
	src/data/formats/photo_labels.c src/data/formats/photo_labels.h \
	src/data/formats/photo_split.c src/data/formats/photo_split.h \
	src/data/formats/photo_walk.c src/data/formats/photo_walk.h \
	src/data/formats/raw.c \
	src/data/formats/raw_types.c src/data/formats/raw_types.h \
	src/data/formats/sniff.c src/data/formats/sniff.h \
	src/data/formats/text.c \
	src/data/formats/text_files.c src/data/formats/text_files.h \
	src/data/windows.c src/data/windows.h
