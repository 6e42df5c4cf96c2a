# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/worker/agent/agent.c src/worker/agent/agent.h \
	src/worker/agent/env.c \
	src/worker/agent/socket.c \
	src/worker/agent/step.c \
	src/worker/compute_thread.c src/worker/compute_thread.h \
	src/worker/dataset_fetch.c src/worker/dataset_fetch.h \
	src/worker/emulation_update.c \
	src/worker/emulator.c src/worker/emulator.h \
	src/worker/engine.c \
	src/worker/handshake.c src/worker/handshake.h \
	src/worker/agent/packet_in.c src/worker/agent/packet_in.h \
	src/worker/peers/mix.c \
	src/worker/peers/source.c \
	src/worker/peers/taker.c \
	src/worker/peers/peers.c src/worker/peers/peers.h \
	src/worker/probe/probe.c src/worker/probe/probe.h \
	src/worker/probe/probe_impl.h \
	src/worker/probe/link.c \
	src/worker/probe/machine.c \
	src/worker/probe/program.c \
	src/worker/probe/speed.c \
	src/worker/receive.c \
	src/worker/send.c \
	src/worker/server_links.c \
	src/worker/worker.c src/worker/worker.h \
	src/worker/worker_impl.h
