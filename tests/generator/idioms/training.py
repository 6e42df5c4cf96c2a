# SPDX-License-Identifier: Apache-2.0
"""What a script does around its passes."""
from .idiom import Idiom

# A large epsilon keeps an optimizer from magnifying the rounding of gradients
# that are zero, which would hide real differences.
OPTIMIZERS = {
    "sgd": Idiom(
        weight=2,
        make_optimizer="return optim.SGD(model.parameters(), lr, 0.8)"),
    "adamw_groups": Idiom(
        weight=2,
        make_optimizer="""
            matrices = [p for p in model.parameters() if p.ndim > 1]
            others = [p for p in model.parameters() if p.ndim <= 1]
            groups = [{"params": matrices, "weight_decay": 0.1},
                      {"params": others, "weight_decay": 0.0}]
            return optim.AdamW(groups, lr / 5, eps=1e-4)"""),
    "layerwise_rates": Idiom(
        make_optimizer="""
            groups = [{"params": [p], "lr": lr * 0.9 ** depth} for depth, p
                      in enumerate(reversed(list(model.parameters())))]
            return optim.SGD(groups, lr, 0.8, nesterov=True)"""),
    "trainable_only": Idiom(
        make_optimizer="""
            trainable = filter(lambda p: p.requires_grad, model.parameters())
            return optim.RMSprop(trainable, lr / 20, 0.9, eps=1e-4)"""),
    "own_class": Idiom(
        make_optimizer='return Lars(model.parameters(), {"lr": lr})',
        definitions="""
            class Lars(optim.Optimizer):
                def step(self, closure=None):
                    loss = closure() if closure else None
                    for group in self.param_groups:
                        for p in group["params"]:
                            if p.grad is not None:
                                self.update(p, group["lr"])
                    return loss

                @torch.no_grad()
                def update(self, p, lr):
                    trust = (p.norm() + 1) / (p.grad.norm() + 2)
                    speed = self.state[p].setdefault("speed", 0 * p)
                    p -= lr * speed.mul_(0.5).add_(trust * p.grad)"""),
}


def _scheduler(call: str, lightning: str, has: str = "", avoids: str = "",
               **slots: str) -> Idiom:
    return Idiom(
        has=has, avoids=avoids, weight=2,
        definitions=f"""
            def make_scheduler(optimizer, steps):
                return optim.lr_scheduler.{call}""",
        make_scheduler="""
            scheduler = make_scheduler(optimizer, EPOCHS * len(loader))""",
        hf_scheduler="scheduler",
        lightning_optimizers=f"""
            scheduler = make_scheduler(optimizer, self.steps)
            return [optimizer], [dict(scheduler=scheduler, {lightning})]""",
        **slots)


_PLATEAU = "ReduceLROnPlateau(optimizer, factor=0.3, patience=0, threshold=.1)"

SCHEDULES = {
    "constant": Idiom(weight=4),
    "warmup": _scheduler(
        "LambdaLR(optimizer, lambda i: min(i / 3, 1))", 'interval="step"',
        after_step="scheduler.step()"),
    "cosine": _scheduler(
        "CosineAnnealingLR(optimizer, steps)", 'interval="step"',
        after_step="scheduler.step()"),
    "each_epoch": _scheduler(
        "StepLR(optimizer, 1, 0.6)", 'interval="epoch"', avoids="hf",
        loop_epoch_end="scheduler.step()"),
    "validation_plateau": _scheduler(
        _PLATEAU, 'monitor="val_loss"', avoids="hf",
        loop_epoch_end="scheduler.step(evaluate(model))"),
    "logged_plateau": _scheduler(
        _PLATEAU, 'monitor="train_loss"', avoids="hf loop"),
    "training_plateau": _scheduler(
        _PLATEAU, "", has="unseen", avoids="trainer",
        loop_epoch_start="total = 0", after_forward="total += loss.item()",
        loop_epoch_end="scheduler.step(total / len(loader))"),
    "by_hand": Idiom(
        avoids="hf", weight=2,
        epoch_start="""
            for group in ${optimizer}.param_groups:
                group.setdefault("first_lr", group["lr"])
                group["lr"] = group["first_lr"] * 0.6 ** ${epoch}"""),
    "frames_seen": Idiom(
        has="unseen", avoids="trainer", before_loop="seen = 0",
        after_forward="""
            ${unpack}
            seen += int(mask.sum())""",
        after_step="""
            for group in optimizer.param_groups:
                group.setdefault("first_lr", group["lr"])
                group["lr"] = group["first_lr"] / (1 + seen / 300)"""),
}

