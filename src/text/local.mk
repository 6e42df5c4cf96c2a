# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/text/bpe.c src/text/bpe.h src/text/bpe_read.c \
	src/text/bytes.c \
	src/text/characters.c \
	src/text/kind.h \
	src/text/merge.c src/text/merge.h \
	src/text/pattern.c src/text/pattern.h \
	src/text/tokenizer.c src/text/tokenizer.h \
	src/text/utf8.c src/text/utf8.h
