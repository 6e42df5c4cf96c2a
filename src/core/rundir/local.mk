# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/core/rundir/event.c src/core/rundir/event.h \
	src/core/rundir/event_release.c src/core/rundir/event_release.h \
	src/core/rundir/events.c src/core/rundir/events.h \
	src/core/rundir/events_block.c src/core/rundir/events_block.h \
	src/core/rundir/events_lines.c src/core/rundir/events_lines.h \
	src/core/rundir/events_pack.c src/core/rundir/events_pack.h \
	src/core/rundir/events_read.c src/core/rundir/events_read.h \
	src/core/rundir/follow.c src/core/rundir/follow.h \
	src/core/rundir/gain.c src/core/rundir/gain.h \
	src/core/rundir/verdict.c src/core/rundir/verdict.h \
	src/core/rundir/mix_effect.c src/core/rundir/mix_effect.h \
	src/core/rundir/outputs.c src/core/rundir/outputs.h \
	src/core/rundir/run_address.c src/core/rundir/run_address.h \
	src/core/rundir/rundir.c src/core/rundir/rundir.h
