# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/apply/predict/arrays.c \
	src/apply/predict/cifar_names.c src/apply/predict/cifar_names.h \
	src/apply/predict/generate.c src/apply/predict/generate.h \
	src/apply/predict/inputs.c src/apply/predict/inputs.h \
	src/apply/predict/model_signature.c src/apply/predict/model_signature.h \
	src/apply/predict/photos.c \
	src/apply/predict/predict.c src/apply/predict/predict.h \
	src/apply/predict/print.c src/apply/predict/print.h \
	src/apply/predict/rows.c \
	src/apply/predict/sampler.c src/apply/predict/sampler.h \
	src/apply/predict/samples.c src/apply/predict/samples.h \
	src/apply/predict/source.h \
	src/apply/predict/stream.c src/apply/predict/stream.h
