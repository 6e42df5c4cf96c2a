# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/step/compressor.c src/step/compressor.h \
	src/step/compute.c src/step/compute.h \
	src/step/gradient_progress.c src/step/gradient_progress.h \
	src/step/model.c src/step/model.h \
	src/step/replica.c src/step/replica.h \
	src/step/replica_mix.c
