# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/coordinator/actions.c \
	src/coordinator/bad_push.c \
	src/coordinator/checkpoint_writer.c src/coordinator/checkpoint_writer.h \
	src/coordinator/checkpointing.c \
	src/coordinator/coordinator.c src/coordinator/coordinator.h \
	src/coordinator/coordinator_impl.h \
	src/coordinator/ddp/engine.c \
	src/coordinator/deadlines.c \
	src/coordinator/emulation.c \
	src/coordinator/ending.c \
	src/coordinator/engine.h \
	src/coordinator/eval_thread.c src/coordinator/eval_thread.h \
	src/coordinator/evaluation.c \
	src/coordinator/joiners/callers.c \
	src/coordinator/joiners/joiner.c \
	src/coordinator/joiners/joiners.c src/coordinator/joiners/joiners.h \
	src/coordinator/joiners/joiners_impl.h \
	src/coordinator/joiners/seats.c \
	src/coordinator/liars/liars.h \
	src/coordinator/liars/measure.c \
	src/coordinator/liars/verify.c \
	src/coordinator/liars/votes.c \
	src/coordinator/link_meter.c src/coordinator/link_meter.h \
	src/coordinator/membership.c \
	src/coordinator/mix_event.c src/coordinator/mix_event.h \
	src/coordinator/mixing.c \
	src/coordinator/ops.h \
	src/coordinator/orders.c \
	src/coordinator/placement.h \
	src/coordinator/push.c \
	src/coordinator/push_limits.c src/coordinator/push_limits.h \
	src/coordinator/shared/shared.c src/coordinator/shared/shared.h \
	src/coordinator/summary.c \
	src/coordinator/training.c \
	src/coordinator/transfer.c \
	src/coordinator/worker_slot.c \
	src/coordinator/central/central.c src/coordinator/central/central.h \
	src/coordinator/control/admin.c \
	src/coordinator/control/control.c src/coordinator/control/control.h \
	src/coordinator/control/read.c \
	src/coordinator/control/status.c \
	src/coordinator/lockstep/calls.c \
	src/coordinator/lockstep/engine.c \
	src/coordinator/lockstep/frames.c \
	src/coordinator/lockstep/lockstep.h \
	src/coordinator/lockstep/members.c \
	src/coordinator/lockstep/placement.c \
	src/coordinator/lockstep/results.c \
	src/coordinator/lockstep/shares.c \
	src/coordinator/lockstep/state.c \
	src/coordinator/lockstep/sum.c \
	src/coordinator/models/engine.c \
	src/coordinator/models/model.c src/coordinator/models/models.h \
	src/coordinator/models/placement.c \
	src/coordinator/network/dataset_sender.c \
	src/coordinator/network/dataset_sender.h \
	src/coordinator/network/engine.c \
	src/coordinator/network/network.h \
	src/coordinator/network/orders.c \
	src/coordinator/network/step_thread.c \
	src/coordinator/network/step_thread.h \
	src/coordinator/peers/cuts.c \
	src/coordinator/peers/exchange.c \
	src/coordinator/peers/peering.c src/coordinator/peers/peering.h \
	src/coordinator/peers/placement.c \
	src/coordinator/peers/snapshot.c \
	src/coordinator/program/ending.c \
	src/coordinator/program/engine.c \
	src/coordinator/program/frames.c \
	src/coordinator/program/join.c \
	src/coordinator/program/models.c \
	src/coordinator/program/orders.c \
	src/coordinator/program/program.h \
	src/coordinator/program/pushes.c \
	src/coordinator/program/totals.c \
	src/coordinator/servers/gather.c \
	src/coordinator/servers/param_servers.c \
	src/coordinator/servers/param_servers.h \
	src/coordinator/servers/param_servers_impl.h \
	src/coordinator/servers/param_servers_receive.c \
	src/coordinator/servers/processes.c \
	src/coordinator/servers/sums.c \
	src/coordinator/servers/placement.c \
	src/coordinator/stages/blame.c \
	src/coordinator/stages/placement.c src/coordinator/stages/stages.h \
	src/coordinator/servers/servers.h
