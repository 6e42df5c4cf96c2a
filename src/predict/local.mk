# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/predict/arrays.c \
	src/predict/cifar_names.c src/predict/cifar_names.h \
	src/predict/generate.c src/predict/generate.h \
	src/predict/inputs.c src/predict/inputs.h \
	src/predict/model_signature.c src/predict/model_signature.h \
	src/predict/photos.c \
	src/predict/predict.c src/predict/predict.h \
	src/predict/print.c src/predict/print.h \
	src/predict/rows.c \
	src/predict/sampler.c src/predict/sampler.h \
	src/predict/samples.c src/predict/samples.h \
	src/predict/source.h \
	src/predict/stream.c src/predict/stream.h
