# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/check/ask.c \
	src/check/check.h \
	src/check/check_impl.h \
	src/check/closed.c \
	src/check/door.c src/check/door.h \
	src/check/drive.c \
	src/check/judge.c \
	src/check/links.c \
	src/check/run.c \
	src/check/reach.c src/check/reach.h \
	src/check/read.c
