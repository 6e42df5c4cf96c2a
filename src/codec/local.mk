# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/codec/codec.c src/codec/codec.h \
	src/codec/copy.c src/codec/copy.h \
	src/codec/half.c \
	src/codec/impl.h \
	src/codec/integers.c \
	src/codec/sign.c \
	src/codec/sparse.c \
	src/codec/spec.c \
	src/codec/topk.c
