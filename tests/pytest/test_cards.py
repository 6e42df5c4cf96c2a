# SPDX-License-Identifier: Apache-2.0
"""What a worker tells the run about its cards."""
from types import SimpleNamespace
from unittest import mock

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._device import cards  # noqa: E402


def report(given, visible, device="cuda:0", is_shared=False, **known):
    """Returns the names and identities of the cards, and the warnings."""
    client, card = mock.Mock(), SimpleNamespace(name="T4", total_memory=2**33,
                                                **known)
    variables = {"EBSP_GPUS": f"CUDA_VISIBLE_DEVICES={given}",
                 "CUDA_VISIBLE_DEVICES": visible,
                 **({"EBSP_GPUS_SHARED": "1"} if is_shared else {})}
    with mock.patch.dict("os.environ", variables), \
            mock.patch("torch.cuda.get_device_properties", lambda _: card), \
            mock.patch.object(cards, "_reported", set()), \
            mock.patch.object(cards, "warn") as warn:
        for _ in range(2):  # trainings
            cards.report(client, [torch.device(device)])
    return ([x.args[1:] for x in client.report.call_args_list],
            "".join(x.args[0] for x in warn.call_args_list))


def identify(*args, **options):
    return report(*args, **options)[0][0][1]


def test_a_card_is_named_once():
    assert report("3,5", "3,5", "cuda:1", uuid="0123abcd-ef") == (
        [("GPU 5 (T4, 8 GiB, UUID 0123abcd)", mock.ANY)], "")


def test_another_device_than_the_given_one_draws_a_warning():
    assert "uses GPU 0 in place of 1" in report("1", "0,1")[1]
    assert not report("1", "0,1", "cuda:1")[1]
    assert "computes on the processors" in report("1", "1", "cpu")[1]
    assert report("", "", "cpu") == ([], "")


def test_cards_are_told_apart():
    assert identify("0", "0", uuid="a") == identify("1", "1", uuid="a")
    assert identify("0", "0", uuid="a") != identify("0", "0", uuid="b")
    assert identify("0", "0") != identify("1", "1")
    assert identify("", "MIG-1", uuid="a") != identify("", "MIG-2", uuid="a")


def test_only_the_given_card_is_shared_on_purpose():
    assert not identify("1", "1", is_shared=True)
    assert identify("1", "0", is_shared=True)
