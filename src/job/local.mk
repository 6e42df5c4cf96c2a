# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/job/batch.c src/job/batch.h \
	src/job/data.c \
	src/job/emulation.c src/job/emulation.h \
	src/job/epoch_timer.c src/job/epoch_timer.h \
	src/job/evaluate.c src/job/evaluate.h \
	src/job/event.c src/job/event.h \
	src/job/events.c src/job/events.h \
	src/job/events_read.c src/job/events_read.h \
	src/job/faults.c src/job/faults.h \
	src/job/fit.h \
	src/job/follow.c src/job/follow.h \
	src/job/job.c src/job/job.h \
	src/job/key_paths.c src/job/key_paths.h \
	src/job/mix_effect.c src/job/mix_effect.h \
	src/job/plugin.c src/job/plugin.h \
	src/job/policy_fit.c src/job/policy_fit.h \
	src/job/program.c src/job/program.h \
	src/job/program_model.c \
	src/job/ranked.c src/job/ranked.h \
	src/job/run_address.c src/job/run_address.h \
	src/job/rundir.c src/job/rundir.h \
	src/job/share.c src/job/share.h \
	src/job/start.c src/job/start.h \
	src/job/speed.c src/job/speed.h \
	src/job/speed_parse.c \
	src/job/stopping.c src/job/stopping.h \
	src/job/surroundings.c src/job/surroundings.h \
	src/job/times.c src/job/times.h \
	src/job/times_columns.c src/job/times_columns.h \
	src/job/times_list.c \
	src/job/times_read.h \
	src/job/times_table.c \
	src/job/times_units.c \
	src/job/tuning.c src/job/tuning.h
