# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/live/worker/contact.c src/live/worker/contact.h \
	src/live/worker/direct.c \
	src/live/worker/emulation_update.c \
	src/live/worker/emulator.c src/live/worker/emulator.h \
	src/live/worker/engine.h \
	src/live/worker/handshake.c src/live/worker/handshake.h \
	src/live/worker/knock.c src/live/worker/knock.h \
	src/live/worker/placement.h \
	src/live/worker/overlap.c \
	src/live/worker/own_gpus.c src/live/worker/own_gpus.h \
	src/live/worker/receive.c \
	src/live/worker/send.c \
	src/live/worker/signals.c src/live/worker/signals.h \
	src/live/worker/vectors.c \
	src/live/worker/worker.c src/live/worker/worker.h \
	src/live/worker/worker_impl.h \
	src/live/worker/agent/agent.c src/live/worker/agent/agent.h \
	src/live/worker/agent/early_sums.c src/live/worker/agent/early_sums.h \
	src/live/worker/agent/env.c \
	src/live/worker/agent/findings.c src/live/worker/agent/findings.h \
	src/live/worker/agent/grants.c src/live/worker/agent/grants.h \
	src/live/worker/agent/blobs.c src/live/worker/agent/blobs.h \
	src/live/worker/agent/call_times.c src/live/worker/agent/call_times.h \
	src/live/worker/agent/journal.c src/live/worker/agent/journal.h \
	src/live/worker/agent/lockstep.c \
	src/live/worker/agent/master.c \
	src/live/worker/agent/ahead.c \
	src/live/worker/agent/packet_in.c src/live/worker/agent/packet_in.h \
	src/live/worker/agent/rescue.c src/live/worker/agent/rescue.h \
	src/live/worker/agent/signal.c \
	src/live/worker/agent/socket.c \
	src/live/worker/agent/states.c src/live/worker/agent/states.h \
	src/live/worker/agent/step.c \
	src/live/worker/agent/total.c \
	src/live/worker/agent/trainer.c \
	src/live/worker/agent/turns.c src/live/worker/agent/turns.h \
	src/live/worker/models/engine.c \
	src/live/worker/network/compute_thread.c src/live/worker/network/compute_thread.h \
	src/live/worker/network/dataset_fetch.c src/live/worker/network/dataset_fetch.h \
	src/live/worker/network/own_data.c src/live/worker/network/own_data.h \
	src/live/worker/network/teacher_file.c src/live/worker/network/teacher_file.h \
	src/live/worker/network/device.c src/live/worker/network/device.h \
	src/live/worker/network/engine.c src/live/worker/network/network.h \
	src/live/worker/peers/mix.c \
	src/live/worker/peers/peers.c src/live/worker/peers/peers.h \
	src/live/worker/peers/source.c \
	src/live/worker/peers/taker.c \
	src/live/worker/routes/mesh.c src/live/worker/routes/mesh.h \
	src/live/worker/probe/link.c \
	src/live/worker/probe/machine.c \
	src/live/worker/probe/probe.c src/live/worker/probe/probe.h \
	src/live/worker/probe/probe_impl.h \
	src/live/worker/probe/program.c \
	src/live/worker/probe/speed.c \
	src/live/worker/servers/links.c src/live/worker/servers/links.h \
	src/live/worker/stages/placement.c \
	src/live/worker/servers/transfer.c
libebsp_a_SOURCES += \
	src/live/worker/routes/hosts.c src/live/worker/routes/hosts.h
