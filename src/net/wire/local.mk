# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/net/wire/fields.c src/net/wire/fields.h \
	src/net/wire/frame.c src/net/wire/frame.h \
	src/net/wire/hash_avx2.c src/net/wire/hash_avx2.h \
	src/net/wire/msg.c src/net/wire/msg.h \
	src/net/wire/msg_blob.c src/net/wire/msg_blob.h \
	src/net/wire/msg_emulate.c \
	src/net/wire/msg_joiner.c src/net/wire/msg_joiner.h \
	src/net/wire/msg_links.c src/net/wire/msg_links.h \
	src/net/wire/msg_lockstep.c src/net/wire/msg_lockstep.h \
	src/net/wire/msg_peers.c src/net/wire/msg_peers.h \
	src/net/wire/msg_program.c src/net/wire/msg_program.h \
	src/net/wire/msg_servers.c src/net/wire/msg_servers.h \
	src/net/wire/msg_sums.c src/net/wire/msg_sums.h \
	src/net/wire/msg_wait.c src/net/wire/msg_wait.h \
	src/net/wire/msg_windows.c src/net/wire/msg_windows.h \
	src/net/wire/pieces.c src/net/wire/pieces.h \
	src/net/wire/vector_in.c src/net/wire/vector_in.h \
	src/net/wire/work_times.c src/net/wire/work_times.h
libebsp_a_SOURCES += src/net/wire/join.c src/net/wire/join.h
