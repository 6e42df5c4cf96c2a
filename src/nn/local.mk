# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/nn/cpu/cache.h \
	src/nn/cpu/dnn.c src/nn/cpu/dnn.h \
	src/nn/cpu/dnn_release.h \
	src/nn/cpu/dnn_v2.c \
	src/nn/cpu/dnn_v3.c \
	src/nn/engine.h \
	src/nn/native.c \
	src/nn/pytorch/describe.c src/nn/pytorch/describe.h \
	src/nn/pytorch/engine.c \
	src/nn/pytorch/process.c src/nn/pytorch/process.h \
	src/nn/pytorch/translate.c src/nn/pytorch/translate.h \
	src/nn/dummy.c src/nn/dummy.h \
	src/nn/freeze.c \
	src/nn/graph.c src/nn/graph.h \
	src/nn/graph_append.c src/nn/graph_read.c \
	src/nn/init.c src/nn/init.h \
	src/nn/cpu/kernels.c src/nn/cpu/kernels.h \
	src/nn/layer.c src/nn/layer.h \
	src/nn/layers/activation.c \
	src/nn/layers/add.c \
	src/nn/layers/attention.c \
	src/nn/layers/batchnorm.c \
	src/nn/layers/conv2d.c src/nn/layers/conv2d.h \
	src/nn/layers/conv2d_own.c \
	src/nn/layers/dense.c src/nn/layers/dense.h \
	src/nn/layers/dense_padded.c \
	src/nn/layers/dense_sequence.c \
	src/nn/layers/dropout.c \
	src/nn/layers/embedding.c \
	src/nn/layers/flatten.c \
	src/nn/layers/formula.c src/nn/layers/formula.h \
	src/nn/layers/groupnorm.c \
	src/nn/layers/layernorm.c \
	src/nn/layers/learned.c \
	src/nn/layers/loss.c \
	src/nn/layers/loss_sequence.c \
	src/nn/layers/lrn.c \
	src/nn/layers/maxpool.c \
	src/nn/layers/pool.c src/nn/layers/pool.h \
	src/nn/layers/relu.c \
	src/nn/layers/types.h \
	src/nn/layers/unembedding.c \
	src/nn/layers/window.c src/nn/layers/window.h \
	src/nn/net.c src/nn/net.h \
	src/nn/outline.c src/nn/outline.h \
	src/nn/cpu/omp_places.c src/nn/cpu/omp_places.h \
	src/nn/optim.c src/nn/optim.h \
	src/nn/optim_kernels.c src/nn/optim_kernels.h \
	src/nn/cpu/par.c src/nn/cpu/par.h \
	src/nn/subnet.c src/nn/subnet.h \
	src/nn/cpu/peak.c src/nn/cpu/peak.h \
	src/nn/plan.c src/nn/plan.h \
	src/nn/plan_choose.c \
	src/nn/plan_describe.c \
	src/nn/plan_emit.c \
	src/nn/plan_memory.c \
	src/nn/plan_value.c \
	src/nn/timing.c src/nn/timing.h \
	src/nn/range.c src/nn/range.h \
	src/nn/repeat.c src/nn/repeat.h \
	src/nn/cpu/reorder.c src/nn/cpu/reorder.h \
	src/nn/schedule.c src/nn/schedule.h \
	src/nn/segment.c src/nn/segment.h \
	src/nn/containers/containers.h src/nn/containers/npz.c \
	src/nn/containers/onnx.c src/nn/containers/onnx_fields.h \
	src/nn/tensors.c src/nn/tensors.h \
	src/nn/tensors_header.c src/nn/tensors_header.h \
	src/nn/tensors_list.c src/nn/tensors_list.h \
	src/nn/tensors_source.c src/nn/tensors_source.h \
	src/nn/cpu/tune.c src/nn/cpu/tune.h \
	src/nn/cpu/tune_times.c src/nn/cpu/tune_times.h \
	src/nn/cpu/ways.c src/nn/cpu/ways.h \
	src/nn/cpu/ways_taken.c \
	src/nn/cpu/conv/igemm.c src/nn/cpu/conv/igemm.h \
	src/nn/cpu/conv/igemm_grad.c \
	src/nn/cpu/conv/igemm_pixels.h \
	src/nn/cpu/conv/igemm_run.c \
	src/nn/cpu/conv/stem.c src/nn/cpu/conv/stem.h \
	src/nn/cpu/store_pixel.h \
	src/nn/cpu/sizes.h \
	src/nn/cpu/conv/wino.c src/nn/cpu/conv/wino.h \
	src/nn/cpu/conv/wino_avx2.c \
	src/nn/cpu/conv/wino_avx512.c \
	src/nn/cpu/conv/wino_by_filters.c \
	src/nn/cpu/conv/wino_by_tiles.c \
	src/nn/cpu/conv/wino_kernels.h \
	src/nn/cpu/conv/wino_order.h \
	src/nn/cpu/conv/wino_tiles.c src/nn/cpu/conv/wino_tiles.h \
	src/nn/cpu/lanes.h \
	src/nn/cpu/simd.c src/nn/cpu/simd.h \
	src/nn/cpu/simd_attention.h \
	src/nn/cpu/simd_avx2.c \
	src/nn/cpu/simd_avx512.c \
	src/nn/cpu/simd_exp.h \
	src/nn/cpu/simd_gemm.h \
	src/nn/cpu/simd_pixels.h \
	src/nn/cpu/simd_plain.c \
	src/nn/cpu/simd_pool.h \
	src/nn/cpu/simd_rows.h \
	src/nn/cpu/simd_table.h \
	src/nn/cpu/tile.h \
	src/nn/cpu/conv/wino_product.h \
	src/nn/cpu/conv/wino_table.h \
	src/nn/cpu/conv/wino_transform.h
