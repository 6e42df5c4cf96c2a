# SPDX-License-Identifier: Apache-2.0
"""What drives the training. A slot that begins with "hf" or "lightning" exists
only for that trainer."""
from .idiom import Idiom

_OWN_LOOP = """
    loader = make_loader(train_set)
    optimizer = make_optimizer(model, lr)
    $make_scheduler
    $prepare
    $before_loop
    $join
    for epoch in range(EPOCHS):
        $epoch_start
        $loop_epoch_start
        model.train()
        ${batches}
        $epoch_end
        $loop_epoch_end"""

_HF_TRAINER = """
    class Hooks(TrainerCallback):
        def on_train_begin(self, args, state, control, **kwargs):
            print(f"training for {state.max_steps} steps")

        def on_epoch_begin(self, args, state, control, **kwargs):
            $epoch_start

        def on_epoch_end(self, args, state, control, **kwargs):
            $epoch_end

    loader = make_loader(train_set)
    optimizer = make_optimizer(model, lr)
    $make_scheduler
    args = TrainingArguments(
        "checkpoints",
        num_train_epochs=EPOCHS,
        per_device_train_batch_size=BATCH,
        gradient_accumulation_steps=${accumulate},
        lr_scheduler_type="constant",
        label_names=["labels"],
        remove_unused_columns=False,
        use_cpu=True,
        disable_tqdm=True,
        $hf_arguments
    )
    trainer = ${hf_class}(
        ${hf_model},
        args,
        train_dataset=train_set,
        eval_dataset=valid_rows,
        data_collator=collate,
        optimizers=(optimizer, ${hf_scheduler}),
        callbacks=[Hooks()],
    )
    $hf_join
    trainer.train()"""

LOOPS = {
    "plain": Idiom(has="plain loop", weight=12, fit=_OWN_LOOP),
    "accelerate": Idiom(
        has="library loop", fit=_OWN_LOOP,
        setup="""
            accelerator = Accelerator(
                mixed_precision="${mixed}",
                gradient_accumulation_steps=${accumulate},
                $accelerate_arguments
            )""",
        prepare="model, optimizer, loader = "
                "accelerator.prepare(model, optimizer, loader)",
        new_loader="accelerator.prepare(make_loader(train_set))",
        backward="accelerator.backward(loss)",
        accumulation="""
            for batch in loader:
                with accelerator.accumulate(model):
                    ${forward}
                    $after_forward
                    ${backward}
                    optimizer.step()
                    optimizer.zero_grad()
                if accelerator.sync_gradients:
                    $after_step""",
        clip="accelerator.clip_grad_norm_(model.parameters(), 0.3)",
        library_save='accelerator.save_model(model, "out")'),
    "fabric": Idiom(
        has="library loop", fit=_OWN_LOOP,
        setup='fabric = L.Fabric(precision="${lightning_precision}")',
        prepare="""
            model, optimizer = fabric.setup(model, optimizer)
            loader = fabric.setup_dataloaders(loader)""",
        new_loader="fabric.setup_dataloaders(make_loader(train_set))",
        backward="fabric.backward(loss)",
        clip="fabric.clip_gradients(model, optimizer, max_norm=0.3)",
        library_save='fabric.save("out/last.ckpt", {"state_dict": model})'),
    "lightning": Idiom(
        has="library trainer lightning", weight=2, ebsp_module="lightning",
        epoch="trainer.current_epoch", optimizer="trainer.optimizers[0]",
        definitions="""
            class Classifier(L.LightningModule):
                def __init__(self, model, lr, steps):
                    super().__init__()
                    self.model, self.lr, self.steps = model, lr, steps

                def training_step(self, batch, batch_idx):
                    loss = compute_loss(self.model, batch)
                    self.log("train_loss", loss, on_step=False, on_epoch=True,
                             batch_size=BATCH)
                    return loss

                def validation_step(self, batch, batch_idx):
                    logits = self.model(batch["x"], batch["mask"])
                    loss = F.cross_entropy(logits, batch["labels"])
                    self.log("val_loss", loss)

                def configure_optimizers(self):
                    optimizer = make_optimizer(self.model, self.lr)
                    ${lightning_optimizers}""",
        fit="""
            class Data(L.LightningDataModule):
                def train_dataloader(self):
                    return ${lightning_loader}

                def val_dataloader(self):
                    return DataLoader(valid_rows, BATCH, collate_fn=pad)

            class Hooks(L.Callback):
                def on_train_start(self, trainer, module):
                    print(f"training for {trainer.max_epochs} epochs")

                def on_train_epoch_start(self, trainer, module):
                    $epoch_start

                def on_train_epoch_end(self, trainer, module):
                    $epoch_end

            loader = make_loader(train_set)
            module = Classifier(model.train(), lr, EPOCHS * len(loader))
            trainer = L.Trainer(
                accelerator="cpu",
                max_epochs=EPOCHS,
                precision="${lightning_precision}",
                accumulate_grad_batches=${accumulate},
                enable_progress_bar=False,
                enable_model_summary=False,
                $lightning_arguments
                callbacks=[
                    Hooks(),
                    $lightning_callbacks
                ],
            )
            $lightning_tune
            trainer.fit(module, Data())
            $lightning_after_fit""",
        library_save='trainer.save_checkpoint("out/last.ckpt")'),
    "hf": Idiom(
        has="library trainer hf stock_loader", weight=2, fit=_HF_TRAINER,
        ebsp_module="transformers", epoch="int(state.epoch)",
        hf_class="Trainer", hf_model="WithLoss(model)",
        definitions="""
            class WithLoss(nn.Module):
                def __init__(self, model):
                    super().__init__()
                    self.model = model

                def forward(self, labels, **inputs):
                    batch = dict(inputs, labels=labels)
                    return {"loss": compute_loss(self.model, batch)}""",
        library_save='trainer.save_model("out")'),
    "hf_subclass": Idiom(
        has="library trainer hf", weight=2, fit=_HF_TRAINER,
        ebsp_module="transformers", epoch="int(state.epoch)",
        hf_class="MyTrainer", hf_model="model",
        definitions="""
            class MyTrainer(Trainer):
                def get_train_dataloader(self):
                    loader = make_loader(self.train_dataset)
                    return self.accelerator.prepare(loader)

                def compute_loss(self, model, inputs, return_outputs=False,
                                 num_items_in_batch=None):
                    loss = compute_loss(model, inputs)
                    return (loss, {}) if return_outputs else loss""",
        library_save='trainer.save_model("out")'),
}

