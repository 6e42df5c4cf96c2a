# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/core/step/batches.c src/core/step/batches.h \
	src/core/step/compressor.c src/core/step/compressor.h \
	src/core/step/gradient_progress.c src/core/step/gradient_progress.h \
	src/core/step/levels.c src/core/step/levels.h \
	src/core/step/lie.c src/core/step/lie.h \
	src/core/step/losses/imitation.c src/core/step/losses/imitation.h \
	src/core/step/losses/objective.c src/core/step/losses/objective.h \
	src/core/step/losses/weights.c src/core/step/losses/weights.h \
	src/core/step/model.c src/core/step/model.h \
	src/core/step/network.c src/core/step/network.h \
	src/core/step/order.c src/core/step/order.h \
	src/core/step/proof.c src/core/step/proof.h src/core/step/proof_stage.c \
	src/core/step/stage.c src/core/step/stage.h \
	src/core/step/replica.c src/core/step/replica.h \
	src/core/step/replica_mix.c \
	src/core/step/shared/coded.c src/core/step/shared/coded.h \
	src/core/step/shared/samples.c src/core/step/shared/samples.h \
	src/core/step/shared/trainer.c src/core/step/shared/trainer.h \
	src/core/step/state.c src/core/step/state.h
