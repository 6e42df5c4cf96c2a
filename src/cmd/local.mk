# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/cmd/cmd.c src/cmd/cmd.h \
	src/cmd/print_tuning.c src/cmd/print_tuning.h \
	src/cmd/data_open.c src/cmd/data_open.h \
	src/cmd/load_job.c src/cmd/load_job.h \
	src/cmd/export.c \
	src/cmd/generate.c \
	src/cmd/help.c \
	src/cmd/join.c \
	src/cmd/open_model.c src/cmd/open_model.h \
	src/cmd/predict.c \
	src/cmd/print_json.c src/cmd/print_json.h \
	src/cmd/print_layers.c src/cmd/print_layers.h \
	src/cmd/replay.c \
	src/cmd/report.c \
	src/cmd/run.c \
	src/cmd/session.c src/cmd/session.h \
	src/cmd/session_advice.c src/cmd/session_advice.h \
	src/cmd/session_benefit.c src/cmd/session_benefit.h \
	src/cmd/session_result.c src/cmd/session_result.h \
	src/cmd/trace.c \
	src/cmd/worker.c \
	src/cmd/advise/advise.c src/cmd/advise/advise.h \
	src/cmd/advise/print.c \
	src/cmd/bench/bench.c src/cmd/bench/bench.h \
	src/cmd/bench/command.c \
	src/cmd/bench/print.c \
	src/cmd/bench/report.c \
	src/cmd/bench/sync.c src/cmd/bench/sync.h \
	src/cmd/chaos/chaos.c src/cmd/chaos/chaos.h \
	src/cmd/chaos/run.c \
	src/cmd/check/check.c \
	src/cmd/check/json.c \
	src/cmd/check/options.h \
	src/cmd/check/proof.c \
	src/cmd/check/report.c \
	src/cmd/check/trial.c \
	src/cmd/complete/complete.c src/cmd/complete/complete.h \
	src/cmd/complete/kind.c \
	src/cmd/complete/line.c \
	src/cmd/complete/policy.c \
	src/cmd/complete/set.c \
	src/cmd/complete/usage.c \
	src/cmd/ctl/ctl.c src/cmd/ctl/ctl.h \
	src/cmd/ctl/follow.c src/cmd/ctl/status.c \
	src/cmd/data/columns.c \
	src/cmd/data/data.c src/cmd/data/data.h \
	src/cmd/data/fetch.c \
	src/cmd/data/list.c \
	src/cmd/data/show.c src/cmd/data/show.h \
	src/cmd/data/text.c \
	src/cmd/data/verify.c \
	src/cmd/data/where.c \
	src/cmd/eval/classes.c src/cmd/eval/classes.h \
	src/cmd/eval/eval.c \
	src/cmd/inspect/inspect.c src/cmd/inspect/inspect.h \
	src/cmd/inspect/json.c \
	src/cmd/inspect/time.c \
	src/cmd/options/cluster.c src/cmd/options/cluster.h \
	src/cmd/options/emulate.c src/cmd/options/emulate.h \
	src/cmd/options/numbers.c src/cmd/options/numbers.h \
	src/cmd/options/overrides.c src/cmd/options/overrides.h \
	src/cmd/options/program.c src/cmd/options/program.h \
	src/cmd/options/views.c src/cmd/options/views.h \
	src/cmd/options/words.c src/cmd/options/words.h \
	src/cmd/policy/check.c \
	src/cmd/policy/new.c \
	src/cmd/policy/policy.c src/cmd/policy/policy.h \
	src/cmd/policy/show.c \
	src/cmd/policy/template.c \
	src/cmd/simulate/models.c src/cmd/simulate/models.h \
	src/cmd/simulate/run.c \
	src/cmd/simulate/simulate.c src/cmd/simulate/simulate.h \
	src/cmd/top/ask.c \
	src/cmd/top/screen.c \
	src/cmd/top/table.c \
	src/cmd/top/top.c src/cmd/top/top.h \
	src/cmd/top/view.c \
	src/cmd/train/plan.c src/cmd/train/plan.h \
	src/cmd/train/task.c src/cmd/train/task.h \
	src/cmd/train/train.c \
	src/cmd/zipline/bench.c \
	src/cmd/zipline/zipline.c src/cmd/zipline/zipline.h \
	plugins/zipline/baseline.c plugins/zipline/baseline.h \
	plugins/zipline/leap.c \
	plugins/zipline/naive.c \
	plugins/zipline/search.h \
	plugins/zipline/tree.c plugins/zipline/tree.h \
	plugins/zipline/waste.c \
	plugins/zipline/zipline.c plugins/zipline/zipline.h