LINES = {
    "line": Idiom(
        has="cut", imports="import ebsp.${ebsp_module} as ebsp",
        join="loader = ebsp.join(model, optimizer, loader)",
        hf_join="ebsp.join(trainer)",
        lightning_arguments="strategy=ebsp.Strategy(),"),
    "no_line": Idiom(avoids="calls", weight=2),
}

STEPS = {
    "simple": Idiom(weight=4),
    "clipped": Idiom(
        weight=2,
        before_step="""
            $unscale
            ${clip}""",
        hf_arguments="max_grad_norm=0.3,",
        lightning_arguments="gradient_clip_val=0.3,"),
    "accumulated": Idiom(weight=2, accumulate="2", batches="${accumulation}"),
    "windows": Idiom(
        has="calls", avoids="library",
        batches="""
            for window in ebsp.windows(loader, 3):
                for batch in window:
                    ${forward}
                    $after_forward
                    loss = loss / len(window)
                    ${backward}
                ${update}"""),
    "adversarial": Idiom(
        avoids="trainer",
        before_step="""
            weight = model.head.weight
            backup = weight.data.clone()
            weight.data += 0.05 * weight.grad / (weight.grad.norm() + 1e-8)
            ${forward}
            ${backward}
            weight.data = backup"""),
}

PRECISIONS = {
    "float32": Idiom(weight=12),
    "bfloat16": Idiom(
        has="coarse", bits="8", mixed="bf16",
        lightning_precision="bf16-mixed", hf_arguments="bf16=True,",
        forward="""
            with torch.autocast("cpu", torch.bfloat16):
                loss = compute_loss(model, batch)"""),
    "float16": Idiom(
        has="coarse", avoids="library", bits="11",
        before_loop='scaler = torch.amp.GradScaler("cpu", init_scale=256)',
        forward="""
            with torch.autocast("cpu", torch.float16):
                loss = compute_loss(model, batch)""",
        backward="scaler.scale(loss).backward()",
        unscale="scaler.unscale_(optimizer)",
        step="""
            scaler.step(optimizer)
            scaler.update()"""),
}
