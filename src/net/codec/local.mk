# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/net/codec/codec.c src/net/codec/codec.h \
	src/net/codec/copy.c src/net/codec/copy.h \
	src/net/codec/half.c \
	src/net/codec/impl.h \
	src/net/codec/integers.c \
	src/net/codec/precision.c src/net/codec/precision.h \
	src/net/codec/sign.c \
	src/net/codec/sparse.c \
	src/net/codec/spec.c \
	src/net/codec/topk.c
