# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/text/bytes.c \
	src/text/characters.c \
	src/text/kind.h \
	src/text/tokenizer.c src/text/tokenizer.h \
	src/text/utf8.c src/text/utf8.h