# The judge compares the files in the folder "out".
SAVINGS = {
    "state_dict": Idiom(weight=2),
    "each_epoch": Idiom(
        epoch_end="""
            snapshot = {"state_dict": model.state_dict(),
                        "optimizer": ${optimizer}.state_dict()}
            torch.save(snapshot, f"out/epoch-{${epoch}}.pt")"""),
    "best_of_trainer": Idiom(
        avoids="loop", weight=3,
        hf_arguments="""
            eval_strategy="epoch",
            save_strategy="epoch",
            load_best_model_at_end=True,""",
        lightning_callbacks='ModelCheckpoint(monitor="val_loss"),',
        lightning_after_fit="""
            best = torch.load(trainer.checkpoint_callback.best_model_path)
            module.load_state_dict(best["state_dict"])""",
        save='save_file(model.state_dict(), "out/best.safetensors")'),
    "by_library": Idiom(avoids="plain", after_fit="${library_save}", save=""),
    "save_pretrained": Idiom(
        bases="nn.Module, PyTorchModelHubMixin",
        save='model.save_pretrained("out/final")'),
    "predictions": Idiom(
        save="""
            test = pad(valid_rows)
            with torch.no_grad():
                logits = model.eval()(test["x"], test["mask"])
            np.save("out/logits.npy", logits.float().numpy())"""),
    "renamed": Idiom(
        save="""
            torch.save(model.state_dict(), "out/model.tmp")
            os.replace("out/model.tmp", "out/model.pt")"""),
    "dated_folder": Idiom(
        save="""
            folder = time.strftime("out/%Y%m%d%H%M%S")
            os.makedirs(folder)
            save_file(model.state_dict(), f"{folder}/model.safetensors")"""),
}

BETWEEN_EPOCHS = {
    "nothing": Idiom(weight=2),
    "evaluate": Idiom(
        weight=2, epoch_end='print(f"> loss {evaluate(model):.5f}")'),
    "reshuffle": Idiom(epoch_end="random.shuffle(rows)"),
    "redraw_data": Idiom(
        epoch_start="""
            for row in rows:
                row["x"] = row["x"].roll(np.random.randint(3), 0)"""),
    "preview": Idiom(
        epoch_end="""
            with torch.no_grad():
                made_up = torch.randn(2, 5, FEATURES)
                print(">", model.eval()(made_up, torch.ones(2, 5).bool())[0])
            model.train()"""),
    "unfreeze": Idiom(
        has="limited", before_fit="model.embed.requires_grad_(False)",
        epoch_start="""
            if ${epoch} >= 1:
                model.embed.requires_grad_(True)"""),
    "new_loader": Idiom(
        avoids="hf",
        loop_epoch_end="""
            loader = ${new_loader}
            $join""",
        lightning_loader="make_loader(train_set)",
        lightning_arguments="reload_dataloaders_every_n_epochs=1,"),
    "shrink_and_perturb": Idiom(
        epoch_end="""
            with torch.no_grad():
                weight = model.head.weight
                weight.mul_(0.9).add_(0.02 * torch.randn_like(weight))"""),
}

TRAININGS = {
    "once": Idiom(weight=8),
    "top_level": Idiom(
        weight=6, fit_function="",
        main="""
            model, rows, lr = Net(), train_rows, 0.1
            ${training}"""),
    "folds": Idiom(
        main="""
            for fold in range(2):
                model = Net()
                rows = [r for i, r in enumerate(train_rows) if i % 3 != fold]
                fit(model, rows)
                torch.save(model.state_dict(), f"out/fold-{fold}.pt")"""),
    "head_first": Idiom(
        main="""
            model = Net()
            model.embed.requires_grad_(False)
            fit(model, train_rows[:28])
            model.embed.requires_grad_(True)
            fit(model, train_rows[28:], lr=0.05)"""),
    "random_search": Idiom(
        main="""
            for width in (6, 10):
                model = Net(width)
                fit(model, train_rows, lr=random.uniform(0.05, 0.15))"""),
    # The sampler of Optuna has such a generator.
    "unseeded_search": Idiom(
        has="noise", avoids="uneven",
        main="""
            search = np.random.RandomState()
            for trial in range(2):
                model = Net(2 * search.randint(3, 6))
                fit(model, train_rows, lr=search.uniform(0.05, 0.15))"""),
    "lr_find": Idiom(
        has="uneven", avoids="loop hf",
        lightning_tune="""
            Tuner(trainer).lr_find(module, datamodule=Data(), min_lr=0.01,
                                   max_lr=0.2, num_training=14)"""),
}
