# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/data/text/bytes.c \
	src/data/text/characters.c \
	src/data/text/chat_template.c src/data/text/chat_template.h \
	src/data/text/folder.c src/data/text/folder.h \
	src/data/text/gpt2_class.c src/data/text/gpt2_class.h \
	src/data/text/keys.h \
	src/data/text/kind.h \
	src/data/text/older_forms.c src/data/text/older_forms.h \
	src/data/text/pipeline/added.c src/data/text/pipeline/added.h \
	src/data/text/pipeline/bpe.c \
	src/data/text/pipeline/decoder.h \
	src/data/text/pipeline/decoders.c \
	src/data/text/pipeline/decoding.c \
	src/data/text/pipeline/merge.c src/data/text/pipeline/merge.h \
	src/data/text/pipeline/model.c src/data/text/pipeline/model.h \
	src/data/text/pipeline/normalizers.c \
	src/data/text/pipeline/pattern.c src/data/text/pipeline/pattern.h \
	src/data/text/pipeline/pipeline.c \
	src/data/text/pipeline/precompiled.c \
	src/data/text/pipeline/reader.c src/data/text/pipeline/reader.h \
	src/data/text/pipeline/rewrite.c \
	src/data/text/pipeline/split.c \
	src/data/text/pipeline/splitters.c \
	src/data/text/pipeline/stage.c src/data/text/pipeline/stage.h \
	src/data/text/pipeline/steps.h \
	src/data/text/pipeline/unigram.c \
	src/data/text/pipeline/vocabulary.c \
	src/data/text/pipeline/vocabulary.h \
	src/data/text/pipeline/word_level.c \
	src/data/text/pipeline/word_piece.c \
	src/data/text/pipeline/words.c src/data/text/pipeline/words.h \
	src/data/text/post_processor.c \
	src/data/text/spelling.c src/data/text/spelling.h \
	src/data/text/tokenizer.c src/data/text/tokenizer.h \
	src/data/text/utf8.c src/data/text/utf8.h
