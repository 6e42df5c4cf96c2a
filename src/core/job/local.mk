# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/core/job/codec_bytes.c src/core/job/codec_bytes.h \
	src/core/job/outcome/baseline.c src/core/job/outcome/baseline.h \
	src/core/job/batch.c src/core/job/batch.h \
	src/core/job/codecs.c src/core/job/codecs.h \
	src/core/job/data.c \
	src/core/job/devices.c src/core/job/devices.h \
	src/core/job/emulation.c src/core/job/emulation.h \
	src/core/job/epoch_timer.c src/core/job/epoch_timer.h \
	src/core/job/evaluate.c src/core/job/evaluate.h \
	src/core/job/faults.c src/core/job/faults.h \
	src/core/job/fit.h \
	src/core/job/for_joiner.c src/core/job/for_joiner.h \
	src/core/job/env/copy.c src/core/job/env/copy.h \
	src/core/job/env/executable.c src/core/job/env/executable.h \
	src/core/job/job.c src/core/job/job.h \
	src/core/job/keys.c src/core/job/keys.h \
	src/core/job/liars/aggregate.c src/core/job/liars/aggregate.h \
	src/core/job/liars/defence.c src/core/job/liars/defence.h \
	src/core/job/liars/lie.c src/core/job/liars/lie.h \
	src/core/job/losses/distill.c src/core/job/losses/distill.h \
	src/core/job/losses/robust.c src/core/job/losses/robust.h \
	src/core/job/losses/teacher.c src/core/job/losses/teacher.h \
	src/core/job/max_batch.c src/core/job/max_batch.h \
	src/core/job/models/for_workers.c \
	src/core/job/models/models.c src/core/job/models/models.h \
	src/core/job/named_data.c src/core/job/named_data.h \
	src/core/job/pipeline/cuts.c \
	src/core/job/pipeline/pipeline.c src/core/job/pipeline/pipeline.h \
	src/core/job/plugin.c src/core/job/plugin.h \
	src/core/job/policy_fit.c src/core/job/policy_fit.h \
	src/core/job/policy_rehearsal.c \
	src/core/job/pretrained/changes.c src/core/job/pretrained/changes.h \
	src/core/job/pretrained/fit.c \
	src/core/job/pretrained/gpt2.c src/core/job/pretrained/gpt2.h \
	src/core/job/pretrained/pretrained.c src/core/job/pretrained/pretrained.h \
	src/core/job/pretrained/timm.c src/core/job/pretrained/timm.h \
	src/core/job/program.c src/core/job/program.h \
	src/core/job/command/command.c src/core/job/command/command.h \
	src/core/job/command/edited.c \
	src/core/job/program_env.c src/core/job/program_env.h \
	src/core/job/program_model.c \
	src/core/job/range_codec.c \
	src/core/job/range_codec.h \
	src/core/job/refusals/refusals.c src/core/job/refusals/refusals.h \
	src/core/job/outcome/setback.c src/core/job/outcome/setback.h \
	src/core/job/share.c src/core/job/share.h \
	src/core/job/shared/shared.c src/core/job/shared/shared.h \
	src/core/job/start.c src/core/job/start.h \
	src/core/job/stopping.c src/core/job/stopping.h \
	src/core/job/tuning.c src/core/job/tuning.h
