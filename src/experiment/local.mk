# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/experiment/advice.c src/experiment/advice.h \
	src/experiment/advice_plan.c \
	plugins/auto/describe.c plugins/auto/plan.c plugins/auto/plan.h \
	src/experiment/bench.c src/experiment/bench.h \
	src/experiment/evaluations.c src/experiment/evaluations.h \
	src/experiment/experiment.c src/experiment/experiment.h \
	src/experiment/folder.c \
	src/experiment/live.c \
	src/experiment/live_curve.c src/experiment/live_curve.h \
	src/experiment/memory_bound.c src/experiment/memory_bound.h \
	src/experiment/pool.c src/experiment/pool.h \
	src/experiment/profile.c \
	src/experiment/profile_check.c \
	src/experiment/profile_scenario.c \
	src/experiment/result.c \
	src/experiment/scenario.c src/experiment/scenario.h \
	src/experiment/scenario_model.c \
	src/experiment/settings.c \
	src/experiment/stats.c src/experiment/stats.h \
	src/experiment/tabulate.c \
	src/experiment/virtual.c
