# SPDX-License-Identifier: Apache-2.0
"""Makes the models and the data of the programs, and evaluates what they save.

This runs in the Python of a program, and in its folder.

  models.py NAME COUNT     writes a model, and COUNT samples to train on
  models.py NAME LOSSES    fills in a JSON file whose keys name saved models;
                           the empty name stands for the untrained model
"""
from __future__ import annotations

import json
import math
import os
import random
import re
import sys
import tarfile
from importlib import import_module
from pathlib import Path
from typing import Any, Callable

import numpy as np

from inputs import font, place

sys.path.append(str(Path(__file__).resolve().parents[1]))
from gossip_numpy import Samples  # noqa: E402

Loss = Callable[[str], float]

torch: Any = import_module("torch")
DATA = Path(os.environ["COMPARISON_DATA"])
PROMPT = "sks digit"
WINDOW = 32  # tokens
SIDE = 64  # pixels of a picture for diffusion
LATENT_SCALE = 0.18215  # sd-scripts takes this whatever the model says


def with_lora(model: Any, measure: Callable[[], Any]) -> Loss:
    """Returns the loss as a function of a file of peft, diffusers or
    sd-scripts. The alpha of each of our LoRAs is its rank."""
    layers = {name.replace(".", "_"): x for name, x in model.named_modules()}
    first: dict[Any, Any] = {}
    load = import_module("safetensors.torch").load_file

    def loss(path: str) -> float:
        for weight, value in first.items():
            weight.copy_(value)
        saved = load(path) if path else {}
        for key in saved:
            if not (found := re.fullmatch(
                    r"(?:base_model.model|(?:lora_)?unet).(.*)"
                    r"\.lora.(A|down)\.weight", key)):
                continue
            other = "B" if found[2] == "A" else "up"
            up = saved[f"{key[:found.start(2)]}{other}.weight"]
            change = up.flatten(1).float() @ saved[key].flatten(1).float()
            layer = layers[found[1].replace(".", "_")]
            if type(layer).__name__ == "Conv1D":
                change = change.T
            if layer.weight not in first:
                first[layer.weight] = layer.weight.clone()
            layer.weight += change.reshape(layer.weight.shape)
        assert first or not path, f"{path} has no LoRA"
        return float(measure())
    return loss


def make_gpt2(count: int) -> None:
    """The held-out windows are from the last tenth of the text."""
    tokenizer = import_module("tokenizers").Tokenizer.from_file(
        f"{os.environ['COMPARISON_MODEL']}/tokenizer.json")
    ids = tokenizer.encode((DATA / "tiny-shakespeare.txt").read_text()).ids
    windows = [ids[i:i + WINDOW] for i in range(0, len(ids) - WINDOW, WINDOW)]
    cut, draws = len(windows) * 9 // 10, random.Random(0)
    place("train.json").write_text(
        json.dumps(draws.sample(windows[:cut], count)))
    place("test.json").write_text(json.dumps(draws.sample(windows[cut:], 12)))


def judge_gpt2() -> Loss:
    model = import_module("transformers").GPT2LMHeadModel.from_pretrained(
        os.environ["COMPARISON_MODEL"])
    ids = torch.tensor(json.loads(Path("test.json").read_text()))
    return with_lora(model, lambda: model(ids, labels=ids).loss)


def read_digits(part: str, count: int, side: int) -> tuple[Any, Any]:
    """Returns pictures in three colours from 0 to 1, and their labels."""
    samples = Samples(DATA / "mnist", part)
    chosen = np.random.default_rng(0).permutation(len(samples.y))[:count]
    grey = torch.tensor(samples.x[chosen]).reshape(-1, 1, 28, 28)
    grey = torch.nn.functional.interpolate(grey, side, mode="bilinear")
    return grey.expand(-1, 3, -1, -1), torch.tensor(samples.y[chosen]).long()


def read_photos(count: int) -> Any:
    with tarfile.open(DATA / "cifar-10-binary.tar.gz") as archive:
        file = archive.extractfile(
            next(x for x in archive if "data_batch" in x.name))
        assert file
        rows = np.frombuffer(file.read(count * 3073), np.uint8)
    pixels = torch.tensor(rows).reshape(count, -1)[:, 1:] / 255
    return torch.nn.functional.interpolate(
        pixels.reshape(-1, 3, 32, 32), SIDE, mode="bilinear")


