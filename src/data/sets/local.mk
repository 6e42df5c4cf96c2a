# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/data/sets/archive.c src/data/sets/archive.h \
	src/data/sets/assign.c src/data/sets/assign.h \
	src/data/sets/assign_impl.h \
	src/data/sets/assign_state.c \
	src/data/sets/augment.c src/data/sets/augment.h \
	src/data/sets/catalogue.c src/data/sets/catalogue.h \
	src/data/sets/contact_sheet.c src/data/sets/contact_sheet.h \
	src/data/sets/csv_encoding.c src/data/sets/csv_encoding.h \
	src/data/sets/cursors.c src/data/sets/cursors.h \
	src/data/sets/dataset.c src/data/sets/dataset.h \
	src/data/sets/hold_out.c \
	src/data/sets/kind.h \
	src/data/sets/loader.c src/data/sets/loader.h \
	src/data/sets/numtype.c src/data/sets/numtype.h \
	src/data/sets/photo.c src/data/sets/photo.h \
	src/data/sets/prepared.c src/data/sets/prepared.h \
	src/data/sets/progress.c src/data/sets/progress.h \
	src/data/sets/row_code.c src/data/sets/row_code.h \
	src/data/sets/rules.c src/data/sets/rules.h \
	src/data/sets/scale.c src/data/sets/scale.h \
	src/data/sets/serialized.c src/data/sets/serialized.h \
	src/data/sets/sets.c src/data/sets/sets.h \
	src/data/sets/shards.c \
	src/data/sets/test_share.h \
	src/data/sets/written.c src/data/sets/written.h \
	src/data/sets/formats/cifar.c \
	src/data/sets/formats/column_guess.c src/data/sets/formats/column_guess.h \
	src/data/sets/formats/csv_warning.c src/data/sets/formats/csv_warning.h \
	src/data/sets/formats/columns.c src/data/sets/formats/columns.h \
	src/data/sets/formats/csv.c \
	src/data/sets/formats/csv_fill.c \
	src/data/sets/formats/csv_impl.h \
	src/data/sets/formats/csv_survey.c \
	src/data/sets/formats/digits.c src/data/sets/formats/digits.h \
	src/data/sets/formats/digits_draw.c \
	src/data/sets/formats/digits_glyphs.c \
	src/data/sets/formats/dtype.c src/data/sets/formats/dtype.h \
	src/data/sets/formats/gaussian.c \
	src/data/sets/formats/idx.c \
	src/data/sets/formats/images.c \
	src/data/sets/formats/npy.c \
	src/data/sets/formats/npy_header.c src/data/sets/formats/npy_header.h \
	src/data/sets/formats/npy_labels.c src/data/sets/formats/npy_labels.h \
	src/data/sets/formats/npy_samples.c src/data/sets/formats/npy_samples.h \
	src/data/sets/formats/npz.c src/data/sets/formats/npz.h \
	src/data/sets/formats/photo_folder.c src/data/sets/formats/photo_folder.h \
	src/data/sets/formats/photo_labels.c src/data/sets/formats/photo_labels.h \
	src/data/sets/formats/photo_split.c src/data/sets/formats/photo_split.h \
	src/data/sets/formats/photo_walk.c src/data/sets/formats/photo_walk.h \
	src/data/sets/formats/raw.c src/data/sets/formats/raw.h \
	src/data/sets/formats/raw_types.c src/data/sets/formats/raw_types.h \
	src/data/sets/formats/sniff.c src/data/sets/formats/sniff.h \
	src/data/sets/formats/text.c \
	src/data/sets/formats/text_files.c src/data/sets/formats/text_files.h \
	src/data/sets/formats/text_guess.c src/data/sets/formats/text_guess.h \
	src/data/sets/formats/text_records.c src/data/sets/formats/text_records.h \
	src/data/sets/windows.c src/data/sets/windows.h
