# SPDX-License-Identifier: Apache-2.0
"""What a script measures, and what it remembers of that.

A process that resumes or comes late has to rebuild all this. The judge
compares the lines that begin with "> ".
"""
from .idiom import Idiom

READINGS = {
    "item": Idiom(weight=3, read="x.item()"),
    "float": Idiom(read="float(x)"),
    "tolist": Idiom(read="x.reshape(1).tolist()[0]"),
    "numpy": Idiom(read="x.cpu().numpy()[()]"),
    "format": Idiom(read='float(f"{x:.9f}")'),
    "tensor": Idiom(read="x"),
}


def _accuracy(**slots: str) -> Idiom:
    """With few bits, rounding would change the count."""
    return Idiom(
        avoids="trainer cut coarse", weight=2, returned="loss, logits, y",
        forward="loss, logits, y = compute_loss(model, batch)",
        loop_epoch_start="hits = count = 0",
        after_forward="""
            hits += number((logits.argmax(1) == y).sum())
            count += len(y)""",
        **slots)


# Where mini-batches are cut, such a metric covers only the lead's share.
METRICS = {
    "none": Idiom(weight=6),
    "running_loss": Idiom(
        avoids="trainer cut", weight=2, loop_epoch_start="running = 0",
        after_forward="running += number(loss.detach())",
        loop_epoch_end="""
            print(f"> epoch {epoch}: training loss {running:.5f}")"""),
    "each_step": Idiom(
        avoids="trainer cut",
        after_step='print(f"> epoch {epoch}: last loss {loss:.5f}")'),
    "accuracy": _accuracy(
        loop_epoch_end='print(f"> epoch {epoch}: {hits:.0f} of {count} hit")'),
    "steering_accuracy": _accuracy(
        loop_epoch_end="""
            for group in optimizer.param_groups:
                group["lr"] *= 1.2 - float(hits) / count"""),
}

HISTORIES = {
    "none": Idiom(weight=2),
    "list": Idiom(
        has="memory", avoids="trainer", before_loop='history = {"loss": []}',
        loop_epoch_end='history["loss"].append(evaluate(model))',
        after_fit="""
            print("> history", *(f"{x:.5f}" for x in history["loss"]))
            np.save("out/history.npy", np.array(history["loss"]))"""),
    "appended_file": Idiom(
        avoids="trainer",
        loop_epoch_end="""
            with open("out/history.txt", "a") as file:
                file.write(f"{evaluate(model):.9f}\\n")"""),
}

AVERAGES = {
    "none": Idiom(weight=6),
    "each_epoch": Idiom(
        has="memory",
        before_fit="average = copy.deepcopy(model.state_dict())",
        epoch_end="""
            for name, value in model.state_dict().items():
                if value.is_floating_point():
                    average[name].lerp_(value, 0.5)""",
        after_fit='torch.save(average, "out/average.pt")'),
    "averaged_model": Idiom(
        avoids="trainer",
        before_fit="swa = optim.swa_utils.AveragedModel(model)",
        after_step="swa.update_parameters(model)",
        loop_epoch_end='print(f"> epoch {epoch}: swa {evaluate(swa):.5f}")',
        after_fit='torch.save(swa.state_dict(), "out/average.pt")'),
    "two_copies": Idiom(
        avoids="trainer",
        before_fit="emas = {x: copy.deepcopy(model) for x in (0.5, 0.9)}",
        after_step="""
            for decay, ema in emas.items():
                for mean, p in zip(ema.parameters(), model.parameters()):
                    mean.data = decay * mean.data + (1 - decay) * p.data""",
        loop_epoch_end="""
            print("> emas", *(f"{evaluate(x):.5f}" for x in emas.values()))""",
        after_fit="""
            for decay, ema in emas.items():
                torch.save(ema.state_dict(), f"out/average-{decay}.pt")"""),
    "list": Idiom(
        avoids="trainer",
        before_fit="shadow = [p.detach().clone() for p in model.parameters()]",
        after_step="""
            for mean, p in zip(shadow, model.parameters()):
                mean.sub_(0.1 * (mean - p.detach()))""",
        after_fit='torch.save(dict(enumerate(shadow)), "out/average.pt")'),
    "dict": Idiom(
        avoids="trainer", before_fit="shadow = {}",
        after_step="""
            for name, p in model.named_parameters():
                mean = shadow.get(name, p.data)
                shadow[name] = 0.9 * mean + 0.1 * p.data""",
        after_fit='torch.save(shadow, "out/average.pt")'),
}

BEST_MODELS = {
    "none": Idiom(weight=3),
    "reloaded": Idiom(
        avoids="trainer", before_loop='best = float("inf")',
        loop_epoch_end="""
            if (score := evaluate(model)) < best:
                best = score
                with open("out/best.pt", "wb") as file:
                    torch.save(model.state_dict(), file)""",
        after_fit='model.load_state_dict(torch.load("out/best.pt"))'),
    "in_memory": Idiom(
        avoids="trainer", before_loop='best = float("inf")',
        loop_epoch_end="""
            if (score := evaluate(model)) < best:
                best, kept = score, copy.deepcopy(model.state_dict())""",
        after_fit="""
            model.load_state_dict(kept)
            print(f"> best {best:.5f}, loaded {evaluate(model):.5f}")"""),
    "only_file": Idiom(
        has="stops", avoids="trainer noise",
        before_loop='best, best_path = float("inf"), None',
        loop_epoch_end="""
            if (score := evaluate(model)) < best:
                if best_path:
                    os.remove(best_path)
                best, best_path = score, f"out/best-{epoch}.pt"
                torch.save(model.state_dict(), best_path)
                print(f"> saved {best_path} for {best:.5f}")""",
        after_fit="model.load_state_dict(torch.load(best_path))"),
}

# These come last in an epoch.
EARLY_STOPS = {
    "never": Idiom(weight=4),
    "at_once": Idiom(
        has="memory uneven stops", avoids="hf", before_loop="scores = []",
        loop_epoch_end="""
            scores.append(evaluate(model))
            if scores[-1] > min(scores):
                break""",
        lightning_callbacks='EarlyStopping("val_loss", patience=1),'),
    "variables": Idiom(
        has="uneven stops", avoids="trainer", epochs="8",
        before_loop='least, bad = float("inf"), 0',
        loop_epoch_end="""
            score = evaluate(model)
            least, bad = (score, 0) if score < least else (least, bad + 1)
            print(f"> epoch {epoch}: loss {score:.5f}, {bad} without a gain")
            if bad == 2:
                break"""),
    "object": Idiom(
        has="uneven stops", avoids="trainer", epochs="8",
        definitions="""
            class Patience:
                least, left = float("inf"), 2

                def is_over(self, score):
                    self.left -= 1
                    if score < self.least - 0.01:
                        self.least, self.left = score, 2
                    return self.left == 0""",
        before_loop="patience = Patience()",
        loop_epoch_end="""
            if patience.is_over(evaluate(model)):
                print(f"> stopped in epoch {epoch} at {patience.least:.5f}")
                break"""),
}
