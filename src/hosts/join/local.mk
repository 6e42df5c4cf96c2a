# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/hosts/join/dial.c \
	src/hosts/join/joiner.c src/hosts/join/joiner.h \
	src/hosts/join/joiner_impl.h \
	src/hosts/join/neighbours.c src/hosts/join/neighbours.h \
	src/hosts/join/seat.c \
	src/hosts/join/task.c src/hosts/join/task.h
