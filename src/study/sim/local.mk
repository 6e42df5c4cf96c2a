# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/study/sim/learner.c src/study/sim/learner.h \
	src/study/sim/learner_impl.h \
	src/study/sim/learner_peers.c \
	src/study/sim/learner_verify.c \
	src/study/sim/learner_stages.c \
	src/study/sim/learners.c src/study/sim/learners.h \
	src/study/sim/replay.c src/study/sim/replay.h \
	src/study/sim/replay_drive.c \
	src/study/sim/replay_exchange.c \
	src/study/sim/replay_follow.c \
	src/study/sim/replay_impl.h \
	src/study/sim/replay_mix.c \
	src/study/sim/replay_models.c \
	src/study/sim/replay_program.c \
	src/study/sim/replay_session.c \
	src/study/sim/replay_tell.c \
	src/study/sim/sim.c src/study/sim/sim.h \
	src/study/sim/sim_bytes.c \
	src/study/sim/sim_drive.c src/study/sim/sim_impl.h \
	src/study/sim/sim_models.c \
	src/study/sim/sim_peers.c \
	src/study/sim/sim_stages.c \
	src/study/sim/trace.c src/study/sim/trace.h \
	src/study/sim/whatif.c src/study/sim/whatif.h
