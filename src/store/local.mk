# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/store/aggregate.c \
	src/store/commit.c \
	src/store/cover.c \
	src/store/store.c src/store/store.h \
	src/store/store_impl.h
