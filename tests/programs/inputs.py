# SPDX-License-Identifier: Apache-2.0
"""Writes tiny random models and generated data into the current folder. The
arguments name the functions to call."""
from __future__ import annotations

import json
import random
import shutil
import subprocess
import sys
from importlib import import_module
from pathlib import Path
from typing import Any

_draws = random.Random(1)
_COLOURS = "red", "green", "blue"
_SPECIAL = "<|endoftext|>", "<|im_start|>", "<|im_end|>"
_TEMPLATE = ("{% for x in messages %}<|im_start|>{{ x.role }}\n{{ x.content }}"
             "<|im_end|>\n{% endfor %}{% if add_generation_prompt %}"
             "<|im_start|>assistant\n{% endif %}")


def place(name: str) -> Path:
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    return Path(name)


def text() -> str:
    return " ".join(_draws.choices(_COLOURS, k=_draws.randint(4, 12)))


def draw(name: str, kind: int) -> str:
    """Saves noise with a coloured square, and returns its label for YOLO."""
    picture = import_module("PIL.Image").frombytes(
        "RGB", (64, 64), _draws.randbytes(3 * 64 * 64))
    x, y, half = *_draws.sample(range(18, 46), 2), _draws.randint(8, 16)
    picture.paste(_COLOURS[kind], (x - half, y - half, x + half, y + half))
    picture.save(place(name))
    return f"{kind} {x / 64} {y / 64} {half / 32} {half / 32}\n"


def boxes(n_pictures: int = 64) -> None:
    for part, count in ("train", n_pictures), ("val", 8):
        for i in range(count):
            place(f"boxes/labels/{part}/{i}.txt").write_text(
                draw(f"boxes/images/{part}/{i}.png", i % 3))
    place("boxes.yaml").write_text(json.dumps({
        "train": "boxes/images/train", "val": "boxes/images/val",
        "names": _COLOURS}))


def many_boxes() -> None:
    """There are as many as in coco128."""
    boxes(128)


def yolo_weights() -> None:
    """ultralytics would download this file."""
    import_module("ultralytics").YOLO("yolo26n.yaml").save("yolo26n.pt")


def photos(n_trained: int = 128, n_validated: int = 9) -> None:
    for part, count in ("train", n_trained), ("val", n_validated):
        for i in range(count):
            draw(f"photos/{part}/{_COLOURS[i % 3]}/{i}.png", i % 3)


def validated_photos() -> None:
    """In mini-batches of 16, an epoch has six and a validation has two."""
    photos(96, 32)


def captions() -> None:
    """These are open_clip's lists of the photos."""
    for part in "train", "val":
        place(f"{part}.csv").write_text("filepath\ttitle\n" + "".join(
            f"{x}\t{x.parent.name} {text()}\n"
            for x in sorted(Path("photos", part).rglob("*.png"))))


def scans() -> None:
    """Writes a data set for nnU-Net, and lets it plan and preprocess. Its
    documentation changes the size of a mini-batch in the plans, too."""
    name, numpy = "Dataset001_Squares", import_module("numpy")
    pictures = import_module("PIL.Image")
    for i in range(10):
        mask = numpy.zeros((32, 32), "uint8")
        mask[i:i + 12, 2 * i:2 * i + 12] = 1
        noise = numpy.frombuffer(_draws.randbytes(mask.size), "uint8")
        pictures.fromarray(noise.reshape(mask.shape) // 2 + 127 * mask).save(
            place(f"raw/{name}/imagesTr/{i}_0000.png"))
        pictures.fromarray(mask).save(place(f"raw/{name}/labelsTr/{i}.png"))
    place(f"raw/{name}/dataset.json").write_text(json.dumps({
        "channel_names": {"0": "grey"}, "numTraining": 10,
        "labels": {"background": 0, "square": 1}, "file_ending": ".png"}))
    subprocess.run("nnUNetv2_plan_and_preprocess -d 1 -c 2d -np 1 -npfp 1"
                   .split(), check=True)
    path = Path("preprocessed", name, "nnUNetPlans.json")
    plans = json.loads(path.read_text())
    plans["configurations"]["2d"]["batch_size"] = 8
    path.write_text(json.dumps(plans))


