# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/worker/agent.c src/worker/agent.h \
	src/worker/agent_env.c \
	src/worker/agent_socket.c \
	src/worker/agent_step.c \
	src/worker/compute_thread.c src/worker/compute_thread.h \
	src/worker/dataset_fetch.c src/worker/dataset_fetch.h \
	src/worker/emulation_update.c \
	src/worker/emulator.c src/worker/emulator.h \
	src/worker/engine.c \
	src/worker/handshake.c src/worker/handshake.h \
	src/worker/packet_in.c src/worker/packet_in.h \
	src/worker/peer_mix.c \
	src/worker/peer_source.c \
	src/worker/peer_taker.c \
	src/worker/peers.c src/worker/peers.h \
	src/worker/probe.c src/worker/probe.h \
	src/worker/probe_impl.h \
	src/worker/probe_link.c \
	src/worker/probe_machine.c \
	src/worker/probe_program.c \
	src/worker/probe_speed.c \
	src/worker/receive.c \
	src/worker/send.c \
	src/worker/server_links.c \
	src/worker/worker.c src/worker/worker.h \
	src/worker/worker_impl.h
