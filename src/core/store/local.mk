# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/core/store/aggregate.c \
	src/core/store/commit.c \
	src/core/store/cover.c \
	src/core/store/store.c src/core/store/store.h \
	src/core/store/store_impl.h