def episodes() -> None:
    """Records a robot with one camera and two joints for LeRobot."""
    draws = import_module("numpy.random").default_rng(1)
    joints = {"dtype": "float32", "shape": (2,), "names": ["x", "y"]}
    camera = {"dtype": "image", "shape": (32, 32, 3),
              "names": ["height", "width", "channels"]}
    datasets = import_module("lerobot.datasets.lerobot_dataset")
    made = datasets.LeRobotDataset.create(
        "local/episodes", 10, root="episodes", use_videos=False, features={
            "observation.images.top": camera, "observation.state": joints,
            "action": joints})
    for _ in range(4):
        for _ in range(16):
            made.add_frame({
                "observation.images.top":
                    draws.integers(256, size=(32, 32, 3), dtype="uint8"),
                "observation.state": draws.random(2, "float32"),
                "action": draws.random(2, "float32"), "task": "push"})
        made.save_episode()
    made.finalize()


def font() -> None:
    """ultralytics would download this file."""
    shutil.copy(import_module("matplotlib.font_manager").findfont("serif"),
                place(f"{Path.home()}/.config/Ultralytics/Arial.ttf"))


def chats() -> None:
    place("chats.json").write_text(json.dumps([
        {"instruction": text(), "input": "", "output": text()}
        for _ in range(160)]))


def preferences() -> None:
    """Also writes LLaMA-Factory's list of data sets."""
    keys = "prompt", "query", "chosen", "rejected"
    place("preferences.json").write_text(json.dumps([
        {key: text() for key in keys} for _ in range(144)]))
    place("dataset_info.json").write_text(json.dumps({
        "chats": {"file_name": "chats.json"},
        "preferences": {"file_name": "preferences.json", "ranking": True,
                        "columns": dict(zip(keys, keys))}}))


def byte_tokenizer() -> Any:
    tokenizers = import_module("tokenizers")
    level = tokenizers.pre_tokenizers.ByteLevel
    numbers = {x: i for i, x in enumerate(sorted(level.alphabet()))}
    made = tokenizers.Tokenizer(tokenizers.models.BPE(numbers, []))
    made.pre_tokenizer = level(add_prefix_space=False)
    made.decoder = tokenizers.decoders.ByteLevel()
    made.add_special_tokens([*_SPECIAL])
    return made


def qwen() -> None:
    transformers = import_module("transformers")
    transformers.PreTrainedTokenizerFast(
        tokenizer_object=byte_tokenizer(), pad_token=_SPECIAL[0],
        eos_token=_SPECIAL[2], chat_template=_TEMPLATE
    ).save_pretrained("model")
    transformers.Qwen2ForCausalLM(transformers.Qwen2Config(
        vocab_size=259, hidden_size=128, intermediate_size=256,
        num_hidden_layers=2, num_attention_heads=4, num_key_value_heads=2,
        pad_token_id=256, eos_token_id=258)).save_pretrained("model")


def lit_llama() -> None:
    litgpt = import_module("litgpt")
    sizes = {"name": "tiny", "n_layer": 2, "n_embd": 128, "n_head": 4,
             "block_size": 512, "padded_vocab_size": 259, "bias": False,
             "norm_class_name": "RMSNorm", "mlp_class_name": "LLaMAMLP",
             "intermediate_size": 512, "parallel_residual": False}
    place("model/model_config.yaml").write_text(json.dumps(sizes))
    import_module("torch").save(litgpt.GPT(
        litgpt.Config(**sizes)).state_dict(), "model/lit_model.pth")
    byte_tokenizer().save("model/tokenizer.json")
    place("model/tokenizer_config.json").write_text(json.dumps({
        "tokenizer_class": "GPT2Tokenizer", "eos_token": _SPECIAL[0]}))


def clip() -> None:
    """Without weights in this folder, open_clip begins with random ones."""
    place("model/open_clip_config.json").write_text(json.dumps({"model_cfg": {
        "embed_dim": 32,
        "vision_cfg": {"image_size": 32, "patch_size": 8, "layers": 2,
                       "width": 64, "head_width": 32},
        "text_cfg": {"context_length": 24, "layers": 2, "width": 32,
                     "heads": 2}}}))


if __name__ == "__main__":
    for function in sys.argv[1:]:
        globals()[function]()
