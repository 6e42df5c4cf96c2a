# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/cmd/advise.c src/cmd/advise.h \
	src/cmd/advise_print.c \
	src/cmd/bench.c src/cmd/bench.h \
	src/cmd/bench_memory.c src/cmd/bench_memory.h \
	src/cmd/bench_print.c \
	src/cmd/bench_report.c \
	src/cmd/bench_sync.c src/cmd/bench_sync.h \
	src/cmd/chaos.c src/cmd/chaos.h \
	src/cmd/chaos_run.c \
	src/cmd/check.c \
	src/cmd/check_json.c \
	src/cmd/check_options.h \
	src/cmd/check_report.c \
	src/cmd/cluster_options.c src/cmd/cluster_options.h \
	src/cmd/cmd.c src/cmd/cmd.h \
	src/cmd/complete.c src/cmd/complete.h \
	src/cmd/complete_kind.c \
	src/cmd/complete_line.c \
	src/cmd/complete_policy.c \
	src/cmd/complete_set.c \
	src/cmd/complete_usage.c \
	src/cmd/ctl.c src/cmd/ctl.h \
	src/cmd/ctl_status.c \
	src/cmd/data.c src/cmd/data.h \
	src/cmd/data_fetch.c \
	src/cmd/data_list.c \
	src/cmd/data_open.c src/cmd/data_open.h \
	src/cmd/data_verify.c \
	src/cmd/data_columns.c \
	src/cmd/data_named.c src/cmd/data_named.h \
	src/cmd/data_sheet.c \
	src/cmd/data_show.c src/cmd/data_show.h \
	src/cmd/data_where.c \
	src/cmd/emulate.c src/cmd/emulate.h \
	src/cmd/eval.c \
	src/cmd/eval_classes.c src/cmd/eval_classes.h \
	src/cmd/export.c \
	src/cmd/help.c \
	src/cmd/inspect.c src/cmd/inspect.h \
	src/cmd/inspect_json.c \
	src/cmd/inspect_time.c \
	src/cmd/model.c src/cmd/model.h \
	src/cmd/numbers.c src/cmd/numbers.h \
	src/cmd/overrides.c src/cmd/overrides.h \
	src/cmd/plan.c src/cmd/plan.h \
	src/cmd/policy.c src/cmd/policy.h \
	src/cmd/policy_check.c \
	src/cmd/policy_new.c \
	src/cmd/policy_show.c \
	src/cmd/policy_template.c \
	src/cmd/predict.c \
	src/cmd/print_json.c src/cmd/print_json.h \
	src/cmd/program_options.c src/cmd/program_options.h \
	src/cmd/replay.c \
	src/cmd/report.c \
	src/cmd/run.c \
	src/cmd/session.c src/cmd/session.h \
	src/cmd/simulate.c src/cmd/simulate.h \
	src/cmd/simulate_run.c \
	src/cmd/top.c src/cmd/top.h \
	src/cmd/top_ask.c \
	src/cmd/top_screen.c \
	src/cmd/top_table.c \
	src/cmd/top_view.c \
	src/cmd/trace.c \
	src/cmd/train.c \
	src/cmd/train_result.c src/cmd/train_result.h \
	src/cmd/views_options.c src/cmd/views_options.h \
	src/cmd/words.c src/cmd/words.h \
	src/cmd/worker.c \
	src/cmd/zipline.c src/cmd/zipline.h \
	src/cmd/zipline_bench.c \
	src/cmd/zipline_csv.c \
	plugins/zipline/baseline.c plugins/zipline/baseline.h \
	plugins/zipline/leap.c \
	plugins/zipline/naive.c \
	plugins/zipline/search.h \
	plugins/zipline/tree.c plugins/zipline/tree.h \
	plugins/zipline/waste.c \
	plugins/zipline/zipline.c plugins/zipline/zipline.h
