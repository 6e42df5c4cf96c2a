# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/join/dial.c \
	src/join/joiner.c src/join/joiner.h \
	src/join/joiner_impl.h \
	src/join/neighbours.c src/join/neighbours.h \
	src/join/seat.c \
	src/join/task.c src/join/task.h
