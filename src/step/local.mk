# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/step/compressor.c src/step/compressor.h \
	src/step/gradient_progress.c src/step/gradient_progress.h \
	src/step/levels.c src/step/levels.h \
	src/step/lie.c src/step/lie.h \
	src/step/losses/imitation.c src/step/losses/imitation.h \
	src/step/losses/objective.c src/step/losses/objective.h \
	src/step/losses/weights.c src/step/losses/weights.h \
	src/step/model.c src/step/model.h \
	src/step/network.c src/step/network.h \
	src/step/order.c src/step/order.h \
	src/step/proof.c src/step/proof.h src/step/proof_stage.c \
	src/step/stage.c src/step/stage.h \
	src/step/replica.c src/step/replica.h \
	src/step/replica_mix.c \
	src/step/shared/coded.c src/step/shared/coded.h \
	src/step/shared/samples.c src/step/shared/samples.h \
	src/step/shared/trainer.c src/step/shared/trainer.h \
	src/step/state.c src/step/state.h
