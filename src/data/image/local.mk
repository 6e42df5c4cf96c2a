# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/data/image/exif.c \
	src/data/image/formats.h \
	src/data/image/image.c src/data/image/image.h \
	src/data/image/jpeg.c \
	src/data/image/png.c \
	src/data/image/resize.c src/data/image/resize.h \
	src/data/image/webp.c
