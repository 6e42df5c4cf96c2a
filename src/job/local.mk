# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/job/codec_bytes.c src/job/codec_bytes.h \
	src/job/baseline.c src/job/baseline.h \
	src/job/batch.c src/job/batch.h \
	src/job/codecs.c src/job/codecs.h \
	src/job/data.c \
	src/job/emulation.c src/job/emulation.h \
	src/job/epoch_timer.c src/job/epoch_timer.h \
	src/job/evaluate.c src/job/evaluate.h \
	src/job/faults.c src/job/faults.h \
	src/job/fit.h \
	src/job/for_joiner.c src/job/for_joiner.h \
	src/job/job.c src/job/job.h \
	src/job/key_paths.c src/job/key_paths.h \
	src/job/liars/aggregate.c src/job/liars/aggregate.h \
	src/job/liars/fit.c src/job/liars/fit.h \
	src/job/liars/lie.c src/job/liars/lie.h \
	src/job/losses/distill.c src/job/losses/distill.h \
	src/job/losses/robust.c src/job/losses/robust.h \
	src/job/losses/teacher.c src/job/losses/teacher.h \
	src/job/max_batch.c src/job/max_batch.h \
	src/job/models/for_workers.c \
	src/job/models/models.c src/job/models/models.h \
	src/job/named_data.c src/job/named_data.h \
	src/job/pipeline/cuts.c \
	src/job/pipeline/pipeline.c src/job/pipeline/pipeline.h \
	src/job/plugin.c src/job/plugin.h \
	src/job/policy_fit.c src/job/policy_fit.h \
	src/job/policy_rehearsal.c \
	src/job/pretrained.c \
	src/job/program.c src/job/program.h \
	src/job/program_env.c src/job/program_env.h \
	src/job/program_model.c \
	src/job/range_codec.c \
	src/job/range_codec.h \
	src/job/share.c src/job/share.h \
	src/job/shared/shared.c src/job/shared/shared.h \
	src/job/start.c src/job/start.h \
	src/job/stopping.c src/job/stopping.h \
	src/job/tuning.c src/job/tuning.h
