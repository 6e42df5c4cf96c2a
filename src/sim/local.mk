# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/sim/learner.c src/sim/learner.h \
	src/sim/learner_impl.h \
	src/sim/learner_peers.c \
	src/sim/learner_verify.c \
	src/sim/learner_stages.c \
	src/sim/learners.c src/sim/learners.h \
	src/sim/replay.c src/sim/replay.h \
	src/sim/replay_drive.c \
	src/sim/replay_exchange.c \
	src/sim/replay_follow.c \
	src/sim/replay_impl.h \
	src/sim/replay_mix.c \
	src/sim/replay_models.c \
	src/sim/replay_program.c \
	src/sim/replay_session.c \
	src/sim/replay_tell.c \
	src/sim/sim.c src/sim/sim.h \
	src/sim/sim_bytes.c \
	src/sim/sim_drive.c src/sim/sim_impl.h \
	src/sim/sim_models.c \
	src/sim/sim_peers.c \
	src/sim/sim_stages.c \
	src/sim/trace.c src/sim/trace.h \
	src/sim/whatif.c src/sim/whatif.h
