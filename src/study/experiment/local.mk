# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/study/experiment/advice.c src/study/experiment/advice.h \
	src/study/experiment/advice_plan.c \
	plugins/auto/describe.c plugins/auto/plan.c plugins/auto/plan.h \
	src/study/experiment/bench.c src/study/experiment/bench.h \
	src/study/experiment/evaluations.c src/study/experiment/evaluations.h \
	src/study/experiment/experiment.c src/study/experiment/experiment.h \
	src/study/experiment/folder.c \
	src/study/experiment/live.c \
	src/study/experiment/live_curve.c src/study/experiment/live_curve.h \
	src/study/experiment/memory_bound.c src/study/experiment/memory_bound.h \
	src/study/experiment/pool.c src/study/experiment/pool.h \
	src/study/experiment/profile.c \
	src/study/experiment/profile_check.c \
	src/study/experiment/profile_routes.c src/study/experiment/profile_routes.h \
	src/study/experiment/profile_scenario.c \
	src/study/experiment/result.c \
	src/study/experiment/scenario.c src/study/experiment/scenario.h \
	src/study/experiment/scenario_model.c \
	src/study/experiment/settings.c \
	src/study/experiment/stats.c src/study/experiment/stats.h \
	src/study/experiment/stragglers.c src/study/experiment/stragglers.h \
	src/study/experiment/subject.c src/study/experiment/subject.h \
	src/study/experiment/subject_command.c \
	src/study/experiment/tabulate.c \
	src/study/experiment/training_loss.c src/study/experiment/training_loss.h \
	src/study/experiment/virtual.c
