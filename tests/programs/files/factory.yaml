# SPDX-License-Identifier: Apache-2.0
# LoRA with LLaMA-Factory. The command adds the stage and the data set.
model_name_or_path: model
dataset_dir: .
template: qwen
output_dir: out
overwrite_output_dir: true
do_train: true
finetuning_type: lora
per_device_train_batch_size: 1
gradient_accumulation_steps: 8
num_train_epochs: 1
lr_scheduler_type: cosine
learning_rate: 0.0001
dataloader_num_workers: 1
logging_steps: 5
save_steps: 6
plot_loss: true
report_to: none
