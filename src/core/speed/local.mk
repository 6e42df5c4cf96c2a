# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/core/speed/pushes.c src/core/speed/pushes.h \
	src/core/speed/ranked.c src/core/speed/ranked.h \
	src/core/speed/speed.c src/core/speed/speed.h \
	src/core/speed/speed_parse.c \
	src/core/speed/times.c src/core/speed/times.h \
	src/core/speed/times_columns.c src/core/speed/times_columns.h \
	src/core/speed/times_list.c \
	src/core/speed/times_read.h \
	src/core/speed/times_table.c \
	src/core/speed/times_units.c
