# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/core/checkpoint/best.c src/core/checkpoint/best.h \
	src/core/checkpoint/checkpoint.c src/core/checkpoint/checkpoint.h \
	src/core/checkpoint/checkpoint_impl.h \
	src/core/checkpoint/manifest.c src/core/checkpoint/manifest.h \
	src/core/checkpoint/model.c src/core/checkpoint/model.h \
	src/core/checkpoint/program_read.c \
	src/core/checkpoint/program_state.c src/core/checkpoint/program_state.h \
	src/core/checkpoint/read.c \
	src/core/checkpoint/rescue.c src/core/checkpoint/rescue.h \
	src/core/checkpoint/trainings.c src/core/checkpoint/trainings.h
