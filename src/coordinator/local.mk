# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/coordinator/actions.c \
	src/coordinator/admin.c \
	src/coordinator/bad_push.c \
	src/coordinator/checkpoint_writer.c src/coordinator/checkpoint_writer.h \
	src/coordinator/checkpointing.c \
	src/coordinator/control.c src/coordinator/control.h \
	src/coordinator/control_read.c \
	src/coordinator/control_status.c \
	src/coordinator/coordinator.c src/coordinator/coordinator.h \
	src/coordinator/coordinator_impl.h \
	src/coordinator/dataset_sender.c src/coordinator/dataset_sender.h \
	src/coordinator/deadlines.c \
	src/coordinator/emulation.c \
	src/coordinator/ending.c \
	src/coordinator/eval_thread.c src/coordinator/eval_thread.h \
	src/coordinator/membership.c \
	src/coordinator/mix_event.c src/coordinator/mix_event.h \
	src/coordinator/mixing.c \
	src/coordinator/orders.c \
	src/coordinator/param_servers.c src/coordinator/param_servers.h \
	src/coordinator/param_servers_impl.h \
	src/coordinator/param_servers_receive.c \
	src/coordinator/peering.c src/coordinator/peering.h \
	src/coordinator/peering_cuts.c \
	src/coordinator/peering_exchange.c \
	src/coordinator/peering_snapshot.c \
	src/coordinator/program.h \
	src/coordinator/program_frames.c \
	src/coordinator/program_join.c \
	src/coordinator/program_orders.c \
	src/coordinator/program_pushes.c \
	src/coordinator/push_limits.c src/coordinator/push_limits.h \
	src/coordinator/pushes.c \
	src/coordinator/remote_store.c \
	src/coordinator/summary.c \
	src/coordinator/transfer.c \
	src/coordinator/worker_slot.c
