# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/apply/export/hf.c src/apply/export/hf.h \
	src/apply/export/meta.c src/apply/export/meta.h \
	src/apply/export/pytorch_text.c \
	src/apply/export/onnx.c src/apply/export/onnx.h \
	src/apply/export/onnx_activations.c src/apply/export/onnx_impl.h \
	src/apply/export/pytorch.c src/apply/export/pytorch.h \
	src/apply/export/pytorch_photos.c \
	src/apply/export/pytorch_rows.c \
	src/apply/export/pytorch_template.c src/apply/export/pytorch_template.h
