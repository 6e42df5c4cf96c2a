# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/export/hf.c src/export/hf.h \
	src/export/pytorch_text.c \
	src/export/onnx.c src/export/onnx.h \
	src/export/pytorch.c src/export/pytorch.h \
	src/export/pytorch_photos.c \
	src/export/pytorch_rows.c \
	src/export/pytorch_template.c src/export/pytorch_template.h
