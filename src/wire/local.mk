# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/wire/fields.c src/wire/fields.h \
	src/wire/frame.c src/wire/frame.h \
	src/wire/msg.c src/wire/msg.h \
	src/wire/msg_emulate.c \
	src/wire/msg_joiner.c src/wire/msg_joiner.h \
	src/wire/msg_lockstep.c src/wire/msg_lockstep.h \
	src/wire/msg_peers.c src/wire/msg_peers.h \
	src/wire/msg_program.c src/wire/msg_program.h \
	src/wire/msg_servers.c src/wire/msg_servers.h \
	src/wire/pieces.c src/wire/pieces.h \
	src/wire/vector_in.c src/wire/vector_in.h \
	src/wire/work_times.c src/wire/work_times.h
libebsp_a_SOURCES += src/wire/join.c src/wire/join.h
