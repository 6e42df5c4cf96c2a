# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/live/coordinator/actions.c \
	src/live/coordinator/bad_push.c \
	src/live/coordinator/checkpoint_writer.c src/live/coordinator/checkpoint_writer.h \
	src/live/coordinator/checkpoint_timer.c \
	src/live/coordinator/checkpoint_timer.h \
	src/live/coordinator/checkpointing.c \
	src/live/coordinator/coordinator.c src/live/coordinator/coordinator.h \
	src/live/coordinator/coordinator_impl.h \
	src/live/coordinator/ddp/engine.c \
	src/live/coordinator/deadlines.c \
	src/live/coordinator/emulation.c \
	src/live/coordinator/ending.c \
	src/live/coordinator/engine.h \
	src/live/coordinator/eval_thread.c src/live/coordinator/eval_thread.h \
	src/live/coordinator/evaluation.c \
	src/live/coordinator/gain/alone.c src/live/coordinator/gain/alone.h \
	src/live/coordinator/gain/meter.c src/live/coordinator/gain/meter.h \
	src/live/coordinator/joiners/callers.c \
	src/live/coordinator/joiners/joiner.c \
	src/live/coordinator/joiners/joiners.c src/live/coordinator/joiners/joiners.h \
	src/live/coordinator/joiners/joiners_impl.h \
	src/live/coordinator/joiners/seats.c \
	src/live/coordinator/liars/liars.h \
	src/live/coordinator/liars/measure.c \
	src/live/coordinator/liars/verify.c \
	src/live/coordinator/liars/votes.c \
	src/live/coordinator/link_meter.c src/live/coordinator/link_meter.h \
	src/live/coordinator/membership.c \
	src/live/coordinator/mix_event.c src/live/coordinator/mix_event.h \
	src/live/coordinator/mixing.c \
	src/live/coordinator/outage.c src/live/coordinator/outage.h \
	src/live/coordinator/ops.h \
	src/live/coordinator/orders.c \
	src/live/coordinator/placement.h \
	src/live/coordinator/push.c \
	src/live/coordinator/push_limits.c src/live/coordinator/push_limits.h \
	src/live/coordinator/recurrence.c src/live/coordinator/recurrence.h \
	src/live/coordinator/shared/shared.c src/live/coordinator/shared/shared.h \
	src/live/coordinator/silence.c src/live/coordinator/silence.h \
	src/live/coordinator/slot_state.c src/live/coordinator/slot_state.h \
	src/live/coordinator/scripted.c src/live/coordinator/scripted.h \
	src/live/coordinator/stalls.c src/live/coordinator/stalls.h \
	src/live/coordinator/waits/list.c src/live/coordinator/waits/list.h \
	src/live/coordinator/waits/table.h \
	src/live/coordinator/waits/waits.c src/live/coordinator/waits/waits.h \
	src/live/coordinator/summary.c \
	src/live/coordinator/trained_model.c src/live/coordinator/trained_model.h \
	src/live/coordinator/training.c \
	src/live/coordinator/transfer.c \
	src/live/coordinator/worker_slot.c \
	src/live/coordinator/central/central.c src/live/coordinator/central/central.h \
	src/live/coordinator/control/admin.c \
	src/live/coordinator/control/control.c src/live/coordinator/control/control.h \
	src/live/coordinator/control/read.c \
	src/live/coordinator/control/status.c \
	src/live/coordinator/lockstep/calls/calls.c \
	src/live/coordinator/lockstep/calls/calls.h \
	src/live/coordinator/lockstep/calls/hiding.c \
	src/live/coordinator/lockstep/calls/hiding.h \
	src/live/coordinator/lockstep/calls/results.c \
	src/live/coordinator/lockstep/calls/shares.c \
	src/live/coordinator/lockstep/calls/sum.c \
	src/live/coordinator/lockstep/calls/trials.c \
	src/live/coordinator/lockstep/calls/trials.h \
	src/live/coordinator/lockstep/calls/windows.c \
	src/live/coordinator/lockstep/calls/windows.h \
	src/live/coordinator/lockstep/calls/windows_scripted.c \
	src/live/coordinator/lockstep/engine.c \
	src/live/coordinator/lockstep/frames.c \
	src/live/coordinator/lockstep/lockstep.h \
	src/live/coordinator/lockstep/membership/admission.c \
	src/live/coordinator/lockstep/membership/lateness.c \
	src/live/coordinator/lockstep/membership/lead.c \
	src/live/coordinator/lockstep/membership/member_state.c \
	src/live/coordinator/lockstep/membership/member_state.h \
	src/live/coordinator/lockstep/membership/members.c \
	src/live/coordinator/lockstep/membership/membership.h \
	src/live/coordinator/lockstep/membership/newcomers.h \
	src/live/coordinator/lockstep/membership/parting.c \
	src/live/coordinator/lockstep/membership/preparation.c \
	src/live/coordinator/lockstep/membership/probation.c \
	src/live/coordinator/lockstep/membership/removal.c \
	src/live/coordinator/lockstep/membership/restart.c \
	src/live/coordinator/lockstep/membership/returns.c \
	src/live/coordinator/lockstep/membership/signals.c \
	src/live/coordinator/lockstep/membership/trainings.c \
	src/live/coordinator/lockstep/placement.c \
	src/live/coordinator/lockstep/reports/advice.c \
	src/live/coordinator/lockstep/reports/gain.c \
	src/live/coordinator/lockstep/reports/needs.c \
	src/live/coordinator/lockstep/reports/reports.h \
	src/live/coordinator/lockstep/reports/rests.c \
	src/live/coordinator/lockstep/reports/verdict.c \
	src/live/coordinator/lockstep/state/blobs.c \
	src/live/coordinator/lockstep/state/offers.c \
	src/live/coordinator/lockstep/state/recovery.c \
	src/live/coordinator/lockstep/state/requests.c \
	src/live/coordinator/lockstep/state/rescue.c \
	src/live/coordinator/lockstep/state/risk.c \
	src/live/coordinator/lockstep/state/saving.c \
	src/live/coordinator/lockstep/state/state.h \
	src/live/coordinator/lockstep/state/uploads.c \
	src/live/coordinator/lockstep/state/waiting.c \
	src/live/coordinator/models/engine.c \
	src/live/coordinator/models/models.h \
	src/live/coordinator/models/placement.c \
	src/live/coordinator/network/dataset_sender.c \
	src/live/coordinator/network/dataset_sender.h \
	src/live/coordinator/network/engine.c \
	src/live/coordinator/network/network.h \
	src/live/coordinator/network/orders.c \
	src/live/coordinator/network/step_thread.c \
	src/live/coordinator/network/step_thread.h \
	src/live/coordinator/peers/cuts.c \
	src/live/coordinator/peers/exchange.c \
	src/live/coordinator/peers/peering.c src/live/coordinator/peers/peering.h \
	src/live/coordinator/peers/placement.c \
	src/live/coordinator/peers/snapshot.c \
	src/live/coordinator/routes/survey.c \
	src/live/coordinator/routes/survey.h \
	src/live/coordinator/routes/survey_impl.h \
	src/live/coordinator/routes/survey_links.c \
	src/live/coordinator/routes/survey_map.c \
	src/live/coordinator/routes/survey_paths.c \
	src/live/coordinator/routes/survey_rates.c \
	src/live/coordinator/program/absence.c \
	src/live/coordinator/program/batches.c \
	src/live/coordinator/program/cards.c \
	src/live/coordinator/program/compare.c \
	src/live/coordinator/program/ending.c \
	src/live/coordinator/program/engine.c \
	src/live/coordinator/program/frames.c \
	src/live/coordinator/program/join.c \
	src/live/coordinator/program/journal.c \
	src/live/coordinator/program/models.c \
	src/live/coordinator/program/model_text.c \
	src/live/coordinator/program/model_text.h \
	src/live/coordinator/program/needs.c \
	src/live/coordinator/program/orders.c \
	src/live/coordinator/program/program.h \
	src/live/coordinator/program/pushes.c \
	src/live/coordinator/program/steps.c \
	src/live/coordinator/program/totals.c \
	src/live/coordinator/servers/gather.c \
	src/live/coordinator/servers/lockstep.c \
	src/live/coordinator/servers/missing.c \
	src/live/coordinator/servers/param_servers.c \
	src/live/coordinator/servers/param_servers.h \
	src/live/coordinator/servers/param_servers_impl.h \
	src/live/coordinator/servers/param_servers_receive.c \
	src/live/coordinator/servers/processes.c \
	src/live/coordinator/servers/placement.c \
	src/live/coordinator/stages/blame.c \
	src/live/coordinator/stages/placement.c src/live/coordinator/stages/stages.h \
	src/live/coordinator/servers/servers.h
libebsp_a_SOURCES += \
	src/live/coordinator/routes/costs.h \
	src/live/coordinator/routes/drift.c src/live/coordinator/routes/drift.h \
	src/live/coordinator/routes/expiry.c src/live/coordinator/routes/expiry.h \
	src/live/coordinator/routes/forecast.c \
	src/live/coordinator/routes/report.c \
	src/live/coordinator/routes/times.c \
	src/live/coordinator/routes/overdue.c \
	src/live/coordinator/routes/pauses.c \
	src/live/coordinator/routes/plans.c \
	src/live/coordinator/routes/rounds.c src/live/coordinator/routes/routes.h
