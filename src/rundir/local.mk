# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/rundir/event.c src/rundir/event.h \
	src/rundir/events.c src/rundir/events.h \
	src/rundir/events_read.c src/rundir/events_read.h \
	src/rundir/follow.c src/rundir/follow.h \
	src/rundir/mix_effect.c src/rundir/mix_effect.h \
	src/rundir/run_address.c src/rundir/run_address.h \
	src/rundir/rundir.c src/rundir/rundir.h
