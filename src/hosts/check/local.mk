# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/hosts/check/ask.c \
	src/hosts/check/check.h \
	src/hosts/check/check_impl.h \
	src/hosts/check/closed.c \
	src/hosts/check/door.c src/hosts/check/door.h \
	src/hosts/check/drive.c \
	src/hosts/check/judge.c \
	src/hosts/check/links.c \
	src/hosts/check/overdue.c src/hosts/check/overdue.h \
	src/hosts/check/run.c \
	src/hosts/check/reach.c src/hosts/check/reach.h \
	src/hosts/check/read.c \
	src/hosts/check/slots.c src/hosts/check/slots.h
