# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/checkpoint/best.c src/checkpoint/best.h \
	src/checkpoint/checkpoint.c src/checkpoint/checkpoint.h \
	src/checkpoint/checkpoint_impl.h \
	src/checkpoint/manifest.c src/checkpoint/manifest.h \
	src/checkpoint/model.c src/checkpoint/model.h \
	src/checkpoint/read.c
