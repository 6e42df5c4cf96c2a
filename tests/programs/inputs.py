# SPDX-License-Identifier: Apache-2.0
"""Writes tiny random models and generated data into the current folder. The
arguments name the functions to call."""
from __future__ import annotations

import json
import random
import shutil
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


def photos() -> None:
    for part, count in ("train", 128), ("val", 9):
        for i in range(count):
            draw(f"photos/{part}/{_COLOURS[i % 3]}/{i}.png", i % 3)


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


if __name__ == "__main__":
    for function in sys.argv[1:]:
        globals()[function]()