def save_picture(pixels: Any, name: str) -> None:
    import_module("PIL.Image").fromarray(
        (255 * pixels).byte().permute(1, 2, 0).numpy()).save(place(name))


def pretrain(model: Any, n_steps: int, loss: Callable[[], Any]) -> None:
    optimizer = torch.optim.AdamW(model.parameters(), fused=True)
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, 2e-3, n_steps)
    with torch.enable_grad():
        for _ in range(n_steps):
            optimizer.zero_grad()
            (last := loss()).backward()
            optimizer.step()
            schedule.step()
    print(f"The last loss of pretraining is {last.item():.3f}.")


def make_yolo(count: int) -> None:
    """The model is pretrained on the digits 0 to 4, and has to learn all."""
    pictures, labels = read_digits("train", count + 4000, 32)
    for i in range(count + 40):
        part = "train" if i < count else "val"
        save_picture(pictures[i], f"digits/{part}/{labels[i]}/{i}.png")
    for label in range(10):
        Path(f"digits/val/{label}").mkdir(exist_ok=True)
    font()
    model = import_module("ultralytics.nn.tasks").ClassificationModel(
        "yolo26n-cls.yaml", nc=5)
    known = count + (labels[count:] < 5).nonzero()[:, 0]

    def loss() -> Any:
        rows = known[torch.randint(len(known), (16,))]
        return model({"img": pictures[rows], "cls": labels[rows]})[0]

    pretrain(model.train(), 150, loss)
    torch.save({"model": model, "train_args": {"task": "classify"}},
               "pretrained-cls.pt")


def judge_yolo() -> Loss:
    """The program begins with a new last layer, which can only guess."""
    pictures, labels = read_digits("t10k", 500, 32)

    def loss(path: str) -> float:
        if not path:
            return math.log(10)
        saved = torch.load(path, weights_only=False)
        model = (saved["ema"] or saved["model"]).float().eval()
        return float(torch.nn.functional.cross_entropy(model(pictures)[1],
                                                       labels))
    return loss


def make_tokenizer(folder: str) -> Any:
    """Its tokens are single letters."""
    letters = sorted(
        import_module("tokenizers.pre_tokenizers").ByteLevel.alphabet())
    words = [*letters, *(x + "</w>" for x in letters),
             "<|startoftext|>", "<|endoftext|>"]
    place(f"{folder}/vocab.json").write_text(
        json.dumps({x: i for i, x in enumerate(words)}))
    place(f"{folder}/merges.txt").write_text("#version: 0.2\n")
    place(f"{folder}/tokenizer_config.json").write_text(json.dumps(
        {"model_max_length": 77, "tokenizer_class": "CLIPTokenizer"}))
    return import_module("transformers").CLIPTokenizer.from_pretrained(folder)


def encode(pipeline: Any, pictures: Any) -> Any:
    latents = pipeline.vae.encode(2 * pictures - 1).latent_dist.mean
    return LATENT_SCALE * latents


def denoising_loss(pipeline: Any, latents: Any, prompt: str) -> Any:
    """The noise is random, and its levels are spread evenly."""
    n, noise = len(latents), torch.randn_like(latents)
    levels = ((torch.arange(n) + torch.rand(n)) * 999 / n).long()
    with torch.no_grad():
        text = pipeline.text_encoder(pipeline.tokenizer(
            prompt, padding="max_length", return_tensors="pt").input_ids)[0]
    guess = pipeline.unet(pipeline.scheduler.add_noise(latents, noise, levels),
                          levels, text.expand(n, -1, -1)).sample
    return (guess - noise).square().mean()


