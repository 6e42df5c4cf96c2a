#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Writes photos of noise, in the forms that programs read differently.

usage: odd_photos.py FOLDER

FOLDER/deep has two classes of 16 bits with a narrow range; FOLDER/odd has one
photo of each form.
"""
import pathlib
import random
import struct
import sys
import zlib

from PIL import Image


def chunk(name: bytes, data: bytes) -> bytes:
    return (struct.pack(">I", len(data)) + name + data
            + struct.pack(">I", zlib.crc32(name + data)))


def deep_png(channels: int, low: int = 30000, late: bytes = b"") -> bytes:
    """21 x 13 pixels of 16 bits; `late` follows the pixels."""
    def value(channel: int) -> bytes:
        is_alpha = channels % 2 == 0 and channel == channels - 1
        v = random.randrange(65536) if is_alpha else low + random.randrange(99)
        return v.to_bytes(2, "big")

    rows = b"".join(b"\0" + b"".join(value(i % channels)
                                     for i in range(21 * channels))
                    for _ in range(13))
    head = struct.pack(">IIBB3x", 21, 13, 16, (0, 4, 2, 6)[channels - 1])
    return (b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", head)
            + chunk(b"IDAT", zlib.compress(rows)) + late + chunk(b"IEND", b""))


def noise(mode: str, width: int, height: int) -> Image.Image:
    return Image.frombytes(mode, (width, height),
                           random.randbytes(len(mode) * width * height))


def exif(orientation: int) -> bytes:
    directory = struct.pack(">IHHHIH6x", 8, 1, 274, 3, 1, orientation)
    return b"Exif\0\0MM\0*" + directory


def main(folder: str) -> None:
    random.seed(1)
    for i in range(12):
        path = pathlib.Path(folder, "deep", str(i % 2), f"{i}.png")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(deep_png(1, 30000 + 50 * (i % 2)))
    odd = pathlib.Path(folder, "odd")
    odd.mkdir()
    for channels in 1, 2, 3, 4:
        (odd / f"deep{channels}.png").write_bytes(deep_png(channels))
    late = chunk(b"eXIf", exif(6)[6:])
    (odd / "late.png").write_bytes(deep_png(1, late=late))
    for i in range(1, 9):
        noise("RGB", 70, 45).save(odd / f"{i}.jpg", exif=exif(i))
    noise("CMYK", 30, 40).save(odd / "ink.jpg")
    noise("RGBA", 5, 7).save(odd / "small.png")
    noise("LA", 50, 9).save(odd / "wide.png")
    noise("RGB", 20, 20).quantize(4).save(odd / "palette.png", transparency=1)
    noise("RGBA", 17, 33).save(odd / "clear.webp", exif=exif(8))


if __name__ == "__main__":
    main(*sys.argv[1:])
