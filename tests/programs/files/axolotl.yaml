# SPDX-License-Identifier: Apache-2.0
base_model: model
datasets: [{path: chats.json, type: alpaca}]
val_set_size: 0.05
output_dir: out
adapter: lora
lora_r: 16
lora_alpha: 32
lora_dropout: 0
lora_target_linear: true
# Without dropout axolotl would turn on these kernels, which need a GPU.
lora_mlp_kernel: false
lora_qkv_kernel: false
lora_o_kernel: false
sequence_len: 512
sample_packing: true
eval_sample_packing: false
micro_batch_size: 2
gradient_accumulation_steps: 2
max_steps: 18
save_steps: 6
optimizer: adamw_torch
lr_scheduler: cosine
learning_rate: 0.0002
gradient_checkpointing: true
bf16: false
dataset_num_proc: 1
seed: 1
