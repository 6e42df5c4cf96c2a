# SPDX-License-Identifier: Apache-2.0
"""Prints C that compiles only if ebsp._abi agrees with <ebsp/client.h>."""
from ctypes import Structure

from ebsp import _abi


def claims():
    for name, value in vars(_abi).items():
        if isinstance(value, int):
            yield f"EBSP_{name} == {value}"
        elif value in Structure.__subclasses__():
            struct = f"struct ebsp_{name.lower()}"
            for key, _ in value._fields_:
                field, member = getattr(value, key), key.rstrip("_")
                yield f"offsetof({struct}, {member}) == {field.offset}"
                yield f"sizeof((({struct} *)0)->{member}) == {field.size}"


print("#include <ebsp/client.h>\n#include <stddef.h>")
for claim in claims():
    print(f'_Static_assert({claim}, "{claim}");')
