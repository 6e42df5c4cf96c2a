# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/sum/packed.c \
	src/sum/range_in.c src/sum/range_in.h \
	src/sum/sum.c src/sum/sum.h