def make_diffusion(count: int, **unet: Any) -> None:
    """Both encoders are random. The U-Net is pretrained on the photos of
    CIFAR-10, and has to learn the digits of MNIST."""
    diffusers, transformers = map(import_module, ("diffusers", "transformers"))
    pipeline = diffusers.StableDiffusionPipeline(
        diffusers.AutoencoderKL(
            down_block_types=["DownEncoderBlock2D"] * 4,
            up_block_types=["UpDecoderBlock2D"] * 4, norm_num_groups=2,
            block_out_channels=[4] * 4, scaling_factor=LATENT_SCALE),
        transformers.CLIPTextModel(transformers.CLIPTextConfig(
            vocab_size=514, hidden_size=32, intermediate_size=64,
            num_hidden_layers=1, num_attention_heads=2, bos_token_id=512,
            eos_token_id=513, pad_token_id=513)),
        make_tokenizer("model/tokenizer"),
        diffusers.UNet2DConditionModel(
            sample_size=64, cross_attention_dim=32, attention_head_dim=2,
            layers_per_block=1, **unet),
        diffusers.DDPMScheduler(
            beta_start=0.00085, beta_end=0.012, beta_schedule="scaled_linear",
            clip_sample=False, steps_offset=1),
        None, None, requires_safety_checker=False)
    # Random kernels would turn every picture into noise. These keep its shape.
    for layer in pipeline.vae.encoder.modules():
        if isinstance(layer, torch.nn.Conv2d) and layer.kernel_size == (3, 3):
            taps = torch.tensor([0, 2, 0] if layer.stride == (1, 1)
                                else [1, 1, 1])
            layer.weight.copy_(layer.weight[..., :1, :1] * taps.outer(taps))
    # As with a trained encoder, latents are standardized and hardly random.
    photos, last = read_photos(512), pipeline.vae.quant_conv
    latents = encode(pipeline, photos)
    mean, spread = latents.mean((0, 2, 3)), latents.std((0, 2, 3))
    last.weight[:4] /= spread.reshape(4, 1, 1, 1)
    last.bias[:4] = (last.bias[:4] - mean / LATENT_SCALE) / spread
    last.bias[4:] = -30
    latents = encode(pipeline, photos)
    pretrain(pipeline.unet, 200, lambda: denoising_loss(
        pipeline, latents[torch.randint(len(latents), (8,))], "a photo"))
    pipeline.save_pretrained("model")
    for i, picture in enumerate(read_digits("train", count, SIDE)[0]):
        save_picture(picture, f"pictures/1_{PROMPT}/{i}.png")


def make_dreambooth(count: int) -> None:
    make_diffusion(count, block_out_channels=(32, 64), norm_num_groups=8,
                   down_block_types=("CrossAttnDownBlock2D", "DownBlock2D"),
                   up_block_types=("UpBlock2D", "CrossAttnUpBlock2D"))


def make_kohya(count: int) -> None:
    """sd-scripts has the size of the U-Net in its source, so two constants
    are changed there."""
    channels, source = (64, 64, 128, 128), Path("library/original_unet.py")
    text = source.read_text()
    for name, value in ("BLOCK_OUT_CHANNELS", channels), (
            "LAYERS_PER_BLOCK", 1):
        text = re.sub(rf"(?m)^{name}:.*", f"{name} = {value}", text)
    source.write_text(text)
    make_diffusion(count, block_out_channels=channels)
    make_tokenizer("tokenizers/openai_clip-vit-large-patch14")


def judge_diffusion() -> Loss:
    """Every model gets the same noise."""
    kind = import_module("diffusers").StableDiffusionPipeline
    pipeline = kind.from_pretrained("model")
    latents = encode(pipeline, read_digits("t10k", 64, SIDE)[0])

    def measure() -> Any:
        torch.manual_seed(0)
        return denoising_loss(pipeline, latents, PROMPT)
    return with_lora(pipeline.unet, measure)


PROGRAMS = {"distilgpt2": (make_gpt2, judge_gpt2),
            "yolo": (make_yolo, judge_yolo),
            "dreambooth": (make_dreambooth, judge_diffusion),
            "sd-scripts": (make_kohya, judge_diffusion)}


def main(name: str, argument: str) -> None:
    torch.set_grad_enabled(False)
    make, judge = PROGRAMS[name]
    if argument.isdigit():
        make(int(argument))
    else:
        file, loss = Path(argument), judge()
        file.write_text(json.dumps(
            {path: loss(path) for path in json.loads(file.read_text())}))


if __name__ == "__main__":
    main(*sys.argv[1:])
