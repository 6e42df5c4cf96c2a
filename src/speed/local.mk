# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/speed/pushes.c src/speed/pushes.h \
	src/speed/ranked.c src/speed/ranked.h \
	src/speed/speed.c src/speed/speed.h \
	src/speed/speed_parse.c \
	src/speed/times.c src/speed/times.h \
	src/speed/times_columns.c src/speed/times_columns.h \
	src/speed/times_list.c \
	src/speed/times_read.h \
	src/speed/times_table.c \
	src/speed/times_units.c
