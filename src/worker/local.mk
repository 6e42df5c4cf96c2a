# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/worker/direct.c \
	src/worker/emulation_update.c \
	src/worker/emulator.c src/worker/emulator.h \
	src/worker/engine.h \
	src/worker/handshake.c src/worker/handshake.h \
	src/worker/knock.c src/worker/knock.h \
	src/worker/placement.h \
	src/worker/overlap.c \
	src/worker/receive.c \
	src/worker/send.c \
	src/worker/vectors.c \
	src/worker/worker.c src/worker/worker.h \
	src/worker/worker_impl.h \
	src/worker/agent/agent.c src/worker/agent/agent.h \
	src/worker/agent/env.c \
	src/worker/agent/call_times.c src/worker/agent/call_times.h \
	src/worker/agent/lockstep.c \
	src/worker/agent/ahead.c \
	src/worker/agent/packet_in.c src/worker/agent/packet_in.h \
	src/worker/agent/socket.c \
	src/worker/agent/step.c \
	src/worker/agent/total.c \
	src/worker/models/engine.c \
	src/worker/network/compute_thread.c src/worker/network/compute_thread.h \
	src/worker/network/dataset_fetch.c src/worker/network/dataset_fetch.h \
	src/worker/network/own_data.c src/worker/network/own_data.h \
	src/worker/network/teacher_file.c src/worker/network/teacher_file.h \
	src/worker/network/engine.c \
	src/worker/peers/mix.c \
	src/worker/peers/peers.c src/worker/peers/peers.h \
	src/worker/peers/source.c \
	src/worker/peers/taker.c \
	src/worker/probe/link.c \
	src/worker/probe/machine.c \
	src/worker/probe/probe.c src/worker/probe/probe.h \
	src/worker/probe/probe_impl.h \
	src/worker/probe/program.c \
	src/worker/probe/speed.c \
	src/worker/servers/links.c src/worker/servers/links.h \
	src/worker/servers/sums.c \
	src/worker/stages/placement.c \
	src/worker/servers/transfer.c
